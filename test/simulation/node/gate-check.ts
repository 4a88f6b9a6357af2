import { demand } from '../world/violation.js'
import type { SimulatedProcess } from './simulated-process.js'

/** Checks that a leader waits for exactly the active backups among the current members. */
export function checkGate(process: SimulatedProcess, group: number): void {
  const { raft } = process.raftOf(group)!
  // In a joint configuration the previous gate still applies, minus the removed members.
  if (raft.tracker.config.isJoint) return
  const { membership } = process.host!.consensus.applied(group)
  if (membership === undefined) return
  const backups = membership.members.filter(
    ({ id, role }) => role === 'ACTIVE_BACKUP' && raft.tracker.config.learners.has(id)
  )
  const expected = backups.map(({ id }) => id).sort((a, b) => a - b)
  const gate = [...raft.gate.members].sort((a, b) => a - b)
  demand(String(gate) === String(expected), 'commit gate', () => {
    return `leader ${process.id} of group ${group} waits for ${gate}, but the active backups are ${expected}`
  })
}
