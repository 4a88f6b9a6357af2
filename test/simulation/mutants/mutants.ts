import { forgettingTagChanges, skippingFirstEvent } from './dcb-mutants.js'
import { endingAtDamage, neverSyncing, neverSyncingNow, syncingAgain } from './disk-mutants.js'
import { EagerLog, ForgetfulLog, LaggingLog, NamelessLog, ShortLog, VotelessLog } from './log-mutants.js'
import type { Mutant } from './mutant.js'
import {
  applyingTwice,
  confirmingEarly,
  leavingOut,
  newRulesAtOnce,
  positionBehind,
  unsyncedStore
} from './state-mutants.js'

/** Injected bugs in the driver, the journal and checkpointing that the simulator must catch. */
export const MUTANTS: readonly Mutant[] = [
  {
    name: 'acknowledge-before-sync',
    words: 'the log acknowledges a batch before it is durable',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new EagerLog(log) })
  },
  {
    name: 'never-sync',
    words: 'the journal does not fsync its files',
    storage: 'journal',
    profile: 'crash-storm',
    hooks: () => ({ fileSystem: neverSyncing })
  },
  {
    name: 'forget-hard-state',
    words: 'a batch without entries is not written, so votes and terms are lost',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new ForgetfulLog(log) })
  },
  {
    name: 'forget-vote',
    words: 'a restarted node has forgotten its votes',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new VotelessLog(log) })
  },
  {
    name: 'lagging-hard-state',
    words: 'entries are written with the hard state of the previous batch',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new LaggingLog(log) })
  },
  {
    name: 'reuse-index',
    words: 'a restarted node reuses the index of its last entry',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new ShortLog(log) })
  },
  {
    name: 'apply-twice',
    words: 'an entry is applied twice',
    storage: 'memory',
    profile: 'mixed',
    hooks: () => ({ machine: applyingTwice })
  },
  {
    name: 'leave-out',
    words: 'an entry is not applied',
    storage: 'memory',
    profile: 'mixed',
    hooks: () => ({ machine: leavingOut })
  },
  {
    name: 'drop-log-early',
    words: 'the log is compacted before the checkpoint that covers it is durable',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ states: confirmingEarly })
  },
  {
    name: 'apply-over-newer-state',
    words: 'a checkpoint records a position that is older than its state',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ states: positionBehind })
  },
  {
    name: 'unsynced-checkpoint',
    words: 'the event store checkpoint is not fsynced before the journal is compacted',
    storage: 'store',
    profile: 'crash-storm',
    hooks: () => ({ keyValueStore: unsyncedStore })
  },
  {
    name: 'unsynced-segments',
    words: 'neither the journal nor the event segments are fsynced',
    storage: 'store',
    profile: 'crash-storm',
    hooks: () => ({ fileSystem: neverSyncing })
  },
  {
    name: 'apply-twice-in-store',
    words: 'a transaction is applied to the event store twice',
    storage: 'store',
    profile: 'mixed',
    hooks: () => ({ machine: applyingTwice })
  },
  {
    name: 'after-the-marker',
    words: 'a condition check skips the first event that it should cover',
    storage: 'dcb',
    profile: 'mixed',
    hooks: () => ({ machine: skippingFirstEvent })
  },
  {
    name: 'forgotten-tag-change',
    words: 'a tag change between checking a condition and applying its entry is ignored',
    storage: 'dcb',
    profile: 'mixed',
    hooks: () => ({ machine: forgettingTagChanges })
  },
  {
    name: 'sync-again',
    words: 'a failed fsync is retried, and the second result is trusted',
    storage: 'journal',
    profile: 'crash-storm',
    onlyBy: 'diskErrors',
    hooks: () => ({ fileSystem: syncingAgain })
  },
  {
    name: 'ignore-damage',
    words: 'the first corruption in a journal file is treated as a torn write at its end',
    storage: 'journal',
    profile: 'mixed',
    onlyBy: 'damage',
    hooks: () => ({ fileSystem: endingAtDamage })
  },
  {
    name: 'nameless-disk',
    words: 'a wiped disk is indistinguishable from the one it replaces',
    storage: 'memory',
    profile: 'mixed',
    onlyBy: 'wipe',
    hooks: () => ({ log: log => new NamelessLog(log) })
  },
  {
    name: 'new-rules-at-once',
    words: 'a node uses a new feature version before its group has agreed on it',
    storage: 'memory',
    profile: 'mixed',
    onlyBy: 'versions',
    hooks: () => ({ machine: newRulesAtOnce })
  },
  {
    name: 'quick-sync-only-said',
    words: 'blocking fsyncs on the event loop are skipped',
    storage: 'journal',
    profile: 'crash-storm',
    onlyBy: 'quickSync',
    hooks: () => ({ fileSystem: neverSyncingNow })
  }
]
