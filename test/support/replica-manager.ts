import { DEFAULT_RECEIPT_LIMITS, type ReplicaManager } from '../../src/eventstore/index.js'
import { NO_REPAIR_SOURCES } from '../../src/eventstore/replica/integrity/repairable-files.js'

/** Returns the manager of an event store that has no cluster layer: there are no other nodes, and no context has properties. */
export function loneReplicaManager(): ReplicaManager {
  return {
    quotaOf: () => undefined,
    receiptLimitsOf: () => DEFAULT_RECEIPT_LIMITS,
    renamedDirectories: () => [],
    writeSuspension: () => undefined,
    lacksPlugins: () => false,
    readOffloaded: () => Promise.reject(new Error('no other node has the offloaded events')),
    repairSources: () => NO_REPAIR_SOURCES,
    flushReaders: () => undefined,
    onPluginsChanged() {},
    onCorruptionChanged() {},
    onContextFailed() {}
  }
}
