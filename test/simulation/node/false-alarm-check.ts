import { demand } from '../world/violation.js'
import type { SimulatedProcess } from './simulated-process.js'

/**
 * Checks that fork and divergence detection raise no false alarms. No disk is rolled back at this level, so no history forks and all states
 * are equal. Only a process whose disk was corrupted or wiped may report that it has lost acknowledged entries.
 */
export function checkNoFalseAlarm(process: SimulatedProcess, group: number): void {
  const { fork, stateDiffersAt } = process.host!.consensus.status(group)!
  demand(
    fork === undefined || (fork.kind === 'rolledBack' && process.isSuspect),
    'no fork without a rollback',
    () => `group ${group} on ${process.name} reports ${JSON.stringify(fork)}`
  )
  demand(
    stateDiffersAt === undefined,
    'equal state digests',
    () => `group ${group} on ${process.name} differs from its leader at index ${stateDiffersAt}`
  )
}
