import { readFileSync } from 'node:fs'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { until } from '../../support/until.js'
import { ContextHistories } from '../processes/context-histories.js'
import { NODES } from '../processes/many-contexts.js'
import {
  evaluateIntervals,
  evaluateLatency,
  format,
  type Interval,
  KINDS,
  type LoadStats,
  usageStats
} from './evaluation.js'
import { MixedLoad, runAtRate } from './mixed-load.js'
import { SoakCluster } from './soak-cluster.js'

const READ_DEADLINE_MS = 600_000
const LAG_RESOLUTION_MS = 10
const LOG_TAIL_CHARACTERS = 4000
/** The fractions of an interval for which the killed node stays down, and over which descriptors are counted. */
const DOWN_FRACTION = 0.1
const SAMPLING_FRACTION = 0.2
/** The comparison with a fresh cluster warms up for this many intervals, and then measures for as many. */
const COMPARISON_INTERVALS = 2

/** A cluster, its clients, and what they have seen. */
interface Subject {
  readonly name: string
  readonly cluster: SoakCluster
  readonly histories: ContextHistories
  readonly load: MixedLoad
}

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    /** The time between two kills. */
    'interval-seconds': { type: 'string', default: '300' },
    /** Operations per second, over all contexts. */
    rate: { type: 'string', default: '100' },
    /** Lets the read cache grow, as it does by default. */
    'growing-cache': { type: 'boolean', default: false }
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
let cpuTicks = readCpuTicks()

const subjects: Subject[] = []
const failures: string[] = []
try {
  await soak()
} catch (error) {
  for (const { name, cluster } of subjects)
    for (const node of NODES)
      console.error(`--- ${name} ${node}\n${cluster.nodes.server(node)?.output.slice(-LOG_TAIL_CHARACTERS)}`)
  console.error(error)
  failures.push(String(error))
}
failures.push(...subjects.flatMap(({ cluster }) => cluster.failures))
for (const failure of failures) console.log(`FAILED: ${failure}`)
if (failures.length === 0) {
  console.log('PASSED: memory, descriptors and latencies are within their limits')
  for (const { cluster } of subjects) await cluster.nodes.remove()
} else
  for (const { name, cluster } of subjects)
    console.log(
      `The ${name} cluster is kept in ${NODES.map(node => cluster.nodes.directory(node)).join(' ')}`
    )
// Open connections must not keep this process alive.
process.exit(failures.length === 0 ? 0 : 1)

/** Ages a cluster, compares it with a fresh one, and adds to `failures`. Throws if a response or a history is wrong. */
async function soak(): Promise<void> {
  const aged = await createSubject('aged')
  const stop = runAtRate(rate, [aged.load])
  // Filling it later would count as a leak.
  await until('the read cache is full', () => aged.cluster.isCacheFull())
  console.log(
    `Running ${rate} operations a second for ${values.minutes} minutes. Latencies are p50/p90/p99 in ms`
  )
  const intervals: Interval[] = []
  for (let index = 0; index < count; index++) intervals.push(await runInterval(index, aged))
  stop()
  failures.push(...evaluateIntervals(intervals))
  // The backups of the two clusters would be in different phases, and would decide the p99.
  await aged.cluster.awaitBackup()
  await compareLatency(await createSubject('fresh'), aged)
  for (const subject of subjects) await checkHistory(subject)
  console.log('Scrubbing the aged cluster and verifying its last backup')
  await aged.cluster.checkFiles()
}

async function createSubject(name: string): Promise<Subject> {
  console.log(`Creating the ${name} cluster and its first entities`)
  const cluster = new SoakCluster(intervalMs, values['growing-cache'])
  const histories = new ContextHistories(cluster)
  const subject = { name, cluster, histories, load: new MixedLoad(cluster, histories, subjects.length + 1) }
  subjects.push(subject)
  await cluster.form()
  await subject.load.prepare()
  return subject
}

async function runInterval(index: number, { cluster, load }: Subject): Promise<Interval> {
  cluster.resetPeaks()
  await Promise.all([cluster.disrupt(index, DOWN_FRACTION * intervalMs), delay(intervalMs / 2)])
  const recovery = load.takeMeasurements()
  print(`${index + 1} recovery`, recovery, takeNoise())
  await delay((0.5 - SAMPLING_FRACTION) * intervalMs)
  const { usage, counters } = await cluster.measure(SAMPLING_FRACTION * intervalMs)
  const steady = load.takeMeasurements()
  const cacheGrowth = NODES.map(node => [`${node} cache growth MiB`, usage[node]!.cacheGrowthBytes / 2 ** 20])
  print(`${index + 1} steady`, steady, {
    ...takeNoise(),
    ...Object.fromEntries(usageStats(usage)),
    ...(values['growing-cache'] && Object.fromEntries(cacheGrowth)),
    ...counters
  })
  return { recovery, steady, usage, counters }
}

/** Sends operations to both clusters in turn, so that whatever slows down the machine affects them alike. */
async function compareLatency(fresh: Subject, aged: Subject): Promise<void> {
  const durationMs = COMPARISON_INTERVALS * intervalMs
  const measure = async (title: string) => {
    console.log(`${title} both clusters for ${durationMs / 1000} seconds`)
    await delay(durationMs)
    const stats = [fresh.load.takeMeasurements(), aged.load.takeMeasurements()] as const
    const noise = takeNoise()
    print(fresh.name, stats[0], noise)
    print(aged.name, stats[1], noise)
    return stats
  }
  const stop = runAtRate(rate, [fresh.load, aged.load])
  await measure('Warming up')
  failures.push(...evaluateLatency(...(await measure('Measuring'))))
  stop()
}

async function checkHistory({ name, histories, load }: Subject): Promise<void> {
  console.log(`Checking the ${name} cluster`)
  await load.finish()
  for (const [reason, error] of load.errors) console.log(`${error.count} failed: ${reason} ${error.message}`)
  const events = await histories.check(NODES, READ_DEADLINE_MS)
  console.log(`All nodes have the same ${events} events, which are consistent with every response`)
}

/** Returns what has delayed the operations since the previous call, other than the nodes. */
function takeNoise(): Record<string, number> {
  const lagMs = clientLag.percentile(99) / 1e6 - LAG_RESOLUTION_MS
  clientLag.reset()
  const before = cpuTicks
  cpuTicks = readCpuTicks()
  return {
    'client lag': lagMs,
    'steal %': (100 * (cpuTicks.steal - before.steal)) / (cpuTicks.total - before.total)
  }
}

/** Returns the machine's CPU time, and the part that the hypervisor has given to others, which is the eighth column. See proc_stat(5). */
function readCpuTicks(): { total: number; steal: number } {
  const columns = readFileSync('/proc/stat', 'utf8').split(/\s+/).slice(1, 9).map(Number)
  return { total: columns.reduce((sum, ticks) => sum + ticks), steal: columns.at(-1)! }
}

function print(period: string, load: LoadStats, others: Readonly<Record<string, number>>): void {
  const { succeeded, failed, latencyMs } = load
  const columns = [
    ...KINDS.map(kind => `${kind} ${Object.values(latencyMs[kind]).map(format).join('/')}`),
    ...Object.entries({ succeeded, failed, ...others }).map(([name, value]) => `${name} ${format(value)}`)
  ]
  console.log(`${period.padEnd(11)}  ${columns.join(', ')}`)
}
