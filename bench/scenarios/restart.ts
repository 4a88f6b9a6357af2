import type { ManyContexts } from '../../test/cluster/processes/many-contexts.js'
import { cpuMicros } from '../raft/process-cpu.js'

/** Stops a node gracefully, measures its startup, and waits until it is ready. */
export async function timeRestart(cluster: ManyContexts, node: string) {
  await cluster.nodes.server(node).stop('SIGTERM', cluster.deadlineMs)
  const beganMs = performance.now()
  const { pid } = await cluster.start(node)
  const times = { startMs: performance.now() - beganMs, cpuMs: cpuMicros([pid]) / 1000 }
  await cluster.ready(node)
  return times
}
