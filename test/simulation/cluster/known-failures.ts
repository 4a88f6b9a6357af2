import type { Rule } from '../world/violation.js'
import type { Target } from './search.js'
import type { Trigger } from './triggers.js'

/** A bug of the product that the simulator finds, and that is not fixed yet. */
export interface KnownFailure {
  readonly rule: Rule
  /** Off in default runs for as long as it is listed here. */
  readonly trigger: Trigger
  /** Other triggers that it needs, or that make it frequent. */
  readonly with: readonly Trigger[]
  /**
   * A seed that shows it. Any change of the product shifts traces, so the test searches on from there. Absent: no seed shows it at present,
   * although its cause was not removed, and the test does not search.
   */
  readonly seed?: number
  readonly description: string
}

export function targetOf(known: KnownFailure): Target {
  return { seed: 1, ...known, with: [known.trigger, ...known.with] }
}

/** Whoever fixes one removes it here, which switches its trigger on for all runs, and adds a mutant that undoes the fix. */
export const KNOWN_FAILURES: readonly KnownFailure[] = [
  {
    rule: 'liveness',
    trigger: 'corruptSurvivor',
    with: ['bitFlips', 'quorumLoss'],
    seed: 2,
    description:
      'A survivor with corrupt events continues alone, and the status does not lead to the intact files of the other nodes'
  },
  {
    rule: 'liveness',
    trigger: 'corruptPreserved',
    with: ['bitFlips', 'preserve'],
    seed: 6,
    description: 'A member refuses its corrupt preserved store, instead of repairing it from the others'
  },
  {
    rule: 'liveness',
    trigger: 'lostBackup',
    with: [],
    description:
      'Quorum-loss recovery waits for ever for a proposal of a sole PRIMARY whose ACTIVE_BACKUP is gone'
  },
  {
    rule: 'liveness',
    trigger: 'awaitElection',
    with: ['members', 'clog', 'partition', 'pause'],
    description:
      'The last PRIMARY crashes before it has stored that the removal of the other one is committed, and then waits for that vote for ever'
  },
  {
    rule: 'erasure',
    trigger: 'inspectReturned',
    with: ['wipeFirst'],
    seed: 40,
    description:
      'A node that was unregistered while a context was deleted joins again with its snapshots still in the state store'
  },
  {
    rule: 'liveness',
    trigger: 'earlyMemberChange',
    with: ['failingRenames', 'slowDisk'],
    seed: 1,
    description:
      'A context whose founder is removed before it has opened its preserved store never gets a leader'
  }
]
