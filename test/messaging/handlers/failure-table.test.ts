import t from 'tap'
import { commandMetrics, queryMetrics } from '../../../plugins/messaging/router-metrics.js'
import { type Logger, ManualClock, silentLogger } from '../../../src/kernel/index.js'
import { FAILURE_NAMES_MAX, FailureTable } from '../../../src/messaging/handlers/failure-table.js'
import type { Messaging } from '../../../src/messaging/index.js'
import { handler } from '../command-fixtures.js'
import { command, commandResponse, defaultOptions, messagingWith } from '../fixtures.js'
import { TestCluster } from '../peers/cluster.js'
import { Caller, Handler, queryRequest, Subscriber } from '../query/fixtures.js'

const NO_HANDLER = { code: 'AXONIQ-4000', message: 'none' } as const
const ignore = () => {}

function setUp() {
  const clock = new ManualClock()
  const lines: { context: string; messageName: string; total: number }[] = []
  const log: Logger = { ...silentLogger, warn: (fields: unknown) => lines.push(fields as never) }
  const table = new FailureTable(clock, log)
  const counts = (context: string) =>
    new Map([...table.rows()].filter(row => row.context === context).map(row => [row.name, row.count]))
  return { clock, lines, table, counts }
}

function measured({ commands, queries }: Messaging, metric: string): string[] {
  return [...commandMetrics(commands, false).measurements(), ...queryMetrics(queries, false).measurements()]
    .filter(({ name }) => name === metric)
    .map(({ tags, value }) => `${Object.values(tags!).join(' ')} ${value}`)
}

t.test('each kind of failure is counted by name and reason', async t => {
  const { messaging, clock } = messagingWith({ commands: { ...defaultOptions.commands, waitingMax: 1 } })
  const { commands, queries } = messaging
  const send = (name: string) => commands.context('default').dispatch(command({ name }), ignore)
  handler(commands, { names: ['slow'] })
  handler(commands, { names: ['busy'], permits: 0 })
  const lost = handler(commands, { names: ['lost'] })
  for (const name of ['unknown', 'unknown', 'slow', 'busy', 'busy', 'lost']) send(name)
  lost.stream.close('gone')
  const queryHandler = new Handler(queries)
  for (const query of ['unknown', 'find']) queries.query('default', queryRequest({ query }), new Caller())
  new Subscriber(queries).subscribe('s1', { query: 'unknown' })
  new Subscriber(queries).subscribe('s2')
  queryHandler.update('s2')
  clock.advance(3_700_000)
  t.same(measured(messaging, 'myelin.messages.failed').sort(), [
    'default command busy refused 1',
    'default command busy timeout 1',
    'default command lost handler_lost 1',
    'default command slow timeout 1',
    'default command unknown no_handler 2',
    'default query find timeout 1',
    'default query unknown no_handler 1',
    'default subscription_query find refused 1',
    'default subscription_query unknown no_handler 1'
  ])
  messaging.closeContext('default')
  t.same(measured(messaging, 'myelin.messages.failed'), [], 'a deleted context leaves no series')
})

t.test("failures and latencies are counted once, on the caller's node", async t => {
  const cluster = new TestCluster(['a', 'b'])
  const [near, far] = [cluster.get('a'), cluster.get('b')]
  const { stream } = handler(far.commands)
  const queryHandler = new Handler(far.queries)
  cluster.network.settle()
  for (const id of ['answered', 'lost']) near.commands.context('default').dispatch(command({ id }), ignore)
  near.queries.query('default', queryRequest({ id: 'q' }), new Caller())
  cluster.network.settle()
  cluster.clock.advance(40)
  stream.respond(commandResponse('answered'))
  stream.close('gone')
  queryHandler.complete('q')
  cluster.network.settle()
  const metrics = ['myelin.messages.failed', 'myelin.command.duration', 'myelin.query.duration']
  t.same(
    metrics.map(metric => measured(near, metric)),
    [['default command order handler_lost 1'], ['default 1'], ['default 1']]
  )
  t.equal(near.commands.stats.latencies.get('default')?.totalMs, 40)
  t.same(
    metrics.flatMap(metric => measured(far, metric)),
    []
  )
})

t.test('a context that exhausts its names and log lines does not affect another', async t => {
  const { table, lines, counts, clock } = setUp()
  for (let number = 0; number < 1000; number++) table.record('noisy', 'command', `n${number}`, NO_HANDLER)
  table.record('quiet', 'command', 'ShipOrder', NO_HANDLER)
  t.equal(counts('noisy').size, FAILURE_NAMES_MAX + 1)
  t.equal(counts('noisy').get('(other)'), 1000 - FAILURE_NAMES_MAX)
  t.same([...counts('quiet')], [['ShipOrder', 1]])
  t.equal(lines.length, 21)
  t.match(lines.at(-1), { context: 'quiet', messageName: 'ShipOrder' })

  clock.advance(15 * 60_000)
  table.record('noisy', 'command', 'n0', NO_HANDLER)
  table.record('noisy', 'command', 'new', NO_HANDLER)
  t.same([counts('noisy').get('n0'), counts('noisy').get('new')], [2, 1], 'only idle names are evicted')
})

t.test('a name is logged at most once a minute, with its total', async t => {
  const { table, lines, clock } = setUp()
  for (let second = 0; second < 130; second++) {
    table.record('default', 'command', 'ShipOrder', NO_HANDLER)
    clock.advance(1000)
  }
  t.same(
    lines.map(({ total }) => total),
    [1, 61, 121]
  )
})

t.test('long names and errors are truncated', async t => {
  const { table } = setUp()
  table.record('default', 'query', '😀'.repeat(500), { ...NO_HANDLER, message: 'x'.repeat(5000) })
  const { name, lastError } = [...table.rows()][0]!
  t.equal(name, `${'😀'.repeat(99)}\ufffd…`)
  t.ok(lastError.length < 520)
})
