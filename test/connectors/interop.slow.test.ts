/** Our connector for Axon Framework 5 against the connectors of 4.13 and 5.0, and against `myelin-client`. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { connect, rpcs } from '../../src/client/entry.js'
import { collect, range, unique } from '../client/support/helpers.js'
import { missingProgram } from '../support/client-checks.js'
import { becomes } from '../support/retry.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { ClientPeer } from './support/client-peer.js'
import { JavaPeer, nameOf, type Peer } from './support/peers.js'

type Storage = 'dcb' | 'aggregates'

/** The errors that a caller sees. A pattern is `CLASS(CODE): MESSAGE`, with the code from the details. */
interface Errors {
  readonly command: RegExp
  readonly query: RegExp
  /** Undefined if the handler cannot end a subscription query with an error. */
  readonly update: RegExp | undefined
  readonly conflict: RegExp
}

const ERRORS: Errors = {
  command: /^CommandExecutionException\(SOLD_OUT\): Sold out$/,
  query: /^QueryExecutionException\(SOLD_OUT\): Sold out$/,
  update: /^QueryExecutionException\(SOLD_OUT\): Sold out$/,
  conflict: /^ConcurrencyException/
}
const NO_DETAILS = /^QueryExecutionException\(null\): Sold out$/
const REJECTION = /^Rejection\(SOLD_OUT\): Sold out$/
const METADATA = 'x/7/1.5/true'

const skip = missingProgram('java', 'mvn')
if (skip !== undefined) {
  t.plan(0, skip)
  process.exit(0)
}
t.setTimeout(900_000)

const ours = await JavaPeer.onOurConnector()
const version4 = await JavaPeer.onVersion4()
const version5 = await JavaPeer.onVersion5()
const server = await ServerProcess.start()
const admin = await connect({ servers: [server.address] })
t.teardown(async () => {
  await Promise.all([ours.end(), version4.end(), version5.end(), admin.close()])
  await server.remove()
})

/** Each peer, with the errors that differ because of what it sends as a handler, or how it reports them as a caller. */
const PEERS: { name: string; peer: Peer; asHandler: Partial<Errors>; asCaller: Partial<Errors> }[] = [
  {
    name: 'the connector of 4.13',
    peer: version4,
    asHandler: { update: NO_DETAILS, conflict: /^CommandExecutionException.*AXONIQ-2000/ },
    asCaller: { update: /^IllegalPayloadAccessException\(SOLD_OUT\)/ }
  },
  {
    name: 'the connector of 5.0',
    peer: version5,
    asHandler: {
      command: /^CommandExecutionException\(null\): .*Sold out$/,
      query: NO_DETAILS,
      update: NO_DETAILS,
      conflict: /^CommandExecutionException.*AppendEventsTransactionRejectedException/
    },
    asCaller: {}
  },
  {
    name: 'myelin-client',
    peer: new ClientPeer(),
    asHandler: { update: undefined },
    asCaller: {
      command: REJECTION,
      query: REJECTION,
      update: REJECTION,
      conflict: /^HandlerError\(AXONIQ-4004\)/
    }
  }
]

class Context {
  readonly name = unique('interop')

  private constructor(readonly storage: Storage) {}

  static async create(storage: Storage): Promise<Context> {
    const context = new Context(storage)
    const request = { name: context.name, replicationGroupName: 'default', dcbContext: storage === 'dcb' }
    await collect(admin.call(rpcs.ContextAdminService.CreateContext, [request]))
    return context
  }

  /** Runs `work` while the peer has this role. */
  async with(peer: Peer, role: string, work: () => Promise<unknown>): Promise<void> {
    await succeed(peer, 'start', server.address, this.name, this.storage, role)
    try {
      await work()
    } finally {
      await succeed(peer, 'stop')
    }
  }

  /** Returns how every peer lists an event of `writer`. The aggregate engine of 5.0 writes no metadata. */
  eventOf(writer: Peer, cents: number): string {
    const hasMetadata = writer !== version5 || this.storage === 'dcb'
    return `${cents} ${hasMetadata ? METADATA : 'null/null/null/null'}`
  }
}

async function succeed(peer: Peer, verb: string, ...args: (string | number)[]): Promise<void> {
  const answer = await peer.ask(verb, ...args)
  if (answer !== 'ok') throw new Error(`${verb} has failed: ${answer}`)
}

/** Repeats a request until its handler has subscribed, for which the other connectors do not wait when they start. */
async function send(caller: Peer, verb: string, ...args: (string | number)[]): Promise<string> {
  let answer = ''
  await until(`${verb} has a handler`, async () => {
    answer = await caller.ask(verb, ...args)
    return !/^NoHandlerFor|\(AXONIQ-[45]000\)/.test(answer)
  })
  return answer
}

function listOf(items: readonly string[]): string {
  return `[${items.join(', ')}]`
}

function prices(count: number): string {
  return listOf(range(count).map(cents => `Price[cents=${cents}]`))
}

async function checkCommands(t: Test, caller: Peer, handler: Peer, errors: Errors): Promise<void> {
  t.equal(await send(caller, 'quote', 'value'), 'Price[cents=1]')
  t.equal(await send(caller, 'quote', 'string'), 'thé "vert"')
  t.equal(await send(caller, 'quote', 'void'), 'null')
  t.equal(await send(caller, 'quote', 'metadata'), METADATA)
  t.match(await send(caller, 'quote', 'refusal'), errors.command)

  const locate = (peer: Peer) => Promise.all(range(32).map(key => peer.ask('locate', `key-${key}`)))
  const roles = async () => [...new Set(await locate(caller))].sort()
  await becomes('both peers get commands', roles, ['caller', 'handler'])
  t.strictSame(await locate(caller), await locate(handler), 'both peers route a key to the same instance')
}

async function checkQueries(t: Test, caller: Peer, errors: Errors): Promise<void> {
  t.equal(await send(caller, 'price', 'value'), 'Price[cents=1]')
  t.equal(await send(caller, 'price', 'none'), 'null')
  t.match(await send(caller, 'price', 'refusal'), errors.query)
  t.equal(await send(caller, 'name'), '42')
  for (const count of [0, 1, 3]) t.equal(await send(caller, 'prices', count), prices(count))
  t.equal(await send(caller, 'names'), '[tea, 42]')
  for (const count of [0, 300]) t.equal(await send(caller, 'stream-prices', count), prices(count))
  t.equal(await send(caller, 'stream-name'), '42')
}

async function checkSubscriptionQueries(t: Test, caller: Peer, errors: Errors): Promise<void> {
  const received = async (count: number) => {
    let items: string[] = []
    await until(`${count} items have arrived`, async () => {
      items = (await caller.ask('received')).slice(1, -1).split(', ').filter(Boolean)
      return items.length >= count
    })
    return items
  }
  const watch = async (request: [string, ...string[]], ...updates: string[]) => {
    await succeed(caller, ...request)
    await received(1)
    for (const update of updates) await send(caller, 'emit', update)
    return await received(1 + updates.length)
  }
  const price = ['watch-price', 'value'] satisfies [string, string]
  t.strictSame(await watch(price, 'value', 'completion'), ['Price[cents=1]', 'Price[cents=2]', 'completed'])
  if (errors.update) t.match(await watch(price, 'failure'), ['Price[cents=1]', errors.update])
  t.match(await watch(['watch-price', 'refusal']), [errors.query])
  t.strictSame(await watch(['watch-name'], 'string'), ['42', '43'])
  if (caller === version4) t.equal(await caller.ask('initial-names'), '[tea, 42]')
}

async function checkEvents(t: Test, context: Context, caller: Peer, handler: Peer, errors: Errors) {
  const client = await connect({ servers: [server.address], context: context.name })
  t.teardown(() => client.close())
  // The aggregate engine of 5.0 cannot append to an entity that it has loaded and found empty.
  const [first, second] = caller === version5 ? [handler, caller] : [caller, handler]
  await succeed(first, 'deposit', 'ada', 1)
  await succeed(second, 'deposit', 'ada', 2)

  await client.commands.handle(nameOf('Interfere'), () => succeed(caller, 'deposit', 'ada', 3))
  t.match(await send(caller, 'send-deposit', 'ada', 4), errors.conflict, 'the handler detects the conflict')

  const history = listOf([first, second, caller].map((writer, i) => context.eventOf(writer, i + 1)))
  t.equal(await caller.ask('history', 'ada'), history)
  t.equal(await handler.ask('history', 'ada'), history)
}

for (const { name, peer, asHandler, asCaller } of PEERS) {
  const directions = [
    { title: `we call ${name}`, caller: ours, handler: peer, errors: { ...ERRORS, ...asHandler } },
    { title: `${name} calls us`, caller: peer, handler: ours, errors: { ...ERRORS, ...asCaller } }
  ]
  for (const { title, caller, handler, errors } of directions)
    for (const storage of ['dcb', 'aggregates'] as const)
      await t.test(`${title} (${storage})`, async t => {
        const context = await Context.create(storage)
        await context.with(handler, 'handler', () =>
          context.with(caller, 'caller', async () => {
            await t.test('events', t => checkEvents(t, context, caller, handler, errors))
            if (storage === 'aggregates') return
            await t.test('commands', t => checkCommands(t, caller, handler, errors))
            await t.test('queries', t => checkQueries(t, caller, errors))
            await t.test('subscription queries', t => checkSubscriptionQueries(t, caller, errors))
          })
        )
      })
}

/** Version 5 needs the column. It needs the new class names only before 5.2. */
const MIGRATE_TOKEN_TABLE = `
  ALTER TABLE TokenEntry ADD COLUMN mask INTEGER NOT NULL DEFAULT 0;
  UPDATE TokenEntry SET tokenType = REPLACE(REPLACE(tokenType, '.tokenstore.', '.store.'),
    'org.axonframework.eventhandling.', 'org.axonframework.messaging.eventhandling.processing.streaming.token.')`
const ADVANCE_TOKENS = `
  UPDATE TokenEntry
  SET token = STRINGTOUTF8('{"globalIndex":' || (CAST(REGEXP_SUBSTR(UTF8TOSTRING(token), '-?[0-9]+') AS BIGINT) + 1) || '}')
  WHERE tokenType LIKE '%.GlobalSequenceTrackingToken'`

/** A processor whose tokens are in a database, and which one peer after the other runs. Event number n has n cents. */
async function createProcessor(t: Test, storage: Storage) {
  const context = await Context.create(storage)
  const url = `jdbc:h2:${join(testDirectory(t), 'tokens')}`
  const events: string[] = []
  const append = (writer: Peer) =>
    context.with(writer, 'caller', () => {
      events.push(context.eventOf(writer, events.length + 1))
      return succeed(writer, 'deposit', 'ada', events.length)
    })
  const caughtUp = (peer: Peer) =>
    until('it has caught up', async () => (await peer.ask('received')).includes(events.at(-1)!))
  /** Handles events 1 and 2. A new processor has a replay token, which version 5 cannot read from 4, until it gets a new event. */
  const begin = (peer: Peer) =>
    context.with(peer, url, async () => {
      while (events.length < 2) {
        await append(ours)
        await caughtUp(peer)
      }
    })
  /** Checks which events the peer handles. */
  const resume = (peer: Peer, expected: readonly number[]) =>
    context.with(peer, url, async () => {
      await caughtUp(peer)
      t.equal(await peer.ask('received'), listOf(expected.map(cents => events[cents - 1]!)))
    })
  const execute = (sql: string) => succeed(ours, 'sql', url, sql.replaceAll('\n', ' '))
  return { append, begin, resume, execute }
}

for (const storage of ['dcb', 'aggregates'] as const)
  await t.test(`a processor moves from 5.0 to us, and back (${storage})`, async t => {
    const { append, begin, resume } = await createProcessor(t, storage)
    await begin(version5)
    await append(version5)
    await resume(ours, [3])
    await append(ours)
    await resume(version5, [4])
  })

const FROM_VERSION_4 = [
  { title: 'our aggregate engine', storage: 'aggregates', sql: '', handled: [3] },
  // A token of version 4 is the position of the last event, but to a DCB engine it is that of the next.
  { title: 'our DCB engine, which repeats the last event', storage: 'dcb', sql: '', handled: [2, 3] },
  {
    title: 'our DCB engine, with tokens that were advanced',
    storage: 'dcb',
    sql: ADVANCE_TOKENS,
    handled: [3]
  }
] as const

for (const { title, storage, sql, handled } of FROM_VERSION_4)
  await t.test(`a processor moves from 4.13 to ${title}`, async t => {
    const { append, begin, resume, execute } = await createProcessor(t, storage)
    await begin(version4)
    await append(version4)
    await execute(`${MIGRATE_TOKEN_TABLE}; ${sql}`)
    await resume(ours, handled)
  })
