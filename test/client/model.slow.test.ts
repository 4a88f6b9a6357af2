import { randomUUID } from 'node:crypto'
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import t, { type Test } from 'tap'
import * as yup from 'yup'
import { z } from 'zod'
import { connect } from '../../src/client/entry.js'
import { NewerVersionError } from '../../src/client/errors.js'
import { encodeCriteria } from '../../src/client/events/criteria.js'
import {
  type Decider,
  defineEvent,
  defineState,
  defineSubscription,
  given,
  Rejection,
  type StandardSchema
} from '../../src/client/index.js'
import { decodeData, encodeData } from '../../src/client/messages.js'
import { startServer } from '../../src/testing.js'
import { intercepting } from '../activation/fixtures.js'
import { collect, failure, gate, range } from './support/helpers.js'

const Delivered = defineEvent('Delivered', {
  schema: z.object({ sku: z.string(), dozens: z.int() }),
  tags: ({ sku }) => ({ sku })
})
const AddedInPairs = defineEvent('Added', {
  // Yup validates asynchronously, which an upcaster must not notice.
  schema: yup.object({ sku: yup.string().required(), pairs: yup.number().required() }),
  previous: Delivered,
  upcast: ({ sku, dozens }) => ({ sku, pairs: 6 * dozens })
})
const Added = defineEvent('Added', {
  schema: z.object({ sku: z.string(), count: z.int() }),
  tags: ({ sku }) => ({ sku }),
  previous: AddedInPairs,
  upcast: ({ sku, pairs }) => ({ sku, count: 2 * pairs })
})
const Sold = defineEvent('Sold', {
  schema: yup.object({ sku: yup.string().required(), buyer: yup.string().required() }),
  tags: ({ sku, buyer }) => ({ sku, buyer })
})
const stock = defineState('stock', { tag: 'sku', initial: 0 })
  .on(Added, (left, { count }) => left + count)
  .on(Sold, left => left - 1)
const basket = defineState('basket', { tag: 'buyer', initial: new Set<string>() }).on(Sold, (skus, { sku }) =>
  skus.add(sku)
)

function sell(events: Decider, sku: string, buyer: string) {
  return events.decide(
    { left: stock(sku), bought: basket(buyer) },
    ({ left, bought }) => {
      if (bought.size > 0) return []
      if (left === 0) throw new Rejection('SOLD_OUT', { sku })
      return [Sold({ sku, buyer })]
    },
    { attempts: 100 }
  )
}

const bad = (value: unknown) => value as never
const added = (sku: string, version: string, data: object) => ({
  type: 'Added',
  version,
  tags: { sku },
  data: { sku, ...data }
})

t.test('data that JSON would lose or change is refused, with its path', async t => {
  class Money {
    get cents() {
      return 1
    }
  }
  const values = [
    new Map(),
    new Set(),
    new Date(),
    Number.NaN,
    Infinity,
    undefined,
    Promise.resolve(),
    /a/,
    new Error(),
    Buffer.of(1),
    Symbol(),
    () => {},
    new Money(),
    Object(1),
    Object.assign([1], { total: 1 }),
    new (class extends Array {
      toJSON() {}
    })(),
    Object.create({ inherited: 1 })
  ]
  for (const value of values)
    t.throws(() => encodeData('data', { a: [0, value] }), /^data\.a\[1\] must be a JSON value/)
  t.throws(() => encodeData('data', { a: { toJSON: () => 1 } }), /^data\.a\.toJSON/)
  t.throws(() => encodeData('data', new Array(1)), /^data\[0\]/)
})

t.test('JSON values are accepted, whatever has created them', async t => {
  class Request {
    a = [1]
  }
  for (const data of [
    new Request(),
    runInNewContext('({ a: [1] })'),
    { __proto__: null, a: [1] },
    { a: [1], b: undefined }
  ])
    t.strictSame(decodeData(encodeData('data', data)), { a: [1] })
  fc.assert(fc.property(fc.jsonValue(), data => encodeData('data', data).toString() === JSON.stringify(data)))
})

t.test('a missing input never widens criteria', async t => {
  const types = ['Sold']
  const tags = [
    undefined,
    null,
    {},
    { sku: undefined },
    { sku: [] },
    { sku: [], buyer: 'ada' },
    new Map([['sku', 'tea']]),
    Promise.resolve({})
  ]
  for (const criteria of [
    undefined,
    [],
    [{}],
    new Array(1),
    [{ types: undefined, tags: { sku: 'tea' } }],
    ...tags.map(tags => [{ types, tags }])
  ])
    t.throws(() => encodeCriteria(bad(criteria)), { name: 'TypeError', message: /^criteria/ })
  for (const id of [undefined, [], 7, {}]) t.throws(() => stock(bad(id)), /^The sku of stock must be/)
  const pair = defineState('pair', { tag: ['sku', 'buyer'], initial: 0 })
  t.throws(() => pair({ sku: 'tea', buyer: 'ada' }), /has no handler/)
  t.throws(() => pair.on(Sold, () => 1)(bad({ sku: 'tea' })), /^The buyer of pair must be/)
  t.throws(() => defineState('untagged', bad({ initial: 0 })), /^The tag of untagged must be/)
})

t.test('an incomplete definition is refused at once', async t => {
  const schema = z.object({})
  t.throws(() => defineEvent('E', { schema: bad({}) }), /must be a Standard Schema/)
  t.throws(() => defineEvent('E', { schema, version: 3, upcast: bad({ 2: String }) }), /^upcast\[1\] of E/)
  t.throws(() => defineEvent('E', { schema, upcast: bad({ 1: String }) }), /Raise its version/)
  t.throws(() => defineEvent('E', { schema, upcast: () => ({}) }), /needs both previous/)
  t.throws(() => defineEvent('E', { schema, previous: Sold }), /^The upcaster of E must be a function/)
  t.throws(
    () => defineEvent('Added', { schema, version: 3, previous: Added, upcast: () => ({}) }),
    /^The version of Added must be an integer of at least 4/
  )
  t.throws(() => stock.on(Sold, left => left), /already has a handler for Sold/)
  t.throws(() => stock.on(Delivered, left => left), /already has a handler for Delivered/)
  t.throws(() => stock.on([], left => left), /^event must be a result of defineEvent/)
})

t.test('upcasters, as release 0.5 has declared them', async t => {
  const stored = { id: 'a', type: 'Paid', version: '1', position: 7, data: { amount: 2 } }
  const parse = (upcaster: (data: { amount: number }) => unknown) =>
    defineEvent('Paid', {
      schema: z.object({ amount: z.int().default(0) }),
      version: 2,
      upcast: bad({ 1: upcaster })
    }).parse(stored)
  for (const _attempt of range(2))
    t.strictSame(
      parse(data => Object.assign(data, { amount: 100 * data.amount })),
      { amount: 200 }
    )
  t.throws(
    () => parse(() => JSON.parse('')),
    /^The Paid event at position 7 cannot be upcast from version 1: .*JSON/
  )
  t.throws(() => parse(async data => data), /must not be asynchronous/)
})

t.test('only a version after the known ones is newer, and every version is validated', async t => {
  const parse = (type: string, version: string, data = {}) =>
    failure((async () => Added.parse({ id: 'a', type, version, data: { sku: 'tea', ...data } }))())
  t.type(await parse('Added', '4'), NewerVersionError)
  t.type(await parse('Delivered', '2'), NewerVersionError)
  for (const [error, message] of [
    [await parse('Added', '1'), /has version 1, which its definition lacks/],
    [await parse('Delivered', '1', { dozens: 'two' }), /does not match the schema of version 1 \(dozens/],
    [await parse('Sold', '1'), /^event.type must be 'Added'/]
  ] as const) {
    t.match(error, { name: 'TypeError', message })
    t.notOk(error instanceof NewerVersionError)
  }
})

t.test('folds that differ share no snapshot', async t => {
  const keyOf = (initial: unknown, upcaster = () => 1) => {
    const event = defineEvent('E', { schema: z.int(), previous: Sold, upcast: upcaster })
    return defineState('s', { tag: [], initial, snapshot: { version: 1 } }).on(event, value => value)({})
      .snapshot!.key
  }
  t.equal(keyOf(0), keyOf(0))
  t.not(
    keyOf(0),
    keyOf(0, () => 2)
  )
  t.not(keyOf([...range(100), 1]), keyOf([...range(100), 2]))
  t.not(keyOf('a'.padStart(20_000)), keyOf('b'.padStart(20_000)))

  const request = { sku: 'tea', limit: 5 }
  const seen = defineState('seen', { tag: ['sku'], initial: {} }).on(Added, (_value, _data, { id }) => id)
  await given(Added({ sku: 'tea', count: 1 }))
    .when(async events => t.strictSame(await events.load({ id: seen(request) }), { id: { sku: 'tea' } }))
    .thenAppends()
})

const Booked = defineEvent('Booked', {
  schema: z.object({ sku: z.string(), id: z.string(), at: z.coerce.date(), note: z.string().default('-') }),
  tags: ({ sku }) => ({ sku })
})

/** Generates an id within the decision. */
function book(events: Decider, sku: string, idempotencyKey: string) {
  return events.decide(
    { left: stock(sku) },
    () => [Booked({ sku, id: randomUUID(), at: new Date(0) }), Sold({ sku, buyer: sku })],
    { idempotencyKey, result: ([booked]) => booked.data.id }
  )
}

function checkBooking(t: Test, { ids, marker, result, events }: Awaited<ReturnType<typeof book>>) {
  t.strictSame(
    events.map(({ id, type, position }) => [id, type, position]),
    [
      [ids[0], 'Booked', marker - 2],
      [ids[1], 'Sold', marker - 1]
    ]
  )
  t.strictSame(events[0].data, {
    sku: events[1].data.sku,
    id: result,
    at: '1970-01-01T00:00:00.000Z',
    note: '-'
  })
}

t.test('a decision returns its events and its result without a server', async t => {
  const decider = await new Promise<Decider>(resolve =>
    given(Added({ sku: 'tea', count: 1 }))
      .when(async events => resolve(events))
      .thenAppends()
  )
  checkBooking(t, await book(decider, 'tea', 'key'))
})

t.test('given, when and then', async t => {
  const sale = Sold({ sku: 'tea', buyer: 'ada' })
  const act = (events: Decider) => sell(events, 'tea', 'ada')
  const inStock = given(Delivered({ sku: 'tea', dozens: 1 })).when(act)
  const soldOut = given(Added({ sku: 'coffee', count: 1 })).when(act)
  await inStock.thenAppends(sale)
  await soldOut.thenRejects('SOLD_OUT', { sku: 'tea' })
  await given(sale).when(act).thenAppends()
  await given(Added({ sku: 'tea', count: 2 }))
    .when(events => Promise.all([act(events), act(events)]))
    .thenAppends(sale)

  for (const wrong of [
    () => inStock.thenAppends(),
    () => inStock.thenAppends(Sold({ sku: 'tea', buyer: 'alan' })),
    () => inStock.thenRejects('SOLD_OUT'),
    () => soldOut.thenRejects('CLOSED'),
    () => soldOut.thenRejects('SOLD_OUT', { sku: 'coffee' })
  ])
    await t.rejects(wrong, { name: 'AssertionError' })
  await t.rejects(soldOut.thenAppends(), { code: 'SOLD_OUT' })
  await t.rejects(
    given(added('tea', '3', {}))
      .when(act)
      .thenRejects('SOLD_OUT'),
    TypeError
  )
})

t.test('with a node', async t => {
  const server = await startServer({ dcb: true })
  t.teardown(() => server.stop())
  const { events } = server.client

  await t.test('concurrent decisions keep the rules of both states', async t => {
    await events.append([Added({ sku: 'a', count: 2 }), Added({ sku: 'b', count: 2 })])
    await Promise.allSettled(range(6).flatMap(buyer => ['a', 'b'].map(sku => sell(events, sku, `${buyer}`))))
    const sales = await Promise.all((await collect(events.source([{ types: ['Sold'] }]))).map(Sold.parse))
    t.strictSame(sales.map(({ sku }) => sku).sort(), ['a', 'a', 'b', 'b'])
    t.equal(new Set(sales.map(({ buyer }) => buyer)).size, 4)
  })

  await t.test('a burst of decisions on one entity succeeds with the default options', async t => {
    let runs = 0
    const add = () => {
      runs++
      return [Added({ sku: 'hot', count: 1 })]
    }
    await Promise.all(range(100).map(i => events.decide({ left: stock('hot'), own: basket(`${i}`) }, add)))
    t.ok(runs < 300, `${runs} runs`)
    t.strictSame(await events.load([stock('hot'), stock('none')]), [100, 0])
  })

  await t.test('a retry that hangs delays only those that change its state, up to the timeout', async t => {
    for (const [other, retryTimeoutMs] of [
      ['other', 3_600_000],
      ['hung', 1]
    ] as const) {
      const client = await connect({ servers: [server.address], retryTimeoutMs })
      t.teardown(() => client.close())
      const conflictOnce = (sku: string, onRetry = async () => {}) => {
        let runs = 0
        return client.events.decide({ left: stock(sku), shared: stock('unchanged') }, async () => {
          await (runs++ === 0 ? events.append([Added({ sku, count: 1 })]) : onRetry())
          return [Added({ sku, count: 1 })]
        })
      }
      const [retrying, released] = [gate(), gate()]
      const hung = conflictOnce('hung', () => {
        retrying.open()
        return released.opened
      })
      await retrying.opened
      await t.resolves(conflictOnce(other))
      released.open()
      await t.resolves(hung)
    }
  })

  await t.test('earlier versions are upcast, and an unreadable event stops the decision', async t => {
    await events.append([
      { ...added('old', '0.0.1', { dozens: 1 }), type: 'Delivered' },
      added('old', '2.1', { pairs: 1 }),
      Added({ sku: 'old', count: 1 })
    ])
    t.strictSame(await events.load({ left: stock('old') }), { left: 15 })
    const position = await events.head()
    await events.append([added('broken', '3', { count: 'many' }), added('new', '4', { count: 1 })])
    await t.rejects(sell(events, 'broken', 'ada'), {
      message: `The Added event at position ${position} does not match its schema (count: `
    })
    await t.rejects(sell(events, 'new', 'ada'), /has version 4, but this application knows only up to 3/)
  })

  await t.test('a repeated decision returns the events and the result of the first', async t => {
    const racing = await Promise.all(range(3).map(() => book(events, 'room', 'request')))
    const all = [...racing, await book(events, 'room', 'request')]
    for (const decided of all) checkBooking(t, decided)
    t.equal(new Set(all.map(({ result }) => result)).size, 1)
    t.equal(all.filter(({ isRepeat }) => isRepeat).length, 3)
    t.strictSame(
      Object.keys(all[3]!).sort(),
      ['ids', 'isRepeat', 'marker', 'result'],
      'no events in a response'
    )
    t.strictSame((await sell(events, 'room', 'room')).events, [])
  })

  await t.test('reads and handlers select a renamed event by both of its types', async t => {
    const sku = 'renamed'
    const from = await events.head()
    await events.append([Delivered({ sku, dozens: 1 }), Sold({ sku, buyer: sku }), Added({ sku, count: 5 })])
    const criteria = [{ types: [Added], tags: { sku } }]
    const history = events.source(criteria)
    const sourced = await collect(history)
    t.strictSame(
      sourced.map(({ type, version, data, position }) => [type, version, data.count, position - from]),
      [
        ['Added', '3', 12, 0],
        ['Added', '3', 5, 2]
      ]
    )
    for await (const event of events.stream({ criteria })) {
      t.strictSame(event, sourced[0])
      break
    }
    t.throws(() => events.source([{ types: [Added, Delivered] }]), /two definitions of Delivered/)

    const seen = defineState('seen', { tag: 'sku', initial: 0 }).on([Added, Sold], count => count + 1)
    t.strictSame(await events.load({ seen: seen(sku) }), { seen: 3 })
    const handled: object[] = []
    const running = await events.start(
      defineSubscription('renamed', { from }).on([Added, Sold], data => handled.push(data))
    )
    await running.reached()
    await running.stop()
    t.strictSame(handled, [
      { sku, count: 12 },
      { sku, buyer: sku },
      { sku, count: 5 }
    ])

    await events.append([Delivered({ sku, dozens: 1 })])
    await t.rejects(
      events.append([Sold({ sku, buyer: sku })], { condition: { criteria, marker: history.marker } }),
      {
        name: 'ConflictError'
      }
    )
  })

  await t.test('a time in seconds is refused', async t => {
    const event = Added({ sku: 'early', count: 1 })
    const seconds = Date.now() / 1000
    const message = /which means 1970-01-.* multiply seconds by 1000/
    for (const at of [seconds, Math.floor(seconds), new Date(seconds)])
      await t.rejects(events.schedule(event, { at }), { name: 'TypeError', message })
    await t.rejects(events.append([{ ...event, timestamp: Math.floor(seconds) }]), { message })
    t.strictSame(await events.load({ left: stock('early') }), { left: 0 })
  })

  await t.test('an initial value never loses its class', async t => {
    class Shelf {}
    const load = (initial: Shelf) =>
      events.load({ shelf: defineState('shelf', { tag: [], initial }).on(Sold, shelf => shelf)({}) })
    await t.rejects(load(new Shelf()), /an instance of Shelf.*make initial a function/)
    t.ok((await load(() => new Shelf())).shelf instanceof Shelf)
  })

  await t.test('a handler is never dropped because the result of on() was', async t => {
    const state = defineState('count', { tag: 'sku', initial: 0 }).on(Added, () => 1)
    const subscription = defineSubscription('mails').on(Added, () => {})
    state.on(Sold, () => 0)
    subscription.on(Sold, () => {})
    t.throws(() => state('tea'), /^count has no handler for Sold/)
    await t.rejects(events.start(subscription), /^mails has no handler for Sold/)
  })

  await t.test('changed code does not continue from the snapshot of the old', async t => {
    const total = (initial: number) =>
      defineState('total', { tag: 'sku', initial, snapshot: { version: 1, every: 1 } })
    await events.append([Added({ sku: 'cached', count: 5 })])
    const values: number[] = []
    for (const state of [
      total(0).on(Added, sum => sum + 1),
      total(0).on(Added, sum => sum + 2),
      total(1).on(Added, sum => sum + 2)
    ]) {
      const client = server.open()
      values.push((await client.events.load({ sum: state('cached') })).sum)
      // Waits for the snapshot to be saved.
      await client.close()
    }
    t.strictSame(values, [1, 2, 3])
  })

  await t.test('an event is stored only if it reads as it was written', async t => {
    async function roundTrip(schema: StandardSchema, data: unknown) {
      const Noted = defineEvent('Noted', { schema })
      const from = await events.head()
      await events.append([{ ...Noted(data), metadata: { by: 'ada' } }])
      const [stored] = await collect(events.source('all', { from }))
      t.has(stored, { version: '1', metadata: { by: 'ada' } })
      return [stored!.data, await Noted.parse(stored!)]
    }
    const at = new Date(0)
    for (const schema of [z.object({ at: z.coerce.date() }), yup.object({ at: yup.date() })])
      t.strictSame(await roundTrip(schema, { at }), [{ at: at.toISOString() }, { at }])
    t.strictSame(await roundTrip(z.object({ n: z.int().default(1) }), { password: 'secret' }), [
      { n: 1 },
      { n: 1 }
    ])

    const head = await events.head()
    await t.rejects(roundTrip(z.object({ n: z.int() }), { n: 'one' }), /^The data of Noted is not valid: n: /)
    await t.rejects(roundTrip(z.object({ at: z.date() }), { at }), /could not be read again/)
    await t.rejects(roundTrip(z.any(), { at }), /^Noted\.at must be a JSON value/)
    await t.rejects(
      roundTrip(
        z.number().transform(euros => euros * 100),
        1
      ),
      /changes its own output/
    )
    await t.rejects(events.append([Added({ sku: 'a', count: 1 }), Sold(bad({}))]), /^The data of Sold/)
    await t.rejects(
      events.append([bad({ ...Added({ sku: 'a', count: 1 }), tags: {} })]),
      /unknown member "tags"/
    )
    t.match(await failure(() => events.stream({ criteria: bad(undefined) })), {
      message: /^criteria must be/
    })
    t.equal(await events.head(), head)
  })

  await t.test('a deadline is validated and tagged like any event, and replaced by its key', async t => {
    const deliver = (count: number) =>
      events.schedule(Added({ sku: 'late', count }), { key: 'delivery', after: '1d' })
    await deliver(1)
    await deliver(2)
    await t.rejects(deliver(0.5), TypeError)
    await server.clock.advance('1d')
    t.strictSame(await events.load({ left: stock('late') }), { left: 2 })
  })
})

t.test('a repeat whose events cannot be read does not pass for an empty decision', async t => {
  const server = await startServer({
    plugins: [
      intercepting('unreadable', {
        read() {
          throw new Error('unreadable')
        }
      })
    ],
    dcb: true
  })
  t.teardown(() => server.stop())
  await server.activate('unreadable', {})
  const events: Decider = server.client.events
  const decide = () =>
    events.decide({ left: stock('other') }, () => [Added({ sku: 'tea', count: 1 })], {
      idempotencyKey: 'key'
    })
  await decide()
  await t.rejects(decide, {
    name: 'OutcomeUnknownError',
    message: /before position 1, but they could not be read/
  })
})
