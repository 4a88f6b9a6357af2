import { parseArgs } from 'node:util'
import { ContextHistories } from '../processes/context-histories.js'
import { NODES } from '../processes/many-contexts.js'
import { BASELINE_INDEX, evaluate, format, type Interval, statsOf } from './evaluation.js'
import { MixedLoad } from './mixed-load.js'
import { SoakCluster } from './soak-cluster.js'

const READ_DEADLINE_MS = 600_000
const LOG_TAIL_CHARACTERS = 4000

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    /** The time between two kills. */
    'interval-seconds': { type: 'string', default: '300' },
    /** Operations per second, over all contexts. */
    rate: { type: 'string', default: '200' }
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

const cluster = new SoakCluster(intervalMs)
try {
  const failures = await soak()
  for (const failure of failures) console.log(`FAILED: ${failure}`)
  if (failures.length === 0)
    console.log(`PASSED: interval ${count} is within 20 % of interval ${BASELINE_INDEX + 1}`)
  process.exitCode = failures.length === 0 ? 0 : 1
} catch (error) {
  for (const node of NODES)
    console.error(`--- ${node}\n${cluster.nodes.server(node)?.output.slice(-LOG_TAIL_CHARACTERS)}`)
  console.error('FAILED:', error)
  process.exitCode = 1
} finally {
  await cluster.nodes.remove()
  // Open connections to killed processes must not keep this process alive.
  process.exit()
}

/** Runs the soak test, and returns the reasons why it has failed. Throws if the history or the files are wrong. */
async function soak(): Promise<string[]> {
  const histories = new ContextHistories(cluster)
  const load = new MixedLoad(cluster, histories)
  await cluster.form()
  await load.start(rate)
  const intervals: Interval[] = []
  for (let index = 0; index < count; index++) {
    const usage = await cluster.runInterval(index)
    intervals.push({ ...load.takeMeasurements(), usage })
    printRow(intervals)
  }
  await load.finish()
  console.log(`Failed operations: ${JSON.stringify(Object.fromEntries(load.errors))}`)
  const events = await histories.check(NODES, READ_DEADLINE_MS)
  console.log(`All nodes have the same ${events} events, which are consistent with every response`)
  await cluster.checkFiles()
  console.log(`All files and the last of ${cluster.backups} backups are intact`)
  return evaluate(intervals)
}

/** Prints the last interval, below the headings if it is the first. */
function printRow(intervals: readonly Interval[]): void {
  const last = intervals.at(-1)!
  const cells = [
    ['interval', intervals.length] as const,
    ['succeeded', last.succeeded] as const,
    ['failed', last.failed] as const,
    ...statsOf(last)
  ]
  if (intervals.length === 1) console.log(cells.map(([heading]) => heading).join('  '))
  console.log(cells.map(([heading, figure]) => format(figure).padStart(heading.length)).join('  '))
}
