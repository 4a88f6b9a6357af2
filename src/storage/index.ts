export { CacheBudget } from './cache-budget.js'
export { CheckpointChain, type CheckpointChainOptions } from './checkpoint-chain.js'
export { FileSystem, type OpenFile, openIfExists } from './file-system.js'
export {
  type Evidence,
  protectEventFiles,
  replaceEventFile,
  STAGING_DIRECTORY,
  truncateEventFile,
  unlinkEventFile
} from './gate.js'
export { Journal, type JournalOptions } from './journal/journal.js'
export { journalDirectory } from './journal-directory.js'
export {
  checkKey,
  isEmptyRange,
  KEY_BYTES_MAX,
  type KeyRange,
  type KeyValueBatch,
  KeyValueStore,
  type KeyValueStoreInfo,
  StoreClosedError
} from './key-value-store.js'
export {
  ForkedStateError,
  type GroupAppend,
  type HardState,
  type LogCheckpoint,
  type LogEntry,
  LogStorage,
  type LogStorageStats,
  type RecoveredGroup,
  StorageBusyError,
  StorageCorruptionError,
  StorageFullError,
  StorageIoError
} from './log-storage.js'
export { MemoryKeyValueStore } from './memory-key-value-store.js'
export { MemoryLogStorage } from './memory-log-storage.js'
export { isDiskFull, NodeFileSystem } from './node-file-system.js'
export { REJOIN_ADVICE, REPLACE_ADVICE, RESTORE_ADVICE } from './replace-advice.js'
export {
  findStamp,
  type OfflineSegment,
  OfflineSegments,
  readStampFromHeader,
  type TransactionStamp
} from './segments/closed-segments.js'
export type { EventCursor } from './segments/event-cursor.js'
export {
  encodeEventFrames,
  FRAME_HEADER_BYTES,
  iterateEvents
} from './segments/event-frames.js'
export {
  EventSegments,
  type EventSegmentsOptions
} from './segments/event-segments.js'
export {
  findUncheckpointedTransactions,
  type UncheckpointedTransactions
} from './segments/later-transactions.js'
export { repairRecords } from './segments/partial-repair.js'
export { cacheKey, ReadCache } from './segments/read-cache.js'
export { RECORD_HEADER_BYTES } from './segments/record-header.js'
export { LocalRecordSource, readIntactEvents } from './segments/record-source.js'
export {
  parseSegmentFileName,
  REPAIR_FILE,
  REPLACEMENT_FILE,
  segmentFileName,
  TEMPORARY_FILES
} from './segments/segment.js'
export { ForeignRecordsError } from './segments/segment-assembly.js'
export { UnreadableSegmentError } from './segments/segment-damage.js'
export { decodeTransactionId, readFirstTransactionId } from './segments/segment-identity.js'
export { EventDeletedError } from './segments/segment-list.js'
export { decodeExtent, EXTENT_BYTES, encodeExtent, type SegmentExtent } from './segments/segment-part.js'
export { removeSegments } from './segments/segment-removal.js'
export { type RebuildOptions, rebuildSegment, repairOfflineFile } from './segments/segment-repair.js'
export { isStubFile, writeStub, writeSynced } from './segments/segment-stub.js'
export { isSameSegment, scanFile, verifySegment } from './segments/segment-summary.js'
export { type BeforeRead, findCorruption, MISSING_FILE } from './segments/segment-survey.js'
export { SegmentViews } from './segments/segment-views.js'
export type {
  Corrections,
  Corruption,
  CorruptSegment,
  EventRun,
  LostFrames,
  ManifestEntry,
  OffloadedRead,
  OffloadedReader,
  RecordLocation,
  RecordSource,
  RepairCoordinator,
  SegmentCheckpoint,
  SegmentSummary,
  TokenRange,
  TransactionRecord
} from './segments/types.js'
export { RECORDS_BYTES_MAX } from './segments/types.js'
export { probeWrites } from './segments/write-probe.js'
