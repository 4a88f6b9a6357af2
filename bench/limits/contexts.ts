import { setTimeout as delay } from 'node:timers/promises'
import { ContextHistories } from '../../test/cluster/processes/context-histories.js'
import { ManyContexts, NODES } from '../../test/cluster/processes/many-contexts.js'
import { LAST_RELEASE, releaseServer } from '../../test/upgrade/last-release.js'
import { closedLoop, timed } from '../measuring/load.js'
import { numberText } from '../measuring/report.js'
import { quantile, ratioOf, type Sample } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { CpuMeter, cpuMsSinceStart, residentMegabytes } from '../measuring/usage.js'
import { connectToMyelin } from '../systems/myelin-client.js'
import { withSystems } from '../systems/system.js'
import { openLoad, WORKLOADS } from '../workloads.js'

const CONTEXTS = 1000
/** Time to wait for the last checkpoint and for the groups to quiesce. */
const QUIESCE_MS = 6000

/** Compares three nodes that have 1,000 contexts with three that have one. They run one after the other, because idle cost is measured. */
export async function contexts(run: Run): Promise<void> {
  const { seconds } = run.schedule({ seconds: 10 })
  const one = await measureCluster(1, seconds)
  const many = await measureCluster(CONTEXTS, seconds)
  run.record('appends, startup, and the busiest and largest idle node', [
    { name: 'one context', samples: [one] },
    { name: `${CONTEXTS} contexts`, samples: [many] }
  ])
  run.atMost('startup time ratio', many.elapsedMs! / one.elapsedMs!, 5)
  run.atMost('% of a core when idle', many.cpuPercent!, 10)
  run.atMost('MB per context', (many.megabytes! - one.megabytes!) / (CONTEXTS - 1), 0.3)
  // Two runs with the same number of contexts differ by about 10%.
  run.atMost('time per append, relative to one context', one.perSecond! / many.perSecond!, 1.1)
}

/** Compares the startup of a node with 1,000 contexts with that of the last release. */
export function contextsStartup(run: Run): Promise<void> {
  const nodes = [NODES[0]]
  const starts = [{ checkout: releaseServer(LAST_RELEASE), nodes }, { nodes }].map(
    options => () => form(new ManyContexts(CONTEXTS, options))
  )
  return withSystems(starts, async clusters => {
    const subjects = clusters.map(({ cluster }, i) => ({
      name: i === 0 ? LAST_RELEASE : 'Myelin',
      measure: () => restart(cluster, NODES[0])
    }))
    const [release, now] = await run.compare(`start with ${CONTEXTS} contexts`, subjects, {
      rounds: 15,
      warmUpSeconds: 0
    })
    run.atMost('time ratio', ratioOf(now!, release!, 'elapsedMs'), 1.2)
  })
}

function measureCluster(count: number, seconds: number): Promise<Sample> {
  return withSystems([() => form(new ManyContexts(count))], async ([formed]) => {
    const { cluster } = formed!
    const startsMs: number[] = []
    for (const node of NODES) startsMs.push((await restart(cluster, node)).elapsedMs)
    await delay(QUIESCE_MS)
    const pids = NODES.map(node => cluster.nodes.server(node).pid)
    const meters = pids.map(pid => new CpuMeter([pid]))
    await delay(1000 * seconds)
    const cpuPercent = Math.max(...meters.map(meter => meter.read().all)) / seconds / 10_000
    const megabytes = Math.max(...pids.map(pid => residentMegabytes([pid])))

    const { context, leader } = (await cluster.nodes.contexts(NODES[0])).at(-1)!
    const connect = () =>
      connectToMyelin(cluster.nodes.server(leader ?? NODES[0]).grpcPort, { classic: true, context })
    const load = (await openLoad({ pids, connect }, WORKLOADS['classic-append-64']))!
    await closedLoop(load, seconds / 2)
    const { perSecond, cpuMicros } = await closedLoop(load, seconds).finally(() => load.close())

    const show = async (what: string, work: () => Promise<unknown>) =>
      console.log(`${count} contexts, ${what}: ${numberText((await timed(work)).elapsedMs)} ms`)
    await cluster.nodes.kill(NODES[0])
    await show('new leaders after a kill', () => cluster.ledWithout(NODES[0]))
    await show('restart until ready', () => cluster.start(NODES[0]).then(() => cluster.ready(NODES[0])))
    await show('joining a fourth node', () => cluster.grow())
    return {
      perSecond: perSecond!,
      cpuMicros: cpuMicros!,
      elapsedMs: quantile(startsMs, 0.5),
      cpuPercent,
      megabytes
    }
  })
}

/** Forms a cluster, and appends to each of its contexts. */
async function form(cluster: ManyContexts) {
  await cluster.form()
  const clients = new ContextHistories(cluster)
  await clients.appendToAll(NODES[0]).finally(() => clients.close())
  return { cluster, stop: () => cluster.nodes.remove() }
}

/** Stops a node gracefully, measures its startup, and waits until it is ready. */
async function restart(cluster: ManyContexts, node: string) {
  await cluster.nodes.server(node).stop('SIGTERM', cluster.deadlineMs)
  const { elapsedMs } = await timed(() => cluster.start(node))
  const cpuMs = cpuMsSinceStart(cluster.nodes.server(node).pid)
  await cluster.ready(node)
  return { elapsedMs, cpuMs }
}
