import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import { compareSides, WORKLOADS, type Workload } from '../workloads.js'

/** The nodes that clients connect to. Node 0 is the leader. */
const LAYOUTS = { 'the leader': [0], 'one MESSAGING_ONLY node': [1], 'two MESSAGING_ONLY nodes': [1, 2] }

/** Measures how much of the work for 256 TLS connections MESSAGING_ONLY nodes take off a leader. */
export function messagingNodes(run: Run): Promise<void> {
  return withMyelin({ messagingNodes: 2, tls: true, contexts: ['default'] }, async system => {
    const compare = (title: string, workload: (nodes: number[]) => Workload) => {
      const sides = Object.entries(LAYOUTS).map(([name, nodes]) => ({
        name,
        system,
        workload: { ...workload(nodes), nodes }
      }))
      return compareSides(run, title, sides, { seconds: 1, warmUpSeconds: 3 })
    }
    const command = WORKLOADS['command-256c-tls']
    await compare('conditional append', () => WORKLOADS['append-256c-tls'])
    await compare('command, handler on the leader', () => command)
    await compare('command, handlers on the same nodes', handlerNodes => ({ ...command, handlerNodes }))
  })
}
