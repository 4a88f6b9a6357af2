export {
  appendedFramesOf,
  assembleEventStore,
  builtInSchema,
  type EventStoreOptions,
  renameCheckpoint
} from './assemble.js'
export {
  type AppendLimits,
  checkDeliverableSize,
  checkTransactionSize,
  tooManyEventsError,
  validateClassicEvent
} from './core/append/append-limits.js'
export {
  asClassicEvent,
  asDcbEvent,
  encodeTaggedEvent,
  inStoredEvent,
  isClassic,
  isTagged,
  STORED_EVENT,
  stagedEnvelope,
  withDcbEvent,
  withoutFormatByte
} from './core/append/stored-event.js'
export type { CheckpointCut, GroupCheckpoint } from './core/checkpointer.js'
export type { OperationStats } from './core/context-stats.js'
export type { ContextStore } from './core/context-store.js'
export type { RenamedDirectory } from './core/event-store-options.js'
export { type ContextDefinition, type ReceiptLimits, ReplicaManager } from './core/event-store-options.js'
export type { AppendResult, Propose } from './core/feature.js'
export {
  type ContextPlugins,
  interceptorKey,
  NO_PLUGINS,
  type PluginRecord
} from './core/interceptor-fence.js'
export { appendAwareThrottle } from './core/pacing/append-aware-throttle.js'
export { NEVER_CANCELLED, passCost } from './core/pacing/time-slicer.js'
export { findPlaceholderTokens } from './core/placeholders.js'
export { type RecoverableEvents, type RepairSources, type SegmentRewrite, Sequencer } from './core/ports.js'
export { type BatchFormat, STORED_FORMAT, takeStoredEvents } from './core/read/event-batch.js'
export type { EventTracker } from './core/read/event-tracker.js'
export { checkHistory, currentHistory, HISTORY_FEATURE_VERSION } from './core/read/history.js'
export { KEY_SETS, type KeySet } from './core/state/change-log.js'
export { decodeKeyValues } from './core/state/key-values.js'
export type { ContextCheckpoint, PortableCheckpoint } from './core/state-schema.js'
export { NEAR_QUOTA_RATIO, STORAGE_QUOTA_PROPERTY } from './core/storage-quota.js'
export { estimateQueryMemoryBytes } from './core/tags/criteria.js'
export { encodeTerm } from './core/tags/terms.js'
export { formatRanges, mergeRanges, subtractRanges } from './core/token-ranges.js'
export { aggregateFeature } from './features/aggregates/aggregate-feature.js'
export { type AppendRequest, encodeRetryMarker } from './features/dcb/append-request.js'
export { isConflict } from './features/dcb/conditional-appends.js'
export { dcbFeature } from './features/dcb/dcb-feature.js'
export { namesDigest } from './features/dcb/dcb-reads.js'
export { GENERATION_FIELD, readGeneration } from './features/dcb/generations.js'
export type { DcbOptions } from './features/dcb/tag-limits.js'
export { keyedSnapshotFeature } from './features/keyed-snapshots/keyed-snapshot-feature.js'
export type { KeyedSnapshot } from './features/keyed-snapshots/keyed-snapshot-state.js'
export { pluginFeature, pluginsOfCheckpoint } from './features/plugins/plugin-feature.js'
export type { ValueChange } from './features/plugins/plugin-state.js'
export { addToFingerprint } from './features/receipts/fingerprint.js'
export { causeOf, mayHaveMark } from './features/receipts/marks.js'
export {
  DEFAULT_RECEIPT_LIMITS,
  type KeyedAppendResult,
  receiptFeature
} from './features/receipts/receipt-feature.js'
export { deletionFeature } from './features/retention/deletion-feature.js'
export type { TimeWatermark } from './features/retention/retention-entries.js'
export {
  firstTokenOfCheckpoint,
  type RetentionProgress,
  retentionFeature
} from './features/retention/retention-feature.js'
export { digestOf } from './features/schedules/schedule-entries.js'
export { REFUSAL_RETRY_MS, scheduleFeature } from './features/schedules/schedule-feature.js'
export { ScheduleClock } from './features/schedules/scheduler.js'
export { isBlankSnapshot, snapshotFeature } from './features/snapshots/snapshot-feature.js'
export type { Consumer } from './features/streams/consumer.js'
export { checkExplicitOptions } from './features/streams/explicit-options.js'
export type { StreamStatus } from './features/streams/stream-feature.js'
export { type StreamApi, StreamStatistics, streamFeature } from './features/streams/stream-feature.js'
export type { PayloadPath, Selection, SelectionResult } from './features/streams/stream-options.js'
export {
  EventSelector,
  type SelectedRun,
  type SelectionRequest,
  type StreamOptions
} from './features/streams/stream-options.js'
export type { StreamCaller } from './features/streams/stream-ownership.js'
export type { StreamRecord } from './features/streams/stream-record.js'
export type { PersistentStreamSummary } from './features/streams/stream-summary.js'
export { typesOf } from './features/streams/type-filter.js'
export { switchOverFeature } from './features/switch-over/switch-over-feature.js'
export { ERASURE_FEATURE_VERSION, type Erasure } from './features/transformations/erasure.js'
export {
  type ErasureTrace,
  erasureTraceOf,
  hasAllChanges,
  transformationsOf
} from './features/transformations/erasure-trace.js'
export { lacksChanges } from './features/transformations/transformation-cut.js'
export {
  type ChangeRequest,
  type TransformationProgress,
  TransformationStatistics,
  transformationFeature
} from './features/transformations/transformation-feature.js'
export type { TransformationSummary } from './features/transformations/transformation-summary.js'
export { READ_TASKS } from './read-tasks.js'
export { type MergeOptions, mergeKeyChanges } from './replica/backup/merge-key-changes.js'
export type { EarlierKeys, PinnedKeys } from './replica/backup/pinned-keys.js'
export type {
  FindEarlierKeys,
  PinnedContext,
  PinnedSegment,
  PinnedState
} from './replica/backup/pinned-state.js'
export { findInvalidKeys, StateImport } from './replica/backup/state-import.js'
export type { DetachedEvents, DetachedRange } from './replica/detached/detached-reader.js'
export {
  type DetachedReplica,
  type Note,
  type QuarantineReason,
  UNIQUE_DATA,
  writeNote
} from './replica/detached/detached-replicas.js'
export {
  BACKUP_SUFFIX,
  ContextDirectories,
  restoreTarget,
  SET_ASIDE_SUFFIX
} from './replica/directory/context-directories.js'
export { BACKUP_CONTEXT_ID, PreservedState } from './replica/directory/preserved-state.js'
export { type EventStore, EventStoreToken } from './replica/event-store.js'
export type { RepairDirectory } from './replica/integrity/repair-directories.js'
export { CopyWriter, type LaterChanges, outdatedBefore } from './replica/point-in-time/copy-writer.js'
export { type CopyOrigin, type Cut, type CutPoint, locateCut } from './replica/point-in-time/locate-cut.js'
export { PayloadTransfer } from './replica/transfer/payload-transfer.js'
