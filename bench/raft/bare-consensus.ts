import { randomBytes } from 'node:crypto'
import { BareNodes } from '../../test/cluster/processes/bare-nodes.js'
import { ProbeCall } from '../../test/cluster/processes/probe-protocol.js'
import { closedLoop, type LoopResult } from './closed-loop.js'
import { idleCpu } from './process-cpu.js'

/** Measures proposals to a state machine that only counts. They are spread over all groups, and each is sent to its group's leader. */
export async function bareProposals(
  cluster: BareNodes,
  load: {
    readonly inFlight: number
    readonly payloadBytes: number
    readonly seconds: number
    readonly warmUpSeconds: number
  }
): Promise<LoopResult> {
  const leaders = [...(await cluster.leaders())]
  const bodies = leaders.map(([group]) => {
    const body = Buffer.concat([Buffer.alloc(4), randomBytes(load.payloadBytes)])
    body.writeUInt32BE(group, 0)
    return body
  })
  let next = 0
  return closedLoop(
    done => {
      const at = next++ % leaders.length
      leaders[at]![1].probe.call(ProbeCall.propose, bodies[at]!, done)
    },
    { ...load, pids: cluster.pids }
  )
}

export interface IdleResult {
  readonly groups: number
  /** CPU time of all three processes, in milliseconds per second. */
  readonly cpuMsPerSecond: number
  /** CPU usage per node, where 100% is one core. */
  readonly percentPerNode: number
}

/** Measures the CPU cost of idle groups, which comes from ticks and heartbeats. */
export async function idleGroups(groups: number, seconds: number): Promise<IdleResult> {
  const cluster = await BareNodes.start(groups)
  try {
    await cluster.leaders()
    // Waits for the work that follows an election to finish.
    await new Promise(resolve => setTimeout(resolve, 5000))
    const cpuMsPerSecond = await idleCpu(cluster.pids, seconds)
    return { groups, cpuMsPerSecond, percentPerNode: cpuMsPerSecond / 10 / cluster.nodes.length }
  } finally {
    await cluster.remove()
  }
}
