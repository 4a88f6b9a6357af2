export { CachePartition, cacheKey } from './cache/read-cache.js'
export { CacheBudget } from './cache-budget.js'
export { CheckpointChain, type CheckpointChainOptions } from './checkpoint-chain.js'
export {
  type DeletionEvidence,
  protectEventFiles,
  replaceEventFile,
  STAGING_DIRECTORY,
  truncateEventFile,
  unlinkEventFile
} from './event-file-guard.js'
export { FileSystem, type OpenFile, openIfExists, readFile, withFile } from './file-system.js'
export { Journal, type JournalOptions } from './journal/journal.js'
export { resolveJournalDirectory } from './journal/journal-directory.js'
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
  type GroupAppend,
  type HardState,
  type LogCheckpoint,
  type LogEntry,
  LogStorage,
  type LogStorageStats,
  type RecoveredGroup
} from './log-storage.js'
export { MemoryKeyValueStore } from './memory-key-value-store.js'
export { MemoryLogStorage } from './memory-log-storage.js'
export { isDiskFull, NodeFileSystem } from './node-file-system.js'
export { type ObjectEntry, ObjectStore } from './object-store.js'
export type { RunJob } from './read-scheduler.js'
export type {
  Cacheable,
  JobControl,
  JobFile,
  JobKind,
  ReadJob,
  ReadTask,
  ReadWorkers,
  TaskCache,
  TaskContext,
  TaskFile,
  TaskOutput
} from './read-task.js'
export {
  EventSegments,
  type EventSegmentsOptions
} from './segments/event-segments.js'
export {
  encodeEventFrames,
  FRAME_HEADER_BYTES,
  iterateEvents,
  readU32
} from './segments/format/event-frames.js'
export { RECORD_HEADER_BYTES } from './segments/format/record-header.js'
export {
  decodeExtent,
  EXTENT_BYTES,
  encodeExtent,
  type SegmentExtent
} from './segments/format/segment-extent.js'
export { isStubFile, writeFileAndSync, writeStub } from './segments/format/segment-stub.js'
export {
  checkDirectoryWritable,
  findTransactionHeader,
  type OfflineSegment,
  OfflineSegments,
  readTransactionHeader,
  removeSegments,
  type TransactionHeader
} from './segments/offline-segments.js'
export type { EventCursor } from './segments/read/event-cursor.js'
export {
  defineEventTask,
  type EventEncoder,
  type EventEncoding,
  packEvents,
  storedEventsTask
} from './segments/read/event-task.js'
export { REPLAY_EVENTS_MIN, SHORT_JOB_EVENTS_MAX } from './segments/read/job-reader.js'
export { GUESS_BYTES, readPoints } from './segments/read/point-read.js'
export { createReadResources, type ReadResources } from './segments/read/read-resources.js'
export { decodeTransactionId, readFirstTransactionId } from './segments/recovery/segment-identity.js'
export {
  findUncheckpointedTransactions,
  type UncheckpointedTransactions
} from './segments/recovery/uncheckpointed-transactions.js'
export {
  type BeforeReadHook,
  findCorruption,
  MISSING_FILE_REASON
} from './segments/repair/corruption-scan.js'
export { LocalRecordSource, readIntactEvents } from './segments/repair/record-source.js'
export { type IntactRun, salvageEvents } from './segments/repair/salvage.js'
export { ForeignRecordsError } from './segments/repair/segment-assembler.js'
export {
  type RebuildOptions,
  rebuildSegment,
  repairOfflineFile,
  repairRecords
} from './segments/repair/segment-repair.js'
export { VirtualSegments } from './segments/repair/virtual-segments.js'
export {
  parseSegmentFileName,
  REPAIR_FILE,
  REPLACEMENT_FILE,
  segmentFileName,
  TEMPORARY_FILES
} from './segments/segment.js'
export { UnreadableSegmentError } from './segments/segment-errors.js'
export { EventDeletedError } from './segments/segment-list.js'
export {
  isSameSegment,
  readRecords,
  scanFile,
  verifySegment,
  verifySegmentChunks
} from './segments/segment-summary.js'
export type {
  Corruption,
  CorruptSegment,
  EventOverlay,
  EventRun,
  LostFrames,
  ManifestEntry,
  OffloadedRead,
  OffloadedReader,
  RecordLocation,
  RecordSource,
  RepairCoordinator,
  SegmentCheckpoint,
  SegmentDirectory,
  SegmentSummary,
  TokenRange,
  TransactionRecord
} from './segments/types.js'
export { RECORD_READ_BYTES_MAX } from './segments/types.js'
export {
  ForkedStateError,
  IncomparableStateError,
  REJOIN_ADVICE,
  REPLACE_NODE_ADVICE,
  RESTORE_ADVICE,
  StorageBusyError,
  StorageCorruptionError,
  StorageFullError,
  StorageIoError
} from './storage-errors.js'
