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
  StorageDamagedError,
  StorageFullError,
  StorageIoError
} from './log-storage.js'
export { MemoryKeyValueStore } from './memory-key-value-store.js'
export { MemoryLogStorage } from './memory-log-storage.js'
export { isDiskFull, NodeFileSystem } from './node-file-system.js'
export { COLD_COPY_ADVICE, REJOIN_ADVICE, REPLACE_ADVICE } from './replace-advice.js'
export {
  type ClosedSegment,
  ClosedSegments,
  stampAt,
  stampInHeader,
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
export { findLaterTransactions, type LaterTransactions } from './segments/later-transactions.js'
export { repairRecords } from './segments/partial-repair.js'
export { partKey, ReadCache } from './segments/read-cache.js'
export { RECORD_HEADER_BYTES } from './segments/record-header.js'
export { intactEventsOf, LocalRecordSource } from './segments/record-source.js'
export {
  parseSegmentFileName,
  REPAIR_FILE,
  REPLACEMENT_FILE,
  segmentFileName,
  TEMPORARY_FILES
} from './segments/segment.js'
export { ForeignRecordsError } from './segments/segment-assembly.js'
export { UnreadableSegmentError } from './segments/segment-damage.js'
export { firstTransactionOf, transactionIn } from './segments/segment-identity.js'
export { EventDeletedError } from './segments/segment-list.js'
export { decodePart, encodePart, PART_BYTES, type SegmentPart } from './segments/segment-part.js'
export { removeSegments } from './segments/segment-removal.js'
export { type RebuildOptions, rebuildSegment, repairClosedFile } from './segments/segment-repair.js'
export { isStubFile, writeStub, writeSynced } from './segments/segment-stub.js'
export { sameSegment, scanFile, verifySegment } from './segments/segment-summary.js'
export { type BeforeRead, MISSING_FILE, surveySegment } from './segments/segment-survey.js'
export { SegmentViews } from './segments/segment-views.js'
export type {
  Corrections,
  Corruption,
  CorruptSegment,
  DroppedRead,
  EventRun,
  LostFrames,
  ManifestEntry,
  ReadDropped,
  RecordLocation,
  RecordSource,
  Repairs,
  SegmentCheckpoint,
  SegmentSummary,
  TokenRange,
  TransactionRecord
} from './segments/types.js'
export { RECORDS_BYTES_MAX } from './segments/types.js'
export { probeWrites } from './segments/write-probe.js'
