import type { CommittedEntry, StateMachine } from '../../../src/consensus/ports.js'
import type { KeyValueStore } from '../../../src/storage/index.js'
import type { StateStore, StoredState } from '../node/state-device.js'

/** Applies some entries twice. */
export function applyingTwice(machine: StateMachine): StateMachine {
  const apply = (entry: CommittedEntry) => {
    if (entry.index % 7 === 0) machine.apply(entry)
    return machine.apply(entry)
  }
  return forwarding(machine, { apply })
}

/** Uses the newest feature version that this node supports, instead of the one that the group has agreed on. */
export function upgradingEarly(machine: StateMachine): StateMachine {
  const useFeatureVersion = () => machine.useFeatureVersion?.(machine.featureVersionMax ?? 1)
  return { ...forwarding(machine, { apply: entry => machine.apply(entry) }), useFeatureVersion }
}

/** Skips some entries. */
export function skippingEntries(machine: StateMachine): StateMachine {
  const apply = (entry: CommittedEntry) => (entry.index % 11 === 0 ? undefined : machine.apply(entry))
  return forwarding(machine, { apply })
}

/** Acknowledges a checkpoint before it is durable, so the log is compacted too early. */
export function acknowledgingEarly(states: StateStore): StateStore {
  return {
    get: group => states.get(group),
    write: (group, stored) => {
      void states.write(group, stored)
      return Promise.resolve()
    }
  }
}

/** Stores a state with an outdated position. After a restart, entries that the state already includes are applied again. */
export function positionBehind(states: StateStore): StateStore {
  const newest = new Map<number, StoredState>()
  return {
    get: group => states.get(group),
    write: (group, stored) => {
      const before = newest.get(group) ?? states.get(group)
      newest.set(group, stored)
      return states.write(
        group,
        before === undefined ? stored : { ...stored, position: between(before, stored) }
      )
    }
  }
}

/** Returns a position that is newer than the stored one, so that the write is accepted, but older than the state. */
function between({ position }: StoredState, stored: StoredState): StoredState['position'] {
  return { ...stored.position, index: Math.min(stored.position.index, position.index + 1) }
}

/** Writes checkpoints without an fsync, even though the log is compacted afterwards. */
export function unsyncedStore(store: KeyValueStore): KeyValueStore {
  return {
    info: store.info,
    open: () => store.open(),
    close: () => store.close(),
    get: key => store.get(key),
    getMany: keys => store.getMany(keys),
    iterate: range => store.iterate(range),
    approximateSize: range => store.approximateSize(range),
    compact: range => store.compact(range),
    batch: () => {
      const batch = store.batch()
      return Object.assign(Object.create(batch) as typeof batch, {
        write: () => batch.write({ sync: false })
      })
    }
  }
}

function forwarding(machine: StateMachine, { apply }: Pick<StateMachine, 'apply'>): StateMachine {
  const { transfer, featureVersionMax = 1 } = machine
  return {
    featureVersionMax,
    useFeatureVersion: version => machine.useFeatureVersion?.(version),
    prepare: data => machine.prepare(data),
    apply,
    endBatch: () => machine.endBatch(),
    ...(transfer === undefined ? {} : { transfer })
  }
}
