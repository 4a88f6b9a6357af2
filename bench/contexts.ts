import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { ContextHistories } from '../test/cluster/processes/context-histories.js'
import { ManyContexts, NODES } from '../test/cluster/processes/many-contexts.js'
import { BytesClient } from '../test/support/bytes-client.js'
import { cpuMicros } from './raft/process-cpu.js'
import { median, targetText } from './raft/stats.js'
import { Appender } from './scenarios/append.js'
import { timeRestart } from './scenarios/restart.js'

const IN_FLIGHT = 64
/** Time to wait for the last checkpoint and for the groups to quiesce. */
const QUIESCE_MS = 6000

const { values } = parseArgs({
  options: { contexts: { type: 'string', default: '1000' }, seconds: { type: 'string', default: '10' } }
})
const contexts = Number(values.contexts)
const durationMs = 1000 * Number(values.seconds)
const one = await measure(1)
const many = await measure(contexts)
checkLimit('startup time, relative to one context', many.startMs / one.startMs, 5)
checkLimit('idle CPU, % of a core on the busiest node', many.idlePercent, 10)
checkLimit('MB per context on the largest node', (many.megabytes - one.megabytes) / (contexts - 1), 0.3)
// Two runs with the same number of contexts differ by about 10%.
checkLimit('time per append, relative to one context', one.appendsPerSecond / many.appendsPerSecond, 1.1)

async function measure(count: number) {
  console.log(`${count} contexts on three nodes`)
  const cluster = new ManyContexts(count)
  const clients = new ContextHistories(cluster)
  try {
    await timed('forming', () => cluster.form())
    await timed('one append to each context', () => clients.appendToAll(NODES[0]))
    const startMs = await timed('rolling restart', () => restartAll(cluster))
    await delay(QUIESCE_MS)
    const results = { startMs, ...(await idle(cluster)), appendsPerSecond: await appends(cluster) }
    await cluster.nodes.kill(NODES[0])
    await timed('new leaders after a kill', () => cluster.ledWithout(NODES[0]))
    await timed('restart and one read of each context', () =>
      cluster.nodes.start(NODES[0]).then(() => clients.readAll(NODES[0]))
    )
    await timed('joining a fourth node', () => cluster.grow())
    return results
  } finally {
    await clients.close()
    await cluster.nodes.remove()
  }
}

/** Restarts every node, and resolves with the median startup time in milliseconds. */
async function restartAll(cluster: ManyContexts): Promise<number> {
  const starts = []
  for (const node of NODES) starts.push(await timeRestart(cluster, node))
  const startsMs = starts.map(start => start.startMs)
  const cpuMs = starts.map(start => start.cpuMs)
  show('startup, ms', startsMs)
  show('startup CPU time, ms', cpuMs)
  return median(startsMs)
}

async function idle(cluster: ManyContexts): Promise<{ idlePercent: number; megabytes: number }> {
  const pids = pidsOf(cluster)
  const before = pids.map(pid => cpuMicros([pid]))
  await delay(durationMs)
  const percents = pids.map((pid, i) => (cpuMicros([pid]) - before[i]!) / durationMs / 10)
  const megabytes = pids.map(
    pid => Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024
  )
  const listed = await cluster.nodes.contexts(NODES[0])
  show(
    'contexts led',
    NODES.map(node => listed.filter(({ leader }) => leader === node).length)
  )
  show('idle CPU, % of a core', percents)
  show('resident MB', megabytes)
  show(
    'open files',
    pids.map(pid => readdirSync(`/proc/${pid}/fd`).length)
  )
  return { idlePercent: Math.max(...percents), megabytes: Math.max(...megabytes) }
}

/** Measures appends per second to one context, sent to its leader. */
async function appends(cluster: ManyContexts): Promise<number> {
  const { context, leader } = (await cluster.nodes.contexts(NODES[0])).at(-1)!
  const client = new BytesClient(cluster.nodes.server(leader ?? NODES[0]).address, context)
  try {
    await appendFor(client, durationMs / 2)
    const before = cpuMicros(pidsOf(cluster))
    const count = await appendFor(client, durationMs)
    const perSecond = (1000 * count) / durationMs
    show('appends to one context per second', [perSecond])
    show('CPU time of all nodes per append, µs', [(cpuMicros(pidsOf(cluster)) - before) / count])
    return perSecond
  } finally {
    client.close()
  }
}

async function appendFor(client: BytesClient, ms: number): Promise<number> {
  const endMs = performance.now() + ms
  let count = 0
  const work = async () => {
    for (const appender = new Appender(client, 1); performance.now() < endMs; count++) await appender.append()
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, work))
  return count
}

function pidsOf({ nodes }: ManyContexts): number[] {
  return NODES.map(node => nodes.server(node).pid)
}

async function timed<T>(what: string, task: () => Promise<T>): Promise<T> {
  const beganMs = performance.now()
  const result = await task()
  show(`${what}, s`, [(performance.now() - beganMs) / 1000])
  return result
}

function show(what: string, results: readonly number[]): void {
  console.log(`  ${what}: ${results.map(value => Number(value.toFixed(value < 100 ? 1 : 0))).join(', ')}`)
}

function checkLimit(what: string, value: number, max: number): void {
  console.log(`${what}: ${value.toFixed(2)} ${targetText(value <= max, `at most ${max}`)}`)
  if (value > max) process.exitCode = 1
}
