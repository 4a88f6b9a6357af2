import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { until } from '../../support/cluster-processes.js'
import { ContextHistories } from '../processes/context-histories.js'
import { NODES } from '../processes/many-contexts.js'
import { BASELINE_INDEX, evaluate, format, type Interval, type LoadStats, statsOf } from './evaluation.js'
import { MixedLoad } from './mixed-load.js'
import { SoakCluster } from './soak-cluster.js'

const READ_DEADLINE_MS = 600_000
const LAG_RESOLUTION_MS = 10
const LOG_TAIL_CHARACTERS = 4000
/** The fractions of an interval for which the killed node stays down, and over which descriptors are counted. */
const DOWN_FRACTION = 0.1
const SAMPLING_FRACTION = 0.2

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    /** The time between two kills. */
    'interval-seconds': { type: 'string', default: '300' },
    /** Operations per second, over all contexts. */
    rate: { type: 'string', default: '100' }
  }
})
const intervalMs = Number(values['interval-seconds']) * 1000
const count = (Number(values.minutes) * 60_000) / intervalMs
const rate = Number(values.rate)
// Two nodes are killed alternately. After an even number of intervals, each has been running for as long as at the baseline.
if (!(count >= 4 && count % 2 === 0 && rate > 0)) {
  console.error(
    '--minutes must be an even number of at least four intervals (--interval-seconds), and --rate must be positive'
  )
  process.exit(2)
}

// `process.exit` runs the exit handlers, which kill the servers.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const clientLag = monitorEventLoopDelay({ resolution: LAG_RESOLUTION_MS })
clientLag.enable()

const cluster = new SoakCluster(intervalMs)
const intervals: Interval[] = []
try {
  await soak()
} catch (error) {
  for (const node of NODES)
    console.error(`--- ${node}\n${cluster.nodes.server(node)?.output.slice(-LOG_TAIL_CHARACTERS)}`)
  console.error(error)
  cluster.failures.push(String(error))
}
const failures = [...cluster.failures, ...evaluate(intervals)]
for (const failure of failures) console.log(`FAILED: ${failure}`)
if (failures.length === 0) {
  console.log(`PASSED: interval ${count} is within 20 % of interval ${BASELINE_INDEX + 1}`)
  await cluster.nodes.remove()
} else
  console.log(`The data is kept in ${NODES.map(node => cluster.nodes.server(node)?.directory).join(' ')}`)
// Open connections must not keep this process alive.
process.exit(failures.length === 0 ? 0 : 1)

/** Runs the load, fills `intervals`, and checks the data. Throws if a response or the history is wrong. */
async function soak(): Promise<void> {
  const histories = new ContextHistories(cluster)
  const load = new MixedLoad(cluster, histories)
  await cluster.form()
  console.log('Creating the first entities')
  await load.start(rate)
  // Filling it later would count as a leak.
  await until('the read cache is full', () => cluster.isCacheFull())
  console.log(`Running ${rate} operations a second for ${values.minutes} minutes. Latencies are in ms`)
  for (let index = 0; index < count; index++) intervals.push(await runInterval(index, load))
  await load.finish()
  console.log(`Failed operations: ${JSON.stringify(Object.fromEntries(load.errors))}`)
  const events = await histories.check(NODES, READ_DEADLINE_MS)
  console.log(`All nodes have the same ${events} events, which are consistent with every response`)
  console.log('Scrubbing all nodes and verifying the last backup')
  await cluster.checkFiles()
}

async function runInterval(index: number, load: MixedLoad): Promise<Interval> {
  cluster.resetPeaks()
  await Promise.all([cluster.disrupt(index, DOWN_FRACTION * intervalMs), delay(intervalMs / 2)])
  const recovery = load.takeMeasurements()
  print(`${index + 1} recovery`, recovery)
  await delay((0.5 - SAMPLING_FRACTION) * intervalMs)
  const { usage, counters } = await cluster.measure(SAMPLING_FRACTION * intervalMs)
  const steady = load.takeMeasurements()
  print(`${index + 1} steady`, steady, usage, counters)
  return { recovery, steady, usage, counters }
}

function print(period: string, load: LoadStats, usage = {}, counters: Interval['counters'] = {}): void {
  const { succeeded, failed } = load
  const lagMs = clientLag.percentile(99) / 1e6 - LAG_RESOLUTION_MS
  clientLag.reset()
  const figures = [
    ...Object.entries({ succeeded, failed, 'client lag': lagMs }),
    ...statsOf(load, usage),
    ...Object.entries(counters)
  ]
  console.log(
    `${period.padEnd(11)}  ${figures.map(([name, figure]) => `${name} ${format(figure)}`).join(', ')}`
  )
}
