export { type AppendLimits, checkSize } from './append/append-limits.js'
export type { PinnedContext, PinnedState, PortableCheckpoint } from './backup/pinned-state.js'
export { StateImport } from './backup/state-import.js'
export type {
  CheckpointCut,
  GroupCheckpoint
} from './checkpoint/checkpointer.js'
export { ContextDirectories } from './context-directories.js'
export type { OperationStats } from './context-stats.js'
export type { ContextStore } from './context-store.js'
export { EventStore, EventStoreToken } from './event-store.js'
export type { ContextDefinition, EventStoreOptions } from './event-store-options.js'
export { Sequencer } from './ports.js'
export type { EventTracker } from './read/event-tracker.js'

export { PayloadTransfer } from './transfer/payload-transfer.js'
