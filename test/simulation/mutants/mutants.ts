import { forgettingTagChanges, skippingFirstEvent } from './dcb-mutants.js'
import { neverSyncing, neverSyncingNow, retryingFsync, truncatingAtCorruption } from './disk-mutants.js'
import { EagerLog, ForgetfulLog, LaggingLog, SameIdentityLog, ShortLog, VotelessLog } from './log-mutants.js'
import type { Mutant } from './mutant.js'
import {
  acknowledgingEarly,
  applyingTwice,
  positionBehind,
  skippingEntries,
  unsyncedStore,
  upgradingEarly
} from './state-mutants.js'

/** Injected bugs in the driver, the journal and checkpointing that the simulator must catch. */
export const MUTANTS: readonly Mutant[] = [
  {
    name: 'acknowledge-before-sync',
    description: 'the log acknowledges a batch before it is durable',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new EagerLog(log) })
  },
  {
    name: 'never-sync',
    description: 'the journal does not fsync its files',
    storage: 'journal',
    profile: 'crash-storm',
    hooks: () => ({ fileSystem: neverSyncing })
  },
  {
    name: 'forget-hard-state',
    description: 'a batch without entries is not written, so votes and terms are lost',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new ForgetfulLog(log) })
  },
  {
    name: 'forget-vote',
    description: 'a restarted node has forgotten its votes',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new VotelessLog(log) })
  },
  {
    name: 'lagging-hard-state',
    description: 'entries are written with the hard state of the previous batch',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new LaggingLog(log) })
  },
  {
    name: 'reuse-index',
    description: 'a restarted node reuses the index of its last entry',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new ShortLog(log) })
  },
  {
    name: 'apply-twice',
    description: 'an entry is applied twice',
    storage: 'memory',
    profile: 'mixed',
    hooks: () => ({ machine: applyingTwice })
  },
  {
    name: 'leave-out',
    description: 'an entry is not applied',
    storage: 'memory',
    profile: 'mixed',
    hooks: () => ({ machine: skippingEntries })
  },
  {
    name: 'drop-log-early',
    description: 'the log is compacted before the checkpoint that covers it is durable',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ states: acknowledgingEarly })
  },
  {
    name: 'apply-over-newer-state',
    description: 'a checkpoint records a position that is older than its state',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ states: positionBehind })
  },
  {
    name: 'unsynced-checkpoint',
    description: 'the event store checkpoint is not fsynced before the journal is compacted',
    storage: 'store',
    profile: 'crash-storm',
    hooks: () => ({ keyValueStore: unsyncedStore })
  },
  {
    name: 'unsynced-segments',
    description: 'neither the journal nor the event segments are fsynced',
    storage: 'store',
    profile: 'crash-storm',
    hooks: () => ({ fileSystem: neverSyncing })
  },
  {
    name: 'apply-twice-in-store',
    description: 'a transaction is applied to the event store twice',
    storage: 'store',
    profile: 'mixed',
    hooks: () => ({ machine: applyingTwice })
  },
  {
    name: 'after-the-marker',
    description: 'a condition check skips the first event that it should cover',
    storage: 'dcb',
    profile: 'mixed',
    hooks: () => ({ machine: skippingFirstEvent })
  },
  {
    name: 'forgotten-tag-change',
    description: 'a tag change between checking a condition and applying its entry is ignored',
    storage: 'dcb',
    profile: 'mixed',
    hooks: () => ({ machine: forgettingTagChanges })
  },
  {
    name: 'sync-again',
    description: 'a failed fsync is retried, and the second result is trusted',
    storage: 'journal',
    profile: 'crash-storm',
    requiredFault: 'diskErrors',
    hooks: () => ({ fileSystem: retryingFsync })
  },
  {
    name: 'ignore-damage',
    description: 'the first corruption in a journal file is treated as a torn write at its end',
    storage: 'journal',
    profile: 'mixed',
    requiredFault: 'damage',
    hooks: () => ({ fileSystem: truncatingAtCorruption })
  },
  {
    name: 'nameless-disk',
    description: 'a wiped disk is indistinguishable from the one it replaces',
    storage: 'memory',
    profile: 'mixed',
    requiredFault: 'wipe',
    hooks: () => ({ log: log => new SameIdentityLog(log) })
  },
  {
    name: 'new-rules-at-once',
    description: 'a node uses a new feature version before its group has agreed on it',
    storage: 'memory',
    profile: 'mixed',
    requiredFault: 'versions',
    hooks: () => ({ machine: upgradingEarly })
  },
  {
    name: 'quick-sync-only-said',
    description: 'blocking fsyncs on the event loop are skipped',
    storage: 'journal',
    profile: 'crash-storm',
    requiredFault: 'quickSync',
    hooks: () => ({ fileSystem: neverSyncingNow })
  }
]
