import { StorageDamagedError } from '../log-storage.js'
import { withOneBitCorrected } from './bit-correction.js'
import { BlockIndex } from './block-index.js'
import { ChecksumChain, framesCrcOf } from './checksum-chain.js'
import {
  decodeRecordHeader,
  RECORD_CHECKSUMS_AT,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  RecordHeaderEncoder
} from './record-header.js'
import {
  ByteWindow,
  completeFromVersion,
  headerOf,
  isIntactRecord,
  mergeFrames,
  type RecordBoundary,
  walkRecords
} from './record-walk.js'
import type { Segment } from './segment.js'
import { encodeFooter } from './segment-footer.js'
import { decodeShifts, ShiftTableWriter, Side, shifted } from './shift-table.js'
import { type LostFrames, RECORDS_BYTES_MAX, type RecordSource, type SegmentSummary } from './types.js'

/** The segment to assemble. Fields that are known are checked. It gets no footer if `fileLength` equals `dataLength`. */
export type WantedSegment = Pick<SegmentSummary, 'segment' | 'nextToken'> & Partial<SegmentSummary>

export interface AssemblyOptions {
  readonly wanted: WantedSegment
  /** In the order in which they are asked. */
  readonly sources: readonly RecordSource[]
  /** Gets the bytes of the file in order. They are right only if the assembly succeeds. */
  readonly write: (bytes: Buffer) => Promise<void>
  /**
   * Gives frames that take the place of events which no source has. Without it, such an event ends the assembly. With it, the records are
   * proved to be the right ones only if all their headers are left.
   */
  readonly fill?: ((lost: LostFrames) => Buffer) | undefined
  /** With `fill`: the events before this token are deleted, so the files of a source may begin here. */
  readonly deletedBefore?: number
  /** With `fill`: the segments that other members have offloaded. A record must end where each of them does, or nobody could serve it. */
  readonly stubs?: readonly SegmentSummary[]
}

/** The sources have intact records, but not those of the wanted segment: one of them has another version, or another history. */
export class ForeignRecordsError extends StorageDamagedError {}

interface Candidate {
  readonly source: RecordSource
  /** Begin where the wanted record should begin. */
  readonly bytes: Buffer
}

/**
 * Builds the file of a segment from the records of several sources, each of which may be corrupt, incomplete, or cut into other segments.
 * Every event is verified, and the checksum over all record headers proves that the result is the wanted segment.
 */
export class SegmentAssembly {
  #shifts: Buffer | undefined
  #lostEvents = 0
  /** Over the record headers as they were before any placeholder; undefined once one of them is lost. */
  #originalHeaders: ChecksumChain | undefined = new ChecksumChain()
  /** By token: where the first records of `stubs` are. */
  readonly #stubStarts = new Map<number, number>()
  #last = { logIndex: 0, logTerm: 0, storedAtMs: 0 }

  constructor(
    /** Empty. Afterwards it describes the new file. */
    private readonly next: Segment,
    private readonly options: AssemblyOptions
  ) {
    next.index = new BlockIndex(next.firstToken)
  }

  /** Throws a StorageDamagedError when the sources do not have the segment between them. Returns the footer, which was written too. */
  async run(): Promise<Buffer> {
    const { next } = this
    const { wanted, write, fill } = this.options
    const table = wanted.version ? await this.#shiftTable() : undefined
    while (next.nextToken < wanted.nextToken) await write(await this.#nextRecords())
    const isActive = wanted.dataLength !== undefined && wanted.dataLength === wanted.fileLength
    // Placeholders alone need no table, because they are where the indexes expect them.
    if (wanted.version && table === undefined && this.#lostEvents < wanted.nextToken - wanted.segment)
      throw new StorageDamagedError('no source has its table of moved events')
    next.version = wanted.version ?? 0
    const shifts = next.version > 0 ? [table ?? new ShiftTableWriter().encode()] : []
    const footer = Buffer.concat(isActive ? [] : [...shifts, encodeFooter(next)])
    if (!isActive) next.seal(footer.length)
    const { recordsCrc = next.recordsCrc, fileLength = next.fileLength } = wanted
    // A member that has accepted the loss earlier has other headers too, so a difference counts only against a named folder.
    const isForeign =
      fill === undefined
        ? recordsCrc !== next.recordsCrc || fileLength !== next.fileLength
        : this.options.sources.some(({ origin }) => origin === 'named') &&
          (this.#originalHeaders?.value ?? recordsCrc) !== recordsCrc
    if (isForeign) throw new ForeignRecordsError('the sources have other records than this segment had')
    await write(footer)
    return footer
  }

  async #shiftTable(): Promise<Buffer | undefined> {
    for (const source of this.options.sources) {
      const table = await source.shifts(this.options.wanted)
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
      const first = await source.records(token, 0, RECORDS_BYTES_MAX)
      if (first.length === 0) continue
      const bytes = await extended({ source, bytes: first }, token, headerOf(first, token)?.length ?? 0)
      const head = candidates.map(({ bytes }) => bytes).find(bytes => headerOf(bytes, token))
      const isOther =
        headerOf(bytes, token) && head?.compare(bytes, 0, RECORD_HEADER_BYTES, 0, RECORD_HEADER_BYTES)
      if (isOther) {
        otherVersions.push(bytes)
        continue
      }
      // A later source may have another version of the following records, so it only stands in for the corrupt one.
      const length = this.#addIntact(bytes, candidates.length > 0 ? 1 : Number.POSITIVE_INFINITY)
      for (let at = 0; at < length; at += decodeRecordHeader(bytes, at)!.length)
        this.#originalHeaders?.add(bytes, at + RECORD_CHECKSUMS_AT)
      if (length > 0) return bytes.subarray(0, length)
      candidates.push({ source, bytes })
    }
    const records = await this.#merge(candidates, otherVersions)
    if (this.#addIntact(records, Number.POSITIVE_INFINITY) < records.length)
      throw new ForeignRecordsError('a record ends beyond the segment')
    return records
  }

  /** Adds the intact records with which the bytes begin, and returns their length. */
  #addIntact(bytes: Buffer, recordsMax: number): number {
    const { next } = this
    let offset = 0
    for (let records = 0; records < recordsMax; records++) {
      const record = bytes.subarray(offset)
      const header = headerOf(record, next.nextToken)
      if (header === undefined || next.nextToken + header.count > this.options.wanted.nextToken) break
      if (!isIntactRecord(record, header)) break
      if (this.options.stubs?.some(({ segment }) => segment === next.nextToken))
        this.#stubStarts.set(next.nextToken, next.dataLength)
      next.add({ ...header, events: record.subarray(RECORD_HEADER_BYTES, header.length) }, record, 0)
      this.#last = header
      offset += header.length
    }
    return offset
  }

  /** No source has the next record intact. */
  async #merge(candidates: readonly Candidate[], otherVersions: readonly Buffer[]): Promise<Buffer> {
    const { nextToken: token, dataLength: position } = this.next
    const heads = candidates.map(({ bytes }) => bytes.subarray(0, RECORD_HEADER_BYTES))
    const head = [...heads, ...heads.flatMap(bytes => corrected(bytes, token) ?? [])].find(bytes =>
      headerOf(bytes, token)
    )
    if (head === undefined) return this.#replaceRecords(candidates)
    this.#originalHeaders?.add(head, RECORD_CHECKSUMS_AT)
    const header = headerOf(head, token)!
    const copies = await Promise.all(candidates.map(candidate => extended(candidate, token, header.length)))
    const { record, corrupt } = mergeFrames(copies, header)
    head.copy(record)
    for (const version of corrupt.length > 0 ? otherVersions : []) {
      const completed = completeFromVersion({ record, corrupt }, header, version)
      if (completed !== undefined) return completed
    }
    for (const { index, count, offset, end } of corrupt) {
      const lost = { firstToken: token + index, count, position: position + offset, length: end - offset }
      this.#fill(lost, header.storedAtMs).copy(record, offset)
    }
    return corrupt.length === 0 ? record : encodeRecord(header, record.subarray(RECORD_HEADER_BYTES))
  }

  /** No source has the next record header. As few records as possible take the place of everything up to the next valid one. */
  async #replaceRecords(candidates: readonly Candidate[]): Promise<Buffer> {
    const { nextToken: token, dataLength: position } = this.next
    const { wanted, fill, deletedBefore = 0 } = this.options
    if (fill === undefined || wanted.dataLength === undefined) throw noIntactCopy(token)
    this.#originalHeaders = undefined
    let to = { position: wanted.dataLength - position, token: wanted.nextToken }
    for (const { source } of candidates) {
      const window = new ByteWindow((offset, length) => source.records(token, offset, length))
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
      const place = {
        position: from.position + RECORD_HEADER_BYTES,
        length: to.position - from.position - RECORD_HEADER_BYTES
      }
      return encodeRecord(
        { ...this.#last, ...lost },
        this.#fill({ ...lost, ...place }, this.#last.storedAtMs)
      )
    })
    return Buffer.concat(records)
  }

  /** Returns the ends of stubs between the next record and `end`, in order. A stub ends `dataLength` bytes after its first record. */
  async #stubEndsBefore(end: RecordBoundary): Promise<RecordBoundary[]> {
    const { nextToken: token, dataLength: position } = this.next
    const { wanted, stubs = [] } = this.options
    // Without its table, a rewritten segment is one record in which events are where they were first written.
    if (wanted.version && this.#shifts === undefined) return []
    const ends: RecordBoundary[] = []
    const starts = new Map([...this.#stubStarts, [token, position]])
    for (const { segment, nextToken, dataLength } of stubs.toSorted((a, b) => a.nextToken - b.nextToken)) {
      const last = ends.at(-1) ?? { token, position }
      if (nextToken <= last.token || nextToken >= end.token) continue
      const earlierBytes =
        segment < wanted.segment ? await this.#lengthOfRecords(segment, wanted.segment) : undefined
      const start = earlierBytes === undefined ? starts.get(segment) : -earlierBytes
      if (start === undefined || start + dataLength <= last.position || start + dataLength >= end.position)
        continue
      ends.push({ token: nextToken, position: start + dataLength })
      starts.set(nextToken, start + dataLength)
    }
    return ends
  }

  /** Bytes of the records with `from` ≤ token < `to`; undefined unless the sources have all their headers. */
  async #lengthOfRecords(from: number, to: number): Promise<number | undefined> {
    let length = 0
    let token = from
    for (let before = -1; before < token && token < to; ) {
      before = token
      for (const source of this.options.sources) {
        let bytes = await source.records(token, 0, RECORDS_BYTES_MAX)
        for (let header = headerOf(bytes, token); header && token < to; header = headerOf(bytes, token)) {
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
    if (fill === undefined) throw noIntactCopy(lost.firstToken)
    this.#lostEvents += lost.count
    const currentPositionOf = (original: number) => shifted(this.#shifts, original, Side.original)
    return fill({ ...lost, storedAtMs, currentPositionOf })
  }
}

/** Reads on until the candidate has `length` bytes, or its source has no more. */
export async function extended({ source, bytes }: Candidate, token: number, length: number): Promise<Buffer> {
  const pieces = [bytes]
  for (let offset = bytes.length; offset < length; offset += pieces.at(-1)!.length) {
    pieces.push(await source.records(token, offset, Math.min(RECORDS_BYTES_MAX, length - offset)))
    if (pieces.at(-1)!.length === 0) break
  }
  return pieces.length === 1 ? bytes : Buffer.concat(pieces)
}

/** Undoes one flipped bit. A wrong guess would have to match the header's checksum, that of its frames, and that of the segment. */
function corrected(head: Buffer, token: number): Buffer | undefined {
  return withOneBitCorrected(head, guess => headerOf(guess, token) !== undefined)
}

function encodeRecord(fields: Omit<RecordHeader, 'length' | 'framesCrc'>, events: Buffer): Buffer {
  return Buffer.concat([new RecordHeaderEncoder().encode({ ...fields, events }, framesCrcOf(events)), events])
}

function noIntactCopy(token: number): Error {
  return new StorageDamagedError(`no source has an intact copy of event ${token}`)
}
