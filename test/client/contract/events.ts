import type { Test } from 'tap'
import { ConflictError, MyelinError, type NewEvent, type State } from '../../../src/client/index.js'
import { collect, countOf, failure, range, unique } from '../support/helpers.js'
import type { OpenClient } from './open-client.js'

export async function testEvents(t: Test, open: OpenClient): Promise<void> {
  const { events: classic } = await open(t, 'classic')
  const { events: dcb } = await open(t, 'dcb')
  const ofAccount = (id: string, sequence: number): NewEvent => ({
    type: 'Deposited',
    data: sequence,
    aggregate: { type: 'Account', id, sequence }
  })

  await t.test('an aggregate event is read back as it was appended', async t => {
    const event = {
      id: unique('event'),
      type: 'Opened',
      version: '2',
      timestamp: 1_700_000_000_000,
      data: { owner: 'Åda', limits: [1, null] },
      metadata: { text: 'a', whole: -3, fraction: 0.5, flag: false, bytes: Buffer.from([0, 255]) },
      aggregate: { type: 'Account', id: unique('account'), sequence: 0 }
    }
    t.strictSame(await classic.append([event]), { ids: [event.id], marker: undefined })
    t.strictSame(await collect(classic.aggregate(event.aggregate.id)), [
      { ...event, bytes: Buffer.from(JSON.stringify(event.data)), isSnapshot: false }
    ])
  })

  await t.test('data is JSON, bytes or nothing', async t => {
    const tags = { test: unique('data') }
    const sent = [
      'text',
      0,
      null,
      undefined,
      Buffer.from([255, 0]),
      Buffer.from('{ not JSON'),
      Buffer.from('<a/>')
    ]
    await dcb.append(sent.map(data => ({ type: 'Noted', tags, data })))
    t.strictSame(
      (await collect(dcb.source([{ tags }]))).map(({ data }) => data),
      sent
    )
  })

  await t.test('a sequence number that is taken is a conflict, and stores nothing', async t => {
    const [id, other] = [unique('account'), unique('account')]
    await classic.append([ofAccount(id, 0)])
    const error = await failure(classic.append([ofAccount(other, 0), ofAccount(id, 0)]))
    t.ok(error instanceof ConflictError && error instanceof MyelinError)
    t.match(error, { code: 'AXONIQ-2000', message: /^Invalid sequence number 0/ })
    t.strictSame(await collect(classic.aggregate(other)), [])
  })

  await t.test('an aggregate is read from a sequence number, or from its snapshot', async t => {
    const id = unique('account')
    await classic.append(range(4).map(i => ofAccount(id, i)))
    await classic.saveSnapshot({ type: 'Balance', data: 99, aggregate: { type: 'Account', id, sequence: 2 } })
    const summary = async (events: AsyncIterable<{ data: unknown; isSnapshot: boolean }>) =>
      (await collect(events)).map(({ data, isSnapshot }) => (isSnapshot ? `snapshot ${data}` : data))
    t.strictSame(await summary(classic.aggregate(id)), [0, 1, 2, 3])
    t.strictSame(await summary(classic.aggregate(id, { from: 2 })), [2, 3])
    t.strictSame(await summary(classic.aggregate(id, { snapshot: true })), ['snapshot 99', 3])
  })

  await t.test('source selects by types and tags, and its marker guards an append', async t => {
    const [course, ada] = [unique('course'), unique('ada')]
    const { marker } = await dcb.append([
      { type: 'Opened', tags: { course }, metadata: { by: 'admin' } },
      { type: 'Enrolled', tags: { course, student: [ada, 'bob'] } },
      { type: 'Registered', tags: { student: ada } }
    ])
    const criteria = [{ types: ['Opened'], tags: { course } }, { tags: { course, student: ada } }]
    const history = dcb.source(criteria)
    t.throws(() => history.marker, TypeError)
    t.strictSame(
      (await collect(history)).map(({ type, position, metadata }) => [type, position, metadata]),
      [
        ['Opened', marker! - 3, { by: 'admin' }],
        ['Enrolled', marker! - 2, {}]
      ]
    )
    t.equal(history.marker, marker)
    t.equal(await dcb.head(), marker)
    t.match(await collect(dcb.source(criteria, { from: marker! - 2 })), [{ type: 'Enrolled' }])
    const condition = { criteria, marker: history.marker }
    const append = () => dcb.append([{ type: 'Opened', tags: { course } }], { condition })
    t.equal((await append()).marker, history.marker + 1)
    t.ok((await failure(append)) instanceof ConflictError)
  })

  await t.test('concurrent decisions never exceed their limit', async t => {
    const tags = { course: unique('course') }
    const students: State<Set<unknown>> = {
      criteria: [{ tags }],
      initial: new Set(),
      evolve: (all, { data }) => all.add(data)
    }
    const enrol = (student: number) =>
      dcb.decide({ students }, ({ students }) =>
        students.size < 5 ? [{ type: 'Enrolled', tags, data: student }] : []
      )
    const results = await Promise.all(range(12).map(enrol))
    const stored = await collect(dcb.source([{ tags }]))
    t.equal(stored.length, 5)
    t.strictSame(results.flatMap(({ ids }) => ids).sort(), stored.map(({ id }) => id).sort())
  })

  await t.test('a state continues from the snapshot that another client has saved', async t => {
    const [first, second] = [await open(t, 'dcb'), await open(t, 'dcb')]
    const tags = { id: unique('id') }
    const state = { criteria: [{ tags }], initial: '', snapshot: { key: 'key', every: 1 } }
    await first.events.append([{ type: 'Added', tags }])
    await first.events.load({ text: { ...state, evolve: (text: string) => `${text}first` } })
    await first.close()
    await second.events.append([{ type: 'Added', tags }])
    const { text } = await second.events.load({
      text: { ...state, evolve: (text: string) => `${text} second` }
    })
    t.equal(text, 'first second')
  })

  await t.test(
    'decide gives up after its attempts, and never retries what the application throws',
    async t => {
      const tags = { course: unique('course') }
      const seen: number[] = []
      const states = { count: countOf([{ tags }]) }
      const interfere = async (count: number) => {
        seen.push(count)
        await dcb.append([{ type: 'Interfered', tags }])
        return [{ type: 'Lost', tags }]
      }
      t.ok(
        (await failure(dcb.decide(states, ({ count }) => interfere(count), { attempts: 3 }))) instanceof
          ConflictError
      )
      const own = new ConflictError('from the application')
      const refuse = (count: number) => {
        seen.push(count)
        throw own
      }
      t.equal(await failure(dcb.decide(states, ({ count }) => refuse(count), { attempts: 3 })), own)
      t.strictSame(seen, [0, 1, 2, 3])
    }
  )

  await t.test('a stream delivers more events than it has permits, and then new ones', async t => {
    const from = await classic.head()
    const id = unique('account')
    await classic.append(range(4500).map(i => ofAccount(id, i)))
    let next = 0
    for await (const { position, aggregate } of classic.stream({ from })) {
      if (position !== from + next || aggregate?.sequence !== next) t.fail(`event ${next} is at ${position}`)
      if (++next === 4500) await classic.append([ofAccount(id, next)])
      if (next === 4501) break
    }
    t.equal(next, 4501)
  })

  await t.test('a stream with criteria delivers only the matching events, even large ones', async t => {
    const tags = { course: unique('course') }
    const data = Buffer.alloc(300_000, 255)
    const reading = collect(dcb.stream({ from: await dcb.head(), criteria: [{ tags }] }), 20)
    await dcb.append(range(40).map(i => (i % 2 === 0 ? { type: `E${i}`, tags, data } : { type: 'Other' })))
    t.strictSame(
      (await reading).map(({ type }) => type),
      range(20).map(i => `E${2 * i}`)
    )
  })

  await t.test('an aborted signal ends a stream, and prevents an append', async t => {
    const controller = new AbortController()
    const { signal } = controller
    const from = await classic.head()
    const waiting = range(12).map(() => failure(collect(classic.stream({ from, signal }))))
    await classic.head()
    controller.abort(new Error('enough'))
    t.ok((await Promise.all(waiting)).every(error => error === signal.reason))
    t.equal(await failure(classic.append([{ type: 'Never' }], { signal })), signal.reason)
    t.equal(await classic.head(), from)
  })

  await t.test("the server's refusals have their codes", async t => {
    t.match(await failure(collect(classic.source('all'))), { name: 'MyelinError', code: 'AXONIQ-2311' })
    t.match(await failure(collect(classic.stream({ criteria: 'all' }))), { code: 'AXONIQ-2311' })
    const large = classic.append([{ type: 'Large', data: Buffer.alloc(5 * 1024 * 1024) }])
    t.match(await failure(large), { name: 'MyelinError', code: 'AXONIQ-2001' })
  })
}
