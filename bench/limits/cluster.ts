import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { handOver } from '../../test/cluster/processes/hand-over.js'
import { openLoop, timed } from '../measuring/load.js'
import { quantile, ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import { addNode } from '../systems/myelin-operations.js'
import { compareSides, fill, openLoad, WORKLOADS, type Workload } from '../workloads.js'

const ALL = [0, 1, 2]
const CLASSIC = { classic: true }

/** Measures calls that enter a cluster at another node than the leader or the handler. */
export function forwarding(run: Run): Promise<void> {
  return withMyelin({ nodes: 3, contexts: ['default'] }, async system => {
    const compare = (workload: Workload) =>
      compareSides(run, workload.title, [
        { name: 'same node', system, workload },
        { name: 'another node', system, workload: { ...workload, nodes: [1] } },
        { name: 'all nodes', system, workload: { ...workload, nodes: ALL, handlerNodes: ALL } }
      ])
    for (const inFlight of [1, 64] as const) {
      const [leader, follower, spread] = await compare(WORKLOADS[`append-${inFlight}`])
      run.atMost('p50 ratio via a follower', ratioOf(follower!, leader!, 'p50Ms'), 1.5)
      run.atMost('CPU ratio via a follower', ratioOf(follower!, leader!, 'cpuMicros'), 1.3)
      run.atMost("ratio of the leader's main thread", ratioOf(follower!, leader!, 'mainMicros'), 0.8)
      run.atLeast('rate ratio via all nodes', ratioOf(spread!, leader!, 'perSecond'), 0.9)
      const [same, other, all] = await compare(WORKLOADS[`command-${inFlight}`])
      run.atMost('p50 ratio across two nodes', ratioOf(other!, same!, 'p50Ms'), 1.6)
      run.atMost('CPU ratio across two nodes', ratioOf(other!, same!, 'cpuMicros'), 1.6)
      run.atLeast('rate ratio on all nodes', ratioOf(all!, same!, 'perSecond'), 0.7)
    }
  })
}

/** Sends SIGTERM to a leader under load. */
export async function leaderShutdown(run: Run): Promise<void> {
  const { gapsMs, failed } = await handOver(run.schedule({ rounds: 10 }).rounds, 300)
  run.atMost('median ms without an acknowledgement', quantile(gapsMs, 0.5), 100)
  run.atMost('failed appends', failed, 0)
}

/** Measures a fourth node joining during 200 appends per second, and then a fifth joining without load. */
export function joining(run: Run): Promise<void> {
  return withMyelin({ nodes: 3, contexts: ['classic'] }, async myelin => {
    await fill(myelin, run.overrides.events ?? 2_000_000, CLASSIC)
    for (const name of ['node-4', 'node-5']) await myelin.cluster.start(name)
    const load = (await openLoad(myelin, WORKLOADS['classic-append-1']))!
    const once = { rounds: 1, seconds: 5, warmUpSeconds: 0 }
    const before = await openLoop(load, 5, delay(1000 * run.schedule(once).seconds))
    const during = await openLoop(load, 5, addNode(myelin, 'node-4', CLASSIC)).finally(() => load.close())
    run.record('classic append, 200 per second', [
      { name: 'before', samples: [before] },
      { name: 'during a join', samples: [during] }
    ])
    run.atMost('p99 ratio', during.p99Ms! / before.p99Ms!, 3)

    const target = mkdtempSync(join(tmpdir(), 'myelin-bench-'))
    const copy = await timed(async () => {
      execFileSync('cp', [
        '-r',
        '--reflink=never',
        join(myelin.server().directory, 'data', 'classic'),
        target
      ])
      execFileSync('find', [target, '-type', 'f', '-exec', 'sync', '{}', '+'])
    }).finally(() => rmSync(target, { recursive: true }))
    const joined = await timed(() => addNode(myelin, 'node-5', CLASSIC))
    run.record('transferring the events', [
      { name: 'cp and fsync', samples: [copy] },
      { name: 'join', samples: [joined] }
    ])
    run.atMost('time ratio', joined.elapsedMs / copy.elapsedMs, 4)
  })
}

/** Joins a node, and waits until it is a member and has all acknowledged events. */
