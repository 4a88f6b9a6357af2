import type { RaftDefaults } from '../../../src/consensus/core/options.js'
import { UNLIMITED } from '../../../src/consensus/core/types.js'
import { FAULTS, type Fault, type FaultSet } from './faults.js'
import { PROFILE_SETTINGS, PROFILES, type Profile, type Rates } from './profiles.js'
import { between, pick, randomFor } from './randoms.js'

/** The randomized settings of a run, all drawn before it starts. */
export interface SimulationConfig {
  readonly seed: number
  readonly profile: Profile
  readonly rates: Rates
  readonly steps: number
  readonly faults: FaultSet
  readonly voters: number
  readonly backups: number
  readonly learners: number
  readonly minActiveBackups: number
  readonly clients: number
  /** Number of entries between two checkpoints. */
  readonly checkpointEvery: number
  /** Number of entries below the checkpoint that are retained in the log for slow peers. */
  readonly retainedEntries: number
  /** Whether to skip writing a hard state in which only the commit index has changed. */
  readonly skipsCommitWrites: boolean
  readonly dropShare: number
  readonly duplicateShare: number
  /** Maximum network delay in ticks. `diskDelayMax` is in ticks too. */
  readonly delayMax: number
  readonly diskDelayMax: number
  readonly raft: Partial<RaftDefaults>
}

export interface ConfigRequest {
  readonly seed: number
  readonly steps: number
  /** By default the seed chooses the profile. */
  readonly profile?: Profile
  /** Names of the fault classes to disable. */
  readonly without?: readonly string[]
}

/** Draws the settings of a run. Each run has its own cluster, limits and faults (swarm testing), because a fault can mask a bug. */
export function drawConfig({
  seed,
  steps,
  profile = PROFILES[seed % PROFILES.length]!,
  without = []
}: ConfigRequest): SimulationConfig {
  const random = randomFor(seed, 'config')
  const { rates, always, never } = PROFILE_SETTINGS[profile]
  const faults = drawFaults(seed, { always, never, without })
  const backups = random.below(3)
  return {
    seed,
    profile,
    rates,
    steps,
    faults,
    voters: pick(random, [1, 2, 3, 3, 3, 4, 5]),
    backups,
    learners: random.below(3),
    minActiveBackups: random.below(backups + 1),
    clients: between(random, 1, 6),
    checkpointEvery: faults.staleState ? between(random, 20, 80) : between(random, 1, 15),
    retainedEntries: pick(random, [0, 0, 3, 20]),
    skipsCommitWrites: random.chance(0.5),
    dropShare: faults.drop ? random.next() * 0.3 : 0,
    duplicateShare: faults.duplicate ? random.next() * 0.4 : 0,
    delayMax: faults.delay ? between(random, 2, 20) : 1,
    diskDelayMax: faults.slowDisk ? between(random, 1, 8) : 0.5,
    raft: drawRaft(seed, faults)
  }
}

function drawFaults(
  seed: number,
  {
    always,
    never,
    without
  }: { always: readonly Fault[]; never: readonly Fault[]; without: readonly string[] }
): FaultSet {
  const random = randomFor(seed, 'faults')
  const drawn: Partial<Record<Fault, boolean>> = {}
  for (const fault of FAULTS) {
    const isDrawn = random.chance(0.5)
    drawn[fault] = !without.includes(fault) && !never.includes(fault) && (isDrawn || always.includes(fault))
  }
  return drawn as FaultSet
}

function drawRaft(seed: number, faults: FaultSet): Partial<RaftDefaults> {
  const random = randomFor(seed, 'raft')
  const electionTicks = between(random, 5, 10)
  return {
    electionTicks,
    electionTicksMax: electionTicks + between(random, electionTicks - 1, electionTicks * 2),
    heartbeatTicks: between(random, 1, 3),
    checkQuorumTicks: electionTicks + random.below(electionTicks),
    messageBytesMax: pick(random, [1, 120, UNLIMITED]),
    messageEntriesMax: pick(random, [1, 3, UNLIMITED]),
    inflightMessagesMax: pick(random, [1, 2, 4, 256]),
    inflightBytesMax: pick(random, [100, 1000, UNLIMITED]),
    uncommittedBytesMax: faults.overload ? pick(random, [64, 300]) : UNLIMITED,
    applyBytesMax: pick(random, [1, 150, UNLIMITED]),
    waitingReadsMax: pick(random, [1, 3, 1000]),
    asyncStorageWrites: random.chance(0.75),
    // Derived from the seed rather than drawn, so that the runs of the regression seeds do not change.
    deferCommitNotices: seed % 3 === 0
  }
}
