import { runInNewContext } from 'node:vm'
import fc from 'fast-check'
import t from 'tap'
import * as yup from 'yup'
import { z } from 'zod'
import { connect } from '../../src/client/entry.js'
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
import { collect, failure, gate, range } from './support/helpers.js'

const Added = defineEvent('Added', {
  version: 3,
  schema: z.object({ sku: z.string(), count: z.int() }),
  tags: ({ sku }) => ({ sku }),
  upcast: {
    1: ({ sku, dozens }) => ({ sku, pairs: 6 * dozens }),
    2: ({ sku, pairs }) => ({ sku, count: 2 * pairs })
  }
})
// Yup validates asynchronously.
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
  t.throws(() => defineEvent('E', { schema, version: 3, upcast: { 2: data => data } }), /^upcast\[1\] of E/)
  t.throws(() => defineEvent('E', { schema, upcast: { 1: data => data } }), /Raise its version/)
  t.throws(() => stock.on(Sold, left => left), /already has a handler for Sold/)
})

t.test('upcasters', async t => {
  const stored = { id: 'a', type: 'Paid', version: '1', position: 7, data: { amount: 2 } }
  const parse = (upcaster: (data: { amount: number }) => unknown) =>
    defineEvent('Paid', {
      schema: z.object({ amount: z.int().default(0) }),
      version: 2,
      upcast: { 1: upcaster }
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

t.test('folds that differ share no snapshot', async t => {
  const keyOf = (initial: unknown, upcaster = () => 1) => {
    const event = defineEvent('E', { schema: z.int(), version: 2, upcast: { 1: upcaster } })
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

t.test('given, when and then', async t => {
  const sale = Sold({ sku: 'tea', buyer: 'ada' })
  const act = (events: Decider) => sell(events, 'tea', 'ada')
  const inStock = given(added('tea', '1', { dozens: 1 })).when(act)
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
      added('old', '0.0.1', { dozens: 1 }),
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
