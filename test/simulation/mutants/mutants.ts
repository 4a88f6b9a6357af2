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

/** Deliberate bugs in driver, journal and checkpoint that the simulator must find. */
export const MUTANTS: readonly Mutant[] = [
  {
    name: 'acknowledge-before-sync',
    words: 'the log confirms a batch as soon as it was submitted, before it is on disk',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ log: log => new EagerLog(log) })
  },
  {
    name: 'never-sync',
    words: 'the journal does not sync its files',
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
    words: 'the log is removed before the checkpoint that contains it is on disk',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ states: confirmingEarly })
  },
  {
    name: 'apply-over-newer-state',
    words: 'a checkpoint has an older position than its state',
    storage: 'memory',
    profile: 'crash-storm',
    hooks: () => ({ states: positionBehind })
  },
  {
    name: 'unsynced-checkpoint',
    words: 'the checkpoint of the event store is not synced when the journal below it is removed',
    storage: 'store',
    profile: 'crash-storm',
    hooks: () => ({ keyValueStore: unsyncedStore })
  },
  {
    name: 'unsynced-segments',
    words: 'the journal and the event segments of the event store are not synced',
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
    words: 'a condition is checked from the event after the first one that counts',
    storage: 'dcb',
    profile: 'mixed',
    hooks: () => ({ machine: skippingFirstEvent })
  },
  {
    name: 'forgotten-tag-change',
    words: 'a change of tags between the check of a condition and its entry is ignored',
    storage: 'dcb',
    profile: 'mixed',
    hooks: () => ({ machine: forgettingTagChanges })
  },
  {
    name: 'sync-again',
    words: 'a failed sync is repeated, and its second result is trusted',
    storage: 'journal',
    profile: 'crash-storm',
    onlyBy: 'diskErrors',
    hooks: () => ({ fileSystem: syncingAgain })
  },
  {
    name: 'ignore-damage',
    words: 'the first damage in a journal file is treated as its end, as after a torn write',
    storage: 'journal',
    profile: 'mixed',
    onlyBy: 'damage',
    hooks: () => ({ fileSystem: endingAtDamage })
  },
  {
    name: 'nameless-disk',
    words: 'an empty disk cannot be distinguished from the former one',
    storage: 'memory',
    profile: 'mixed',
    onlyBy: 'wipe',
    hooks: () => ({ log: log => new NamelessLog(log) })
  },
  {
    name: 'new-rules-at-once',
    words: 'a node uses new rules of apply as soon as it knows them',
    storage: 'memory',
    profile: 'mixed',
    onlyBy: 'versions',
    hooks: () => ({ machine: newRulesAtOnce })
  },
  {
    name: 'quick-sync-only-said',
    words: 'syncs in the event loop are ignored',
    storage: 'journal',
    profile: 'crash-storm',
    onlyBy: 'quickSync',
    hooks: () => ({ fileSystem: neverSyncingNow })
  }
]
