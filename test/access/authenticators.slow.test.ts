import { once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { AuthenticationRequest, Authenticator, Principal } from '../../src/access/index.js'
import { ManualClock } from '../../src/kernel/index.js'
import { unaryMethod } from '../../src/wire/grpc/index.js'
import { MessageDeframer } from '../../src/wire/http2/index.js'
import { ServerError } from '../../src/wire/index.js'
import {
  activeCalls,
  connect,
  eventually,
  exchange,
  recorder,
  request,
  serve
} from '../plugins/grpc/fixture.js'
import { accessControl } from '../support/access-control.js'
import { MIB, smallAdmission, testOwner } from '../support/admission.js'
import { unhurriedScheduler } from '../support/scheduler.js'

const GUEST: Principal = { name: 'guest', roles: ['READ_EVENTS@default'] }
const never = () => new Promise<never>(() => {})

/** Places the authenticator under test between one that accepts the token `first` and one that accepts `last`. */
function gateWith(authenticate: Authenticator['authenticate']) {
  const clock = new ManualClock()
  const asked: AuthenticationRequest[] = []
  const knowing = (name: string, order: number): Authenticator => ({
    name,
    order,
    authenticate: ({ token }) => (token === name ? { name, roles: [] } : undefined)
  })
  const tested: Authenticator = {
    name: 'tested',
    authenticate(request) {
      asked.push(request)
      return authenticate(request)
    }
  }
  const { gate } = accessControl(
    { shop: [] },
    { clock, authenticators: [knowing('last', 1), tested, knowing('first', -1)] }
  )
  const identify = async (token: string, from = '10.0.0.1') => gate.identify({ token, from })
  return { gate, clock, asked, identify }
}

t.test('checks applications first, then authenticators in order', async t => {
  const { identify, asked } = gateWith(async () => undefined)
  for (const name of ['shop', 'first', 'last']) t.equal((await identify(name)).name, name)
  await t.rejects(identify('other'), { code: 'AXONIQ-1001' })
  await t.rejects(identify(''), { code: 'AXONIQ-1000' })
  t.same(
    asked.map(({ token }) => token),
    ['last', 'other']
  )
})

t.test(
  'denies access if an authenticator rejects the caller, fails, or returns an invalid principal',
  async t => {
    const last = (authenticate: Authenticator['authenticate']) => gateWith(authenticate).identify('last')
    await t.rejects(
      last(() => Promise.reject(new ServerError('AXONIQ-1001', 'no'))),
      { code: 'AXONIQ-1001' }
    )
    for (const faulty of [
      () => JSON.parse('{'),
      async () => JSON.parse('{'),
      () => true,
      () => ({ name: '', roles: [] }),
      () => ({ name: 'a', roles: [], ttlMs: 'soon' }),
      async () => ({ name: 'a', roles: ['KING'] })
    ])
      await t.rejects(last(faulty as never), { code: 'AXONIQ-1500' })
  }
)

t.test(
  'concurrent calls share one authentication, and results are cached with a TTL and a size limit',
  async t => {
    const { identify, asked, clock, gate } = gateWith(async () => ({ ...GUEST, ttlMs: 1000 }))
    await Promise.all([identify('a'), identify('a')])
    await identify('a')
    t.equal(asked.length, 1)
    clock.advance(1000)
    await identify('a')
    t.equal(asked.length, 2)
    for (let i = 0; i < 10_001; i++) await identify(`${i}`)
    t.equal(gate.authenticationCache.size, 10_000)
    for (let i = 0; i < 1500; i++) await identify(`${i}`.padEnd(15_000))
    t.equal(gate.authenticationCache.size, 1250, 'long credentials count as several entries')
  }
)

t.test('limits the requests pending on a hung authenticator, and still admits other callers', async t => {
  const { identify, asked, clock, gate } = gateWith(never)
  const codes = (count: number, call: (index: number) => Promise<unknown>) =>
    Array.from({ length: count }, (_, index) => call(index).catch(({ code }) => code))
  const waits = [...codes(100, index => identify(`${index}`)), ...codes(5000, () => identify('0'))]
  for (const token of ['new', '0']) await t.rejects(identify(token), { code: 'AXONIQ-1900' })
  waits.push(...codes(400, index => identify(`${index}`, `10.1.${index % 4}.1`)))
  await t.rejects(identify('new', '10.2.0.1'), { code: 'AXONIQ-1900' })
  for (const name of ['shop', 'first']) t.equal((await identify(name)).name, name)
  clock.advance(5000)
  t.same([...new Set(await Promise.all(waits))], ['AXONIQ-1500'])
  t.ok(asked[0]!.signal.aborted)
  t.match(gate.authenticationCache, { chain: { pending: 0, failures: 500 }, waiting: { total: 0 } })
})

for (const [what, last] of [
  ['is rejected', undefined],
  ['has different roles', { ...GUEST, roles: ['READ'] }]
] as const) {
  t.test(`a stream survives an authenticator failure, and is terminated when its caller ${what}`, async t => {
    const results = [() => GUEST, () => GUEST, () => JSON.parse('{'), () => last]
    const { identify, clock, gate } = gateWith(async () => results.shift()!())
    let isOpen = true
    gate.hold({
      identity: await identify('a'),
      operation: 'LIST_EVENTS',
      context: 'default',
      refuse: () => (isOpen = false)
    })
    for (const expected of [true, true, false]) {
      clock.advance(30_000)
      await gate.recheck()
      t.equal(isOpen, expected)
    }
  })
}

t.test('a caller is revalidated however many streams and pending requests others have', async t => {
  let isHung = false
  const { gate, clock, identify, asked } = gateWith(async ({ token }) => {
    if (token === 'victim') return isHung ? undefined : GUEST
    return isHung ? never() : { ...GUEST, name: 'attacker' }
  })
  const refused: string[] = []
  for (const token of [...Array.from({ length: 800 }, (_, i) => `${i}`), 'victim']) {
    const identity = await identify(token)
    gate.hold({ identity, operation: 'LIST_EVENTS', context: 'default', refuse: () => refused.push(token) })
  }
  isHung = true
  clock.advance(30_000)
  asked.length = 0
  for (let round = 0; round < 3; round++) {
    for (let i = 0; i < 100; i++) identify(`new-${i}`).catch(() => {})
    void gate.recheck()
    await setImmediate()
    if (round === 0) t.match(gate.authenticationCache, { revalidations: 801, chain: { pending: 100 } })
    clock.advance(5000)
    await setImmediate()
  }
  t.same(refused, ['victim'])
  t.ok(gate.authenticationCache.revalidations <= 800, 'no caller is queued twice')
  t.equal(asked.length, 3 * 100 + 4 * 50 + 1, 'at most 50 revalidations run at once')
})

t.test('an authenticator that reports an overload has not failed', async t => {
  const { gate, identify } = gateWith(() => Promise.reject(new ServerError('AXONIQ-1900', 'busy')))
  await t.rejects(identify('last'), { code: 'AXONIQ-1900' })
  t.equal(gate.authenticationCache.chain.failures, 0)
})

t.test(
  'an open call ends with the lifetime of its principal, even if the authenticator is failing',
  async t => {
    const { gate, clock, identify, asked } = gateWith(async () => {
      if (asked.length > 1) throw new Error('down')
      return { ...GUEST, lifetimeMs: 100_000 }
    })
    const refused: string[] = []
    gate.hold({
      identity: await identify('a'),
      operation: 'LIST_EVENTS',
      context: 'default',
      refuse: ({ code }) => refused.push(code)
    })
    clock.advance(99_999)
    await gate.recheck()
    t.same([asked.length, refused], [2, []])
    clock.advance(1)
    await gate.recheck()
    t.same(refused, ['AXONIQ-1001'])
  }
)

t.test('a login through an authenticator expires after an hour', async t => {
  const { gate, clock } = gateWith(async ({ password }) => (password === 'wrong' ? undefined : GUEST))
  const identity = await gate.login('guest', 'right', '10.0.0.1')
  for (const password of ['wrong', ''])
    await t.rejects(gate.login('guest', password, '10.0.0.1'), { code: 'AXONIQ-1001' })
  t.ok(gate.may(identity, 'LIST_EVENTS', 'default'))
  clock.advance(3_600_000)
  t.notOk(gate.may(identity, 'LIST_EVENTS', 'default'))
})

for (const transport of ['own', 'grpc-js'] as const) {
  t.test(
    `a unary call that was opened early is terminated when its caller loses access: ${transport}`,
    async t => {
      const { gate, deleteAll } = accessControl({ shop: ['USE_CONTEXT'] })
      const served: Buffer[] = []
      const method = unaryMethod('/a.B/Note', message => Buffer.of(served.push(message)))
      const server = await serve(t, [method], { transport, access: gate })
      const opened = request(connect(t, server.port), method.path, { 'axoniq-access-token': 'shop' })
      await eventually(() => activeCalls(server) === 1, 'the call is admitted')
      deleteAll()
      const emptyMessage = Buffer.alloc(5)
      const [headers] = await once(opened.end(emptyMessage).resume(), 'response')
      t.same([headers['axoniq-errorcode'], served, gate.watchedCallCount], ['AXONIQ-1001', [], 0])
    }
  )

  t.test(`a call loses no messages while it waits for the authenticator: ${transport}`, async t => {
    let release = () => {}
    const released = new Promise<void>(resolve => (release = resolve))
    const { gate } = gateWith(({ token }) => released.then(() => (token === 'good' ? GUEST : undefined)))
    const { method, calls } = recorder('/a.B/Stream', 'clientStream', ({ call }) => {
      call.resume()
      return { onHalfClose: () => call.end() }
    })
    const server = await serve(t, [method, unaryMethod('/a.B/Echo', message => message)], {
      transport,
      access: gate
    })
    const session = connect(t, server.port)
    const good = { 'axoniq-access-token': 'good' }
    const messages = [Buffer.from('1'), Buffer.alloc(200_000), Buffer.from('3')]
    const outcomes = [
      exchange(session, method.path, messages, good),
      exchange(session, '/a.B/Echo', [messages[0]!], good),
      exchange(session, method.path, messages, { 'axoniq-access-token': 'bad' }),
      exchange(session, method.path, messages, { ...good, context: 'other' })
    ]
    const cancelled = request(session, method.path, good)
    await eventually(() => activeCalls(server) === 5, 'all calls are waiting')
    cancelled.destroy(new Error('gone'))
    await eventually(() => activeCalls(server) === 4, 'one call has ended')
    t.equal(calls.length, 0)
    release()
    t.same(
      (await Promise.all(outcomes)).map(({ errorCode, status }) => errorCode ?? status),
      ['0', '0', 'AXONIQ-1001', 'AXONIQ-1001']
    )
    t.same(
      calls.map(call => call.messages.map(({ length }) => length)),
      [[1, 200_000, 1]]
    )
    t.same([activeCalls(server), gate.watchedCallCount], [0, 0])
  })
}

t.test('limits the bytes buffered for calls that are waiting for an authenticator', async t => {
  const memory = smallAdmission().memory.reserve(testOwner())
  const faults: Error[] = []
  const sink = { onMessage() {}, onComplete() {}, onError: (fault: Error) => void faults.push(fault) }
  const deframer = new MessageDeframer(
    sink,
    { scheduler: unhurriedScheduler(), messageBytesMax: MIB },
    'identity',
    memory
  )
  deframer.pause(true)
  deframer.push(Buffer.alloc(MIB), 0, MIB)
  t.match(faults, [{ message: /has reached its limit/ }])
  t.equal(memory.amount, 0)
})
