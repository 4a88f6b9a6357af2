import t, { type Test } from 'tap'
import { z } from 'zod'
import { NodeConnection } from '../../src/client/grpc/node-connection.js'
import { OwnTransport } from '../../src/client/grpc/own/own-transport.js'
import {
  type ChannelListener,
  type ClientOptions,
  ConflictError,
  createClient,
  defineEvent,
  defineState,
  type Middleware,
  Rejection,
  rpcs
} from '../../src/client/index.js'
import { resolveOptions } from '../../src/client/options.js'
import { ManualClock } from '../../src/kernel/index.js'
import { until } from '../support/until.js'
import { collect, failure, gate, range, unique } from './support/helpers.js'
import { CONTEXTS, startServer } from './support/servers.js'

const Noted = defineEvent('Noted', {
  schema: z.object({ books: z.array(z.string()), text: z.string() }),
  tags: ({ books }) => ({ book: books }),
  personal: { book: ['text'] }
})
const textsOf = defineState('texts', { tag: 'book', initial: [] as string[] }).on(Noted, (all, { text }) => [
  ...all,
  text
])

const { address } = await startServer(t)

/** Creates a client that records the methods that it calls. `intercept` may replace the listener of a call. */
function open(t: Test, options: ClientOptions = {}) {
  const connection = new NodeConnection(
    { address },
    {
      client: resolveOptions({}),
      tags: {},
      isDirect: true,
      heartbeatMs: 0,
      headers: () => ({ 'axoniq-context': CONTEXTS.dcb }),
      Transport: OwnTransport,
      proxy: false,
      tls: undefined
    }
  )
  const methods: string[] = []
  const hooks = { intercept: (_method: string, listener: ChannelListener) => listener }
  const channel = {
    open(path: string, listener: ChannelListener) {
      methods.push(path.split('/').at(-1)!)
      return connection.open(path, hooks.intercept(methods.at(-1)!, listener))
    },
    close: async () => connection.close()
  }
  const client = createClient(channel, { entityCache: { maxBytes: 1_000_000 }, ...options })
  t.teardown(() => client.close())
  /** Appends a note to some books. Returns the calls that this took, and the texts that each run of the function has seen. */
  async function note(books: string[], text: string, idempotencyKey?: string) {
    const seen: string[] = []
    methods.length = 0
    const decide = (texts: string[][]) => {
      seen.push(texts.join('|'))
      return [Noted({ books, text })]
    }
    const { isRepeat } = await client.events.decide(books.map(textsOf), decide, { idempotencyKey })
    return { calls: methods.join(), seen, ...(isRepeat && { isRepeat }) }
  }
  return { client, events: client.events, methods, hooks, note }
}

const other = open(t, { entityCache: undefined })
/** Ends the generation without storing an event. */
const changeTags = () => {
  const tag = [{ key: Buffer.from(unique('key')), value: Buffer.from('value') }]
  return collect(other.client.call(rpcs.DcbEventStore.AddTags, [{ sequence: 0, tag }]))
}
await other.note([unique('book')], 'first')
await until('the context issues generations', async () => {
  const responses = await collect(other.client.call(rpcs.DcbEventStore.Source, [{ generation: '' }]))
  return Boolean(responses.at(-1)!.generation)
})

t.test('a decision about a cached entity appends without reading', async t => {
  const [{ note, events, methods }, book] = [open(t), unique('book')]
  t.strictSame(await note([book], 'a'), { calls: 'Source,Append', seen: [''] })
  t.strictSame(await note([book], 'b'), { calls: 'Append', seen: ['a'] })
  t.strictSame(await note([book], 'c', unique('key')), { calls: 'Append', seen: ['a,b'] })
  t.strictSame(await note([book], 'd'), { calls: 'Append', seen: ['a,b,c'] })
  t.strictSame(await events.load([textsOf(book)]), [['a', 'b', 'c', 'd']])
  t.equal(methods.at(-1), 'Source', 'load always reads')
})

t.test('cached events equal those that are read, and no handler can change them', async t => {
  const [{ events }, book] = [open(t), unique('book')]
  const state = {
    criteria: [{ tags: { book } }],
    initial: [] as unknown[],
    evolve(all: unknown[], event: { bytes: Buffer; metadata: object; data: unknown }) {
      all.push(structuredClone({ ...event }))
      event.bytes.fill(0)
      for (const part of [event.metadata, event.data]) Object.assign(part as object, { changed: 'yes' })
      return all
    }
  }
  const event = { type: 'Raw', tags: { book }, data: { text: 'größer 🙂' }, metadata: { by: 'ada' } }
  await other.events.append([event])
  for (const _ of range(3)) {
    const [expected] = await other.events.load([state])
    await events.decide([state], ([seen]) => {
      t.same(JSON.stringify(seen, replacer), JSON.stringify(expected, replacer))
      return [event, { ...event, tags: { book: 'another' } }]
    })
  }
  function replacer(_key: string, value: unknown) {
    return value instanceof Uint8Array ? Buffer.from(value).toString() : value
  }
})

t.test('a stale entity is read again, which does not count as an attempt', async t => {
  const [{ note, events }, book] = [open(t), unique('book')]
  await note([book], 'a')
  await other.note([book], 'b')
  t.strictSame(await note([book], 'c'), { calls: 'Append,Source,Append', seen: ['a', 'a,b'] })
  await other.note([book], 'd')
  await events.decide([textsOf(book)], () => [Noted({ books: [book], text: 'e' })], { attempts: 1 })
  t.strictSame(await note([book], 'f'), { calls: 'Append', seen: ['a,b,c,d,e'] })
})

t.test('a stale entity causes no rejection, and no decision to do nothing', async t => {
  const [{ note, events }, book] = [open(t), unique('book')]
  const refuse = () => {
    throw new Rejection('TOO_SHORT')
  }
  const once = (count: number, otherwise: () => []) =>
    events.decide([textsOf(book)], ([texts]) =>
      texts!.length < count ? otherwise() : [Noted({ books: [book], text: 'own' })]
    )
  await note([book], 'a')
  await other.note([book], 'b')
  t.equal((await once(2, refuse)).ids.length, 1)
  await other.note([book], 'c')
  t.equal((await once(4, () => [])).ids.length, 1)
  t.match(await failure(once(9, refuse)), { code: 'TOO_SHORT' })
})

t.test('the refusal of events that a stale entity has caused does not fail the decision', async t => {
  const [{ note, events }, book] = [open(t), unique('book')]
  await note([book], 'a')
  await other.note([book], 'b')
  await events.decide([textsOf(book)], ([texts]) => [
    Noted({ books: [book], text: texts!.length === 1 ? 'x'.repeat(5_000_000) : 'c' })
  ])
  t.strictSame(await events.load([textsOf(book)]), [['a', 'b', 'c']])
})

t.test('middleware that throws after the append does not cause a second one', async t => {
  let error: Error | undefined
  const send: Middleware['send'] = async (_sending, next) => {
    const result = await next()
    if (error !== undefined) throw error
    return result
  }
  const [{ note, events }, book] = [open(t, { middleware: [{ send }] }), unique('book')]
  await note([book], 'a')
  for (error of [new Error('late'), new ConflictError('late')])
    t.equal(await failure(note([book], 'b')), error)
  t.strictSame(await events.load([textsOf(book)]), [['a', 'b', 'b']])
})

t.test('an append names the generation, whose end drops all entities', async t => {
  const [{ note }, first, second] = [open(t), unique('book'), unique('book')]
  for (const book of [first, second]) await note([book], 'a')
  await changeTags()
  t.strictSame(await note([first], 'b'), { calls: 'Append,Source,Append', seen: ['a', 'a'] })
  t.strictSame(await note([second], 'b'), { calls: 'Source,Append', seen: ['a'] })
  t.strictSame(await note([first], 'c'), { calls: 'Append', seen: ['a,b'] })
})

t.test('a read notices the end of the generation too', async t => {
  const [{ note }, first, second] = [open(t), unique('book'), unique('book')]
  await note([first], 'a')
  await changeTags()
  t.strictSame(await note([second], 'a'), { calls: 'Source,Source,Append', seen: [''] })
  t.strictSame(await note([first], 'b'), { calls: 'Source,Append', seen: ['a'] })
})

t.test('erased data decides nothing, and leaves the cache of the client that erased it', async t => {
  const [own, foreign, book] = [open(t), open(t), unique('book')]
  await own.note([book], 'secret')
  await foreign.events.decide([textsOf(book)], () => [])
  await own.events.erase({ book }, [Noted])
  t.match(await foreign.note([book], 'a'), { seen: ['secret', /^$/] })
  t.strictSame(await own.note([book], 'b'), { calls: 'Source,Append', seen: [',a'] })
})

t.test('a first read that is overtaken by an erasure is not cached', async t => {
  const [{ note, events, hooks }, first, second] = [open(t), unique('book'), unique('book')]
  await other.note([first], 'secret')
  const [read, delivered] = [gate(), gate()]
  hooks.intercept = (_method, listener) => {
    hooks.intercept = (_, later) => later
    const onEnd = () => {
      read.open()
      void delivered.opened.then(() => listener.onEnd())
    }
    return { ...listener, onEnd }
  }
  const slow = events.decide([textsOf(first)], () => [])
  await read.opened
  await other.events.erase({ book: first }, [Noted])
  await note([second], 'a')
  delivered.open()
  await slow
  t.strictSame(await note([first], 'a'), { calls: 'Source,Append', seen: [''] })
})

t.test('generations that keep ending do not keep a decision from finishing', async t => {
  const [{ note, events }, book] = [open(t), unique('book')]
  await note([book], 'a')
  let runs = 0
  await events.decide([textsOf(book)], async () => {
    runs++
    await changeTags()
    return [Noted({ books: [book], text: 'b' })]
  })
  t.equal(runs, 3)
  t.strictSame(await events.load([textsOf(book)]), [['a', 'b']])
})

t.test('several cached entities need no read if one marker suits them all', async t => {
  const { note } = open(t)
  const [a, b, c] = [unique('book'), unique('book'), unique('book')]
  t.strictSame(await note([a, b], '1'), { calls: 'Load,Append', seen: ['|'] })
  t.strictSame(await note([b, a], '2'), { calls: 'Append', seen: ['1|1'] })
  t.strictSame(await note([b, c], '3'), { calls: 'Load,Append', seen: ['1,2|'] })
  t.strictSame(
    await note([a, c], '4'),
    { calls: 'Load,Append', seen: ['1,2|3'] },
    'c has an event after the marker of a'
  )
  t.strictSame(await note([b], '5'), { calls: 'Append', seen: ['1,2,3'] })
})

t.test('a repeat stores nothing, and adds nothing to the cache', async t => {
  const [{ note }, book, key] = [open(t), unique('book'), unique('key')]
  await note([book], 'a', key)
  t.match(await note([book], 'again', key), { isRepeat: true })
  t.strictSame(await note([book], 'b'), { calls: 'Append', seen: ['a'] })
})

t.test('without the cache, the read finds the receipt of a key', async t => {
  const [book, key] = [unique('book'), unique('key')]
  t.strictSame(await other.note([book], 'a', key), { calls: 'Load,Append', seen: [''] })
  t.strictSame(await other.note([book], 'a', key), { calls: 'Load,ListEvents', seen: [], isRepeat: true })
})

t.test('the client asks for the receipt if the read has none, as with release 0.5', async t => {
  const [{ note, hooks }, book, key] = [open(t, { entityCache: undefined }), unique('book'), unique('key')]
  hooks.intercept = (method, listener) => ({
    ...listener,
    onMessage(message) {
      const isReceipt =
        method === 'Load' && rpcs.States.Load.response.decode(message).result?.$case === 'receipt'
      if (!isReceipt) listener.onMessage(message)
    }
  })
  t.strictSame(await note([book], 'a', key), { calls: 'Load,Find,Append', seen: [''] })
  t.match(await note([book], 'a', key), { seen: { length: 0 }, isRepeat: true })
})

t.test('an append whose response is lost is not repeated, even if the generation ends', async t => {
  const [{ note, hooks, events }, book] = [open(t), unique('book')]
  await note([book], 'a')
  hooks.intercept = (_method, listener) => {
    hooks.intercept = (_, later) => later
    const lose = () => listener.onEnd({ errorCode: 'AXONIQ-3001', description: 'lost' })
    return { ...listener, onMessage() {}, onEnd: () => void changeTags().then(lose) }
  }
  t.strictSame((await note([book], 'b')).seen, ['a'])
  await note([book], 'c')
  t.strictSame(await events.load([textsOf(book)]), [['a', 'b', 'c']])
})

t.test('concurrent decisions of several clients each see all earlier events', async t => {
  const [clients, book] = [[open(t), open(t)], unique('book')]
  const count = ([texts]: string[][]) => [Noted({ books: [book], text: `${texts!.length}` })]
  const loops = range(6).map(async loop => {
    for (const _ of range(10))
      await clients[loop % 2]!.events.decide([textsOf(book)], count, { attempts: 100 })
  })
  await Promise.all(loops)
  t.strictSame(await other.events.load([textsOf(book)]), [range(60).map(String)])
})

t.test('a cached entity gives no head start over a decision that is being retried', async t => {
  const [{ note, events }, book] = [open(t), unique('book')]
  const [retrying, released] = [gate(), gate()]
  let runs = 0
  const retried = events.decide([textsOf(book)], async () => {
    if (runs++ === 0) await other.note([book], 'a')
    else {
      retrying.open()
      await released.opened
    }
    return [Noted({ books: [book], text: 'c' })]
  })
  await retrying.opened
  t.equal((await note([book], 'b')).calls, 'Source,Append')
  released.open()
  await retried
  t.strictSame(await note([book], 'd'), { calls: 'Append', seen: ['a,b,c'] })
})

t.test('an aborted decision does not run its function', async t => {
  const [{ note, events }, book] = [open(t), unique('book')]
  await note([book], 'a')
  let runs = 0
  const decide = () => [Noted({ books: [book], text: `${runs++}` })]
  await t.rejects(events.decide([textsOf(book)], decide, { signal: AbortSignal.abort() }), {
    name: 'AbortError'
  })
  t.equal(runs, 0)
})

t.test('the least recently used entities make room, and a large one is not cached', async t => {
  const { note } = open(t, { entityCache: { maxBytes: 20_000 } })
  const [large, hot, cold] = [unique('book'), unique('book'), unique('book')]
  await note([large], 'x'.repeat(2500))
  t.equal((await note([large], 'a')).calls, 'Source,Append')
  for (const book of [hot, cold]) await note([book], 'a')
  for (const i of range(40)) {
    await note([unique('book')], 'a')
    if (i % 15 === 14) t.equal((await note([hot], 'b')).calls, 'Append')
  }
  t.equal((await note([cold], 'b')).calls, 'Source,Append')
})

t.test('an entity expires however often it is used, and also leaves an idle client', async t => {
  const clock = new ManualClock()
  const [{ note }, book] = [
    open(t, { clock, entityCache: { maxBytes: 1e6, maxAgeMs: 1000 } }),
    unique('book')
  ]
  // Starts the sweeps, so that none coincides with the expiry.
  await note([unique('book')], 'a')
  clock.advance(100)
  await note([book], 'a')
  clock.advance(999)
  t.equal((await note([book], 'b')).calls, 'Append')
  clock.advance(1)
  t.equal((await note([book], 'c')).calls, 'Source,Append')
  t.equal(clock.pending, 1)
  clock.advance(1250)
  t.equal(clock.pending, 0, 'the sweeps end once the cache is empty')
})

t.test('a decision with a snapshot does not use the cache', async t => {
  const [{ events, methods }, book] = [open(t), unique('book')]
  const count = defineState('count', { tag: 'book', initial: 0, snapshot: { version: 1 } }).on(
    Noted,
    n => n + 1
  )
  for (const text of ['a', 'b']) await events.decide([count(book)], () => [Noted({ books: [book], text })])
  t.equal(methods.join(), 'Load,Append,Load,Append')
})

t.test('the option is checked', async t => {
  t.throws(() => resolveOptions({ entityCache: true as never }), /entityCache must be an object/)
  t.throws(() => resolveOptions({ entityCache: {} as never }), /entityCache.maxBytes must be an integer/)
  t.throws(() => resolveOptions({ entityCache: { maxBytes: 1, maxAgeMs: 0 } }), /entityCache.maxAgeMs/)
})
