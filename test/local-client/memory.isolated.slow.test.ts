import { inspect } from 'node:util'
import t from 'tap'
import { deliverTo } from '../../plugins/add-ons/webhook/delivery.js'
import { Receiver } from '../../plugins/add-ons/webhook/receiver.js'
import { connect } from '../../src/client/entry.js'
import { type BatchHandler, type Client, rpcs } from '../../src/client/index.js'
import { Admission, systemClock } from '../../src/kernel/index.js'
import { collect, failure, gate, range, unique } from '../client/support/helpers.js'
import { KEY, TestReceiver } from '../plugins/add-ons/webhook/receiver-fixture.js'
import { MIB } from '../support/admission.js'
import { probeOf, testServer } from '../support/test-server.js'
import { until } from '../support/until.js'

const DENSE = Buffer.from(`[${'{},'.repeat(MIB / 4)}{}]`)
const LARGE = Buffer.alloc(3 * MIB, 0xff)
const LARGE_EVENTS = 20

const probe = probeOf(Admission)
const server = await testServer(t, {
  plugins: [probe.plugin],
  properties: { 'myelin.admission.memory-max': '128MB', 'myelin.event.read-workers': 0 }
})
const { memory } = probe.service()
const remote = await connect({ servers: [server.address] })
t.teardown(() => remote.close())
for (let i = 0; i < LARGE_EVENTS; i++) await remote.events.append([{ type: 'Large', data: LARGE }])

/** Returns what the plugin of this name is charged for in the context. */
const chargedMb = (name: string) =>
  (memory.node.children.get('default')?.children.get(`plugin/${name}`)?.used ?? 0) / MIB

function subscribe(client: Client, name: string, handle: BatchHandler, from = 0) {
  const stop = new AbortController()
  const running = client.events.subscribe(name, handle, { from, signal: stop.signal })
  return () => {
    stop.abort()
    return running
  }
}

async function isAllSent(): Promise<boolean> {
  const before = process.cpuUsage()
  await new Promise(resolve => setTimeout(resolve, 100))
  return process.cpuUsage(before).user < 20_000
}

t.test('a backlog is bounded and charged to the context, and every event arrives once', async t => {
  const receiver = gate()
  const batches: number[][] = []
  const stop = subscribe(server.open({ name: 'slow' }), unique('stream'), async batch => {
    await receiver.opened
    batches.push(batch.map(({ position }) => position))
  })
  await until('the backlog is full', async () => chargedMb('slow') > 29 && (await isAllSent()))
  t.ok(chargedMb('slow') < 33, `${chargedMb('slow')} MB`)
  receiver.open()
  await until('all events are handled', () => batches.length === LARGE_EVENTS)
  await stop()
  t.strictSame(
    batches,
    range(LARGE_EVENTS).map(position => [position])
  )
  t.equal(chargedMb('slow'), 0)
})

for (const [kind, client] of Object.entries({ remote, local: server.open({ onError() {} }) }))
  t.test(`a ${kind} subscriber with a full backlog notices a reset`, async t => {
    const streamId = unique('stream')
    const seen: number[] = []
    const stop = subscribe(client, streamId, async ([event], { signal }) => {
      seen.push(event!.position)
      if (event!.position === 0) await new Promise(resolve => signal.addEventListener('abort', resolve))
    })
    await until('the backlog is full', async () => seen.length > 0 && (await isAllSent()))
    const options = { type: { $case: 'position', value: LARGE_EVENTS - 1 } } as const
    await collect(remote.call(rpcs.PersistentStreamService.ResetStream, [{ streamId, options }]))
    await until('the stream continues', () => seen.length === 2)
    await stop()
    t.strictSame(seen, [0, LARGE_EVENTS - 1])
  })

t.test('many small events do not overflow a backlog', async t => {
  const from = await remote.events.head()
  const event = { type: 'Small', data: { text: 'x'.repeat(450) } }
  await remote.events.append(range(3000).map(() => event))
  const signals = new Set<AbortSignal>()
  const [receiver, stop] = [gate(), new AbortController()]
  let handled = 0
  const handle: BatchHandler = async ({ length }, { signal }) => {
    signals.add(signal)
    await receiver.opened
    handled += length
    if (handled === 3000) stop.abort()
  }
  const running = remote.events.subscribe(unique('stream'), handle, {
    from,
    batchSize: 1500,
    signal: stop.signal
  })
  await until('the backlog is full', async () => signals.size > 0 && (await isAllSent()))
  receiver.open()
  await running
  t.equal(signals.size, 1, 'the stream was not reopened')
})

t.test("the body of a webhook's request is charged while the receiver has not responded", async t => {
  const sent = gate()
  const receiver = await TestReceiver.start(t)
  receiver.respond = () => sent.open()
  const options = { url: new URL(receiver.url), signingKey: KEY, authorization: undefined, timeoutMs: 60_000 }
  const handle = deliverTo(new Receiver(options, systemClock), 'default', { types: [], bodyBytesMax: 1 })
  const from = await remote.events.head()
  await remote.events.append([{ type: 'Large', data: LARGE }])
  const stop = subscribe(server.open({ name: 'hook' }), unique('stream'), handle, from)
  await sent.opened
  t.ok(chargedMb('hook') >= 3 + 4, `${chargedMb('hook')} MB`)
  await stop()
  t.equal(chargedMb('hook'), 0)
})

t.test('a large payload is parsed, and charged, when it is first read', async t => {
  const from = await remote.events.head()
  await remote.events.append([{ type: 'Dense', data: DENSE }])
  const done = gate()
  let event: Parameters<BatchHandler>[0][number] | undefined
  const stop = subscribe(
    server.open({ name: 'parser' }),
    unique('stream'),
    batch => {
      event = batch[0]
      return done.opened
    },
    from
  )
  await until('the event arrives', () => event !== undefined)
  t.ok(chargedMb('parser') < 2)
  t.equal(event!.data, event!.data)
  t.ok(chargedMb('parser') > 16)
  t.equal({ ...event! }.data, event!.data)
  t.equal(JSON.stringify(structuredClone(event!).data), `${DENSE}`)
  t.match(inspect(event), /data: \[\s+\{\},/)
  done.open()
  await stop()
  t.equal(chargedMb('parser'), 0)
})

for (const kind of ['commands', 'queries'] as const)
  t.test(`the ${kind} that a plugin is handling are charged, and refused beyond its share`, async t => {
    const client = server.open({ name: kind })
    const done = gate()
    let running = 0
    await client[kind].handle('Slow', () => {
      running++
      return done.opened
    })
    const message = { type: 'Slow', data: LARGE }
    const send = () =>
      kind === 'commands' ? remote.commands.dispatch(message) : remote.queries.first(message)
    const sent: Promise<unknown>[] = []
    let refusal: unknown
    while (refusal === undefined && sent.length < 40) {
      sent.push(send().catch(error => (refusal = error)))
      await until('it is running or refused', () => running === sent.length || refusal !== undefined)
    }
    t.match(refusal, { code: 'AXONIQ-1900' })
    t.ok(chargedMb(kind) >= 3 * running && running > 5, `${running} are charged`)
    done.open()
    await Promise.all(sent)
    await client.close()
    await until('the memory is released', () => chargedMb(kind) === 0)
  })

t.test('the subscription queries that a plugin knows are charged until they end', async t => {
  const client = server.open({ name: 'emitter' })
  await client.queries.handle('Watch', () => 1)
  for await (const _ of remote.queries.subscribe({ type: 'Watch', data: LARGE })) {
    await until('only the subscription is charged', () => Math.floor(chargedMb('emitter')) === 3)
    break
  }
  await until('the memory is released', () => chargedMb('emitter') < 1)
  t.pass()
})

t.test('updates that overtake the initial result are bounded', async t => {
  const [asked, late] = [gate(), gate()]
  const { emit } = await remote.queries.handle('Late', () => {
    asked.open()
    return late.opened
  })
  t.teardown(late.open)
  const ended = failure(collect(server.open({ name: 'watcher' }).queries.subscribe({ type: 'Late' })))
  await asked.opened
  for (let i = 1; i <= 10; i++) {
    await emit(LARGE)
    await until('the update is charged', () => Math.floor(chargedMb('watcher') / 3) === i)
  }
  await emit(LARGE)
  t.match(await ended, { code: 'AXONIQ-1900', message: /before the initial result/ })
  await until('the memory is released', () => chargedMb('watcher') === 0)
})
