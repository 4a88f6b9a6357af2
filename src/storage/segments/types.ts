/**
 * One committed and accepted transaction as a segment holds it. `events` is a run of frames, each
 * `u32 length, u32 crc32(bytes, EVENT_CRC_SEED), bytes`, in the bytes that the client sent; the event's token is
 * `firstToken` plus its place in the run. All numbers big-endian.
 */
export interface TransactionRecord {
  readonly logIndex: number
  readonly logTerm: number
  readonly firstToken: number
  readonly count: number
  /** Milliseconds since the epoch; set by the leader, in the log entry. */
  readonly storedAtMs: number
  readonly events: Buffer
}

/** Where a record is: `position` is the byte of the file at which the record was first written. */
export interface RecordLocation {
  /** First token of the segment, which also names its file. */
  readonly segment: number
  /** First token of the part of the segment to which the record belongs (`segment-part.ts`). */
  readonly part: number
  readonly position: number
  /** In a rewritten segment: where the frame that begins so many bytes into the record was first written. */
  readonly positionOf?: (offset: number) => number
}

export type TransactionVisitor = (record: TransactionRecord, at: RecordLocation) => void

/**
 * The position in a context's segments that a checkpoint stores. Everything below it is synced; a start takes everything above it from the
 * journal.
 */
export interface SegmentCheckpoint {
  /** First token of the active segment. */
  readonly segment: number
  /** Length of the active segment in bytes. */
  readonly length: number
  /** Token that the next event gets. */
  readonly nextToken: number
  /** Checksum over the active segment's records up to here. */
  readonly recordsCrc?: number
}

/** Identifies the content of a segment by the checksums in its record headers. Equal on every replica. */
export interface SegmentSummary {
  /** First token of the segment. */
  readonly segment: number
  readonly nextToken: number
  /** Bytes of records. */
  readonly dataLength: number
  /** Bytes of the file: more than `dataLength` when the segment is full and has its footer. */
  readonly fileLength: number
  readonly recordsCrc: number
  /** Rises each time that events of the segment are replaced; absent: they never were. */
  readonly version?: number
}

/** A full segment, to which nothing is appended any more. */
export interface SealedSegment {
  readonly segment: number
  readonly lastToken: number
  /** Bytes of the whole file, its footer included. */
  readonly length: number
}

/** Events in token order without a gap; views into larger buffers, not to be kept for long. */
export interface EventRun {
  readonly firstToken: number
  readonly events: readonly Buffer[]
}

/** Asks for bytes of the file of a segment that this node has dropped. */
export interface DroppedRead {
  readonly summary: SegmentSummary
  readonly position: number
  readonly target: Buffer
  /** Which of the other members is asked first, counted in a circle. Rises when one has given damaged bytes. */
  readonly firstCopy: number
  /** Aborted when the segments are closed, or a newer version replaces this one. */
  readonly signal: Pick<AbortSignal, 'throwIfAborted'>
}

/** Fills the target from another node, or rejects. */
export type ReadDropped = (read: DroppedRead) => Promise<void>

/** New content of events that readers must get already, although the files still have the old one. */
export interface Corrections {
  /** False when no event with `from` ≤ token < `to` needs a correction. */
  covers(from: number, to: number): boolean
  /** The first events of the run as they should be, at least one. */
  correct(run: EventRun): Promise<Buffer[]>
}
