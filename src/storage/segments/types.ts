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

/** What a sealed file should hold. */
export interface ManifestEntry extends SegmentSummary {
  /** Tells a later version of the segment from the file of another context. Absent if the file could not be read when it was listed. */
  readonly firstTransaction?: string | undefined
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

/** The tokens with `from` ≤ token < `to`. */
export type TokenRange = readonly [from: number, to: number]

/** Consecutive events of a file that cannot be verified. */
export interface Hole {
  readonly firstToken: number
  readonly nextToken: number
  /** First byte of the file that belongs to it, and the first one after it. */
  readonly position: number
  readonly end: number
  /** Frames between `end` and the next record header. */
  readonly rest: number
}

/** What is wrong with the file of a segment. */
export interface Corruption {
  readonly reason: string
  /**
   * Whether the file is the expected segment. Valid checksums of events do not show that, because an older version has them too. Unless it
   * is `proven`, clients get no event from the file. A `foreign` file is not even used for repairs.
   */
  readonly identity: 'proven' | 'unproven' | 'foreign'
  /** The events that a stream cannot get from this file. */
  readonly ranges: readonly TokenRange[]
  /** The places that readers skip to get the other events; empty when the whole file is affected. */
  readonly holes: readonly Hole[]
}

export interface CorruptSegment extends Pick<Corruption, 'reason' | 'ranges'> {
  readonly segment: number
  readonly path: string
}

/** Whoever repairs the segments of a context. */
export interface Repairs {
  /** Corruption was found, or is gone. */
  changed(): void
  /** Resolves with true once the segment is repaired, and with false if that fails, takes too long, or the segments are `closing`. */
  wait(segment: number, closing: AbortSignal): Promise<boolean>
}

/** The most that one call of `RecordSource.records` asks for. */
export const RECORDS_BYTES_MAX = 256 * 1024

/**
 * Records by token, whatever segments hold them. Nothing that it returns is verified. Where it has nothing, or cannot be reached, it returns
 * no bytes.
 */
export interface RecordSource {
  /**
   * Set if its files belong to no replica, and so may hold another history or erased content. A `spare` one is asked only if a checksum
   * proves the result. One that an operator has `named` is always asked, and refused where a checksum disproves it.
   */
  readonly origin?: 'spare' | 'named' | undefined
  /** At most `length` bytes, from `offset` bytes after the beginning of the record whose first event has this token. */
  records(token: number, offset: number, length: number): Promise<Buffer>
  /** The encoded table of shifts that a rewritten segment with these bounds has. */
  shifts(wanted: Pick<SegmentSummary, 'segment' | 'nextToken' | 'version'>): Promise<Buffer>
}

/** Consecutive events that no source has. The frames that take their place must be as many, and should be as long together. */
export interface LostFrames {
  readonly firstToken: number
  readonly count: number
  /** Where they are in the file, and their bytes with those of their frame headers. */
  readonly position: number
  readonly length: number
  /** Of their record, or of the one before it if that is lost too; 0 when there is none. */
  readonly storedAtMs: number
  /** Translates a position that an index holds. */
  readonly currentPositionOf: (original: number) => number
}

/** Moves a file that is not of this replica out of its directory, and keeps it. */
export type QuarantineFile = (path: string) => Promise<void>
