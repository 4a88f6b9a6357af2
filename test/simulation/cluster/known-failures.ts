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
  /** A seed that showed it when it was listed. Any change of the product shifts traces, so the test searches. */
  readonly seed: number
  readonly description: string
}

export function targetOf(known: KnownFailure): Target {
  return { ...known, with: [known.trigger, ...known.with] }
}

/** Whoever fixes one removes it here, which switches its trigger on for all runs, and adds a mutant that undoes the fix. */
export const KNOWN_FAILURES: readonly KnownFailure[] = [
  {
    rule: 'liveness',
    trigger: 'lostBackup',
    with: [],
    seed: 5,
    description:
      'Quorum-loss recovery waits for ever for a proposal of a sole PRIMARY whose ACTIVE_BACKUP is gone'
  },
  {
    rule: 'liveness',
    trigger: 'awaitElection',
    with: ['members', 'clog', 'partition', 'pause'],
    seed: 11,
    description:
      'The last PRIMARY crashes before it has stored that the removal of the other one is committed, and then waits for that vote for ever'
  },
  {
    rule: 'erasure',
    trigger: 'inspectReturned',
    with: ['wipeFirst'],
    seed: 10,
    description:
      'A node that was unregistered while a context was deleted joins again with its snapshots still in the state store'
  },
  {
    rule: 'liveness',
    trigger: 'earlyMemberChange',
    with: ['failingRenames', 'slowDisk'],
    seed: 3,
    description:
      'A context whose founder is removed before it has opened its preserved store never gets a leader'
  },
  {
    rule: 'last copy',
    trigger: 'diskRollback',
    with: [],
    seed: 2,
    description: 'A node from a cold copy forms a quorum, and the witness of the newer events overwrites them'
  },
  {
    rule: 'last copy',
    trigger: 'vmResume',
    with: [],
    seed: 2,
    description:
      'A node that is resumed from a snapshot forms a quorum, and the witness of the newer events overwrites them'
  },
  {
    rule: 'truthful status',
    trigger: 'bitFlips',
    with: [],
    seed: 2,
    description: 'Corruption is neither repaired nor reported'
  },
  {
    rule: 'erasure',
    trigger: 'staleFile',
    with: [],
    seed: 4,
    description: 'An old event file that is put back is served, with its erased content'
  },
  {
    rule: 'truthful status',
    trigger: 'segmentSizes',
    with: ['tiering', 'restart', 'kill'],
    seed: 10,
    description: 'Members whose segments have other boundaries cannot read offloaded events from each other'
  },
  {
    rule: 'last copy',
    trigger: 'clockSteps',
    with: ['deletion'],
    seed: 7,
    description: 'One wrong clock makes every node delete events before their retention time'
  },
  {
    rule: 'last copy',
    trigger: 'unitlessRetention',
    with: [],
    seed: 1,
    description: 'A retention time without a unit counts as milliseconds, and deletes everything'
  },
  {
    rule: 'timely deletion',
    trigger: 'awaitExpiry',
    with: ['deletion'],
    seed: 2,
    description: 'A quiet context keeps the expired events of its active segment'
  },
  {
    rule: 'complete answers',
    trigger: 'readDeleted',
    with: ['deletion'],
    seed: 4,
    description: 'A DCB context serves the rest of an entity whose first events are deleted'
  },
  {
    rule: 'sound advice',
    trigger: 'literalAdvice',
    with: ['quorumLoss', 'members'],
    seed: 13,
    description:
      'A survivor outside _admin advises continue-alone -c, which it rejects because _admin has no quorum either'
  }
]
