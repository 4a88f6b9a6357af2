import { StorageCorruptionError } from '../../storage-errors.js'
import { BlockIndex } from '../format/block-index.js'
import { computeFramesCrc, correctSingleBit, RunningChecksum } from '../format/checksums.js'
import {
  decodeRecordHeader,
  RECORD_CHECKSUMS_OFFSET,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  RecordHeaderEncoder
} from '../format/record-header.js'
import { encodeFooter } from '../format/segment-footer.js'
import { decodeShifts, PositionKind, ShiftTableWriter, translatePosition } from '../format/shift-table.js'
import type { Segment } from '../segment.js'
import { type LostFrames, RECORD_READ_BYTES_MAX, type RecordSource, type SegmentSummary } from '../types.js'
import {
  decodeHeaderForToken,
  isIntactRecord,
  mergeFrames,
  ReadAheadBuffer,
  type RecordBoundary,
  repairFromOtherVersion,
  walkRecords
} from './record-walk.js'

/** The segment to assemble. The result must match every field that is set. If `fileLength` equals `dataLength`, there is no footer. */
export type ExpectedSegment = Pick<SegmentSummary, 'segment' | 'nextToken'> & Partial<SegmentSummary>

export interface AssemblyOptions {
  readonly expected: ExpectedSegment
  /** The sources, in the order in which they are tried. */
  readonly sources: readonly RecordSource[]
  /** Receives the bytes of the file in order. They are valid only if the assembly succeeds. */
  readonly write: (bytes: Buffer) => Promise<void>
  /**
   * Returns placeholder frames for events that no source has. Without `fill`, a missing event fails the assembly. With `fill`, the
   * segment's checksum can be verified only if all record headers are intact.
   */
  readonly fill?: ((lost: LostFrames) => Buffer) | undefined
  /** Used with `fill`. Events before this token are deleted, so a source may have no records before it. */
  readonly deletedBefore?: number
  /** Used with `fill`. Segments that other members have offloaded. To serve one, a node needs a record boundary where it ends. */
  readonly stubs?: readonly SegmentSummary[]
}

/** The sources have intact records that do not belong to the expected segment, because a source has a different version or history. */
export class ForeignRecordsError extends StorageCorruptionError {}

interface Candidate {
  readonly source: RecordSource
  /** Bytes read from the position where the next record should start. */
  readonly bytes: Buffer
}

/**
 * Builds a segment file from the records of several sources, each of which may be corrupt, incomplete or segmented differently. Every event
 * is verified, and the checksum over all record headers proves that the result is the expected segment.
 */
export class SegmentAssembler {
  #shifts: Buffer | undefined
  #lostEvents = 0
  /** Checksum over the record headers as they were before placeholders were inserted. Undefined once a header turns out to be lost. */
  #originalHeaders: RunningChecksum | undefined = new RunningChecksum()
  /** Maps the first token of each of the `stubs` to its file offset. */
  readonly #stubStarts = new Map<number, number>()
  #last = { logIndex: 0, logTerm: 0, storedAtMs: 0 }

  constructor(
    /** An empty segment, which `run` fills in to describe the new file. */
    private readonly next: Segment,
    private readonly options: AssemblyOptions
  ) {
    next.index = new BlockIndex(next.firstToken)
  }

  /** Writes the segment and returns its footer. Throws StorageCorruptionError if the sources together do not have all of it. */
  async run(): Promise<Buffer> {
    const { next } = this
    const { expected, write, fill } = this.options
    const table = expected.version ? await this.#shiftTable() : undefined
    while (next.nextToken < expected.nextToken) await write(await this.#nextRecords())
    const isActive = expected.dataLength !== undefined && expected.dataLength === expected.fileLength
    // A segment that consists only of placeholders needs no shift table, because they are written at the events' original positions.
    if (expected.version && table === undefined && this.#lostEvents < expected.nextToken - expected.segment)
      throw new StorageCorruptionError('no source has an intact shift table for this segment')
    next.version = expected.version ?? 0
    const shifts = next.version > 0 ? [table ?? new ShiftTableWriter().encode()] : []
    const footer = Buffer.concat(isActive ? [] : [...shifts, encodeFooter(next)])
    if (!isActive) next.seal(footer.length)
    const { recordsCrc = next.recordsCrc, fileLength = next.fileLength } = expected
    // With `fill`, a mismatch is an error only if an operator specified a source directory. Without such a directory, a mismatch is
    // tolerated: the headers may come from a member that has already replaced the lost events with placeholders.
    const isForeign =
      fill === undefined
        ? recordsCrc !== next.recordsCrc || fileLength !== next.fileLength
        : this.options.sources.some(({ origin }) => origin === 'named') &&
          (this.#originalHeaders?.value ?? recordsCrc) !== recordsCrc
    if (isForeign)
      throw new ForeignRecordsError(
        'the records from the repair sources do not match the records of this segment'
      )
    await write(footer)
    return footer
  }

  async #shiftTable(): Promise<Buffer | undefined> {
    for (const source of this.options.sources) {
      const table = await source.shifts(this.options.expected)
      this.#shifts = decodeShifts(table)
      if (this.#shifts !== undefined) return table
    }
    return undefined
  }

  async #nextRecords(): Promise<Buffer> {
    const { nextToken: token } = this.next
    const candidates: Candidate[] = []
    const otherVersions: Buffer[] = []
    for (const source of this.options.sources) {
      const first = await source.records(token, 0, RECORD_READ_BYTES_MAX)
      if (first.length === 0) continue
      const bytes = await readFromCandidate(
        { source, bytes: first },
        token,
        decodeHeaderForToken(first, token)?.length ?? 0
      )
      const head = candidates.map(({ bytes }) => bytes).find(bytes => decodeHeaderForToken(bytes, token))
      const isOther =
        decodeHeaderForToken(bytes, token) &&
        head?.compare(bytes, 0, RECORD_HEADER_BYTES, 0, RECORD_HEADER_BYTES)
      if (isOther) {
        otherVersions.push(bytes)
        continue
      }
      // From a fallback source, take only the record that was corrupt. Its later records may belong to another version of the segment.
      const length = this.#addIntact(bytes, candidates.length > 0 ? 1 : Number.POSITIVE_INFINITY)
      for (let at = 0; at < length; at += decodeRecordHeader(bytes, at)!.length)
        this.#originalHeaders?.add(bytes, at + RECORD_CHECKSUMS_OFFSET)
      if (length > 0) return bytes.subarray(0, length)
      candidates.push({ source, bytes })
    }
    const records = await this.#merge(candidates, otherVersions)
    if (this.#addIntact(records, Number.POSITIVE_INFINITY) < records.length)
      throw new ForeignRecordsError('a record extends past the end of the segment')
    return records
  }

  /** Adds the intact records at the start of the bytes, and returns their total length. */
  #addIntact(bytes: Buffer, recordsMax: number): number {
    const { next } = this
    let offset = 0
    for (let records = 0; records < recordsMax; records++) {
      const record = bytes.subarray(offset)
      const header = decodeHeaderForToken(record, next.nextToken)
      if (header === undefined || next.nextToken + header.count > this.options.expected.nextToken) break
      if (!isIntactRecord(record, header)) break
      if (this.options.stubs?.some(({ segment }) => segment === next.nextToken))
        this.#stubStarts.set(next.nextToken, next.dataLength)
      next.add({ ...header, events: record.subarray(RECORD_HEADER_BYTES, header.length) }, record, 0)
      this.#last = header
      offset += header.length
    }
    return offset
  }

  /** Merges the next record from several copies, because no single source has it intact. */
  async #merge(candidates: readonly Candidate[], otherVersions: readonly Buffer[]): Promise<Buffer> {
    const { nextToken: token, dataLength: position } = this.next
    const heads = candidates.map(({ bytes }) => bytes.subarray(0, RECORD_HEADER_BYTES))
    const head = [...heads, ...heads.flatMap(bytes => correctHeader(bytes, token) ?? [])].find(bytes =>
      decodeHeaderForToken(bytes, token)
    )
    if (head === undefined) return this.#replaceRecords(candidates)
    this.#originalHeaders?.add(head, RECORD_CHECKSUMS_OFFSET)
    const header = decodeHeaderForToken(head, token)!
    const copies = await Promise.all(
      candidates.map(candidate => readFromCandidate(candidate, token, header.length))
    )
    const { record, corrupt } = mergeFrames(copies, header)
    head.copy(record)
    for (const version of corrupt.length > 0 ? otherVersions : []) {
      const completed = repairFromOtherVersion({ record, corrupt }, header, version)
      if (completed !== undefined) return completed
    }
    for (const { index, count, offset, end } of corrupt) {
      const lost = { firstToken: token + index, count, position: position + offset, length: end - offset }
      this.#fill(lost, header.storedAtMs).copy(record, offset)
    }
    return corrupt.length === 0 ? record : encodeRecord(header, record.subarray(RECORD_HEADER_BYTES))
  }

  /** Replaces the bytes up to the next valid header with the fewest possible placeholders, when no source has a record's header. */
  async #replaceRecords(candidates: readonly Candidate[]): Promise<Buffer> {
    const { nextToken: token, dataLength: position } = this.next
    const { expected, fill, deletedBefore = 0 } = this.options
    if (fill === undefined || expected.dataLength === undefined) throw noIntactCopyError(token)
    this.#originalHeaders = undefined
    let to = { position: expected.dataLength - position, token: expected.nextToken }
    for (const { source } of candidates) {
      const window = new ReadAheadBuffer((offset, length) => source.records(token, offset, length))
      const span = await walkRecords(window, { position: 0, token }, to).next()
      if (!span.done) to = span.value.end
    }
    if (token < deletedBefore && deletedBefore < to.token) {
      const remaining = await this.#lengthOfRecords(deletedBefore, to.token)
      if (remaining !== undefined) to = { position: to.position - remaining, token: deletedBefore }
    }
    const end = { token: to.token, position: position + to.position }
    const bounds = [{ token, position }, ...(await this.#stubEndsBefore(end)), end]
    const records = bounds.slice(1).map((to, i) => {
      const from = bounds[i]!
      const lost = { firstToken: from.token, count: to.token - from.token }
      const range = {
        position: from.position + RECORD_HEADER_BYTES,
        length: to.position - from.position - RECORD_HEADER_BYTES
      }
      return encodeRecord(
        { ...this.#last, ...lost },
        this.#fill({ ...lost, ...range }, this.#last.storedAtMs)
      )
    })
    return Buffer.concat(records)
  }

  /** Returns the end boundaries of the `stubs` that end between the next record and `end`, in order. */
  async #stubEndsBefore(end: RecordBoundary): Promise<RecordBoundary[]> {
    const { nextToken: token, dataLength: position } = this.next
    const { expected, stubs = [] } = this.options
    // If the shift table of a rewritten segment is lost, the segment becomes a single record with each event at its original position.
    if (expected.version && this.#shifts === undefined) return []
    const ends: RecordBoundary[] = []
    const starts = new Map([...this.#stubStarts, [token, position]])
    for (const { segment, nextToken, dataLength } of stubs.toSorted((a, b) => a.nextToken - b.nextToken)) {
      const last = ends.at(-1) ?? { token, position }
      if (nextToken <= last.token || nextToken >= end.token) continue
      const earlierBytes =
        segment < expected.segment ? await this.#lengthOfRecords(segment, expected.segment) : undefined
      const start = earlierBytes === undefined ? starts.get(segment) : -earlierBytes
      if (start === undefined || start + dataLength <= last.position || start + dataLength >= end.position)
        continue
      ends.push({ token: nextToken, position: start + dataLength })
      starts.set(nextToken, start + dataLength)
    }
    return ends
  }

  /** Returns the total size of the records with `from` ≤ token < `to`, or undefined unless the sources have all their headers. */
  async #lengthOfRecords(from: number, to: number): Promise<number | undefined> {
    let length = 0
    let token = from
    for (let before = -1; before < token && token < to;) {
      before = token
      for (const source of this.options.sources) {
        let bytes = await source.records(token, 0, RECORD_READ_BYTES_MAX)
        for (
          let header = decodeHeaderForToken(bytes, token);
          header && token < to;
          header = decodeHeaderForToken(bytes, token)
        ) {
          bytes = bytes.subarray(header.length)
          length += header.length
          token += header.count
        }
        if (token > before) break
      }
    }
    return token === to ? length : undefined
  }

  #fill(lost: Omit<LostFrames, 'currentPositionOf' | 'storedAtMs'>, storedAtMs: number): Buffer {
    const { fill } = this.options
    if (fill === undefined) throw noIntactCopyError(lost.firstToken)
    this.#lostEvents += lost.count
    const currentPositionOf = (original: number) =>
      translatePosition(this.#shifts, original, PositionKind.original)
    return fill({ ...lost, storedAtMs, currentPositionOf })
  }
}

/** Extends the candidate's bytes to `length` by reading from its source. Returns fewer bytes if the source has no more. */
export async function readFromCandidate(
  { source, bytes }: Candidate,
  token: number,
  length: number
): Promise<Buffer> {
  const chunks = [bytes]
  for (let offset = bytes.length; offset < length; offset += chunks.at(-1)!.length) {
    chunks.push(await source.records(token, offset, Math.min(RECORD_READ_BYTES_MAX, length - offset)))
    if (chunks.at(-1)!.length === 0) break
  }
  return chunks.length === 1 ? bytes : Buffer.concat(chunks)
}

/** Corrects a single flipped bit. This is safe, because a wrong guess would also have to pass the frame and segment checksums. */
function correctHeader(head: Buffer, token: number): Buffer | undefined {
  return correctSingleBit(head, guess => decodeHeaderForToken(guess, token) !== undefined)
}

function encodeRecord(fields: Omit<RecordHeader, 'length' | 'framesCrc'>, events: Buffer): Buffer {
  return Buffer.concat([
    new RecordHeaderEncoder().encode({ ...fields, events }, computeFramesCrc(events)),
    events
  ])
}

function noIntactCopyError(token: number): Error {
  return new StorageCorruptionError(`no source has an intact copy of event ${token}`)
}
