import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { OpenFile } from '../file-system.js'
import { StorageDamagedError } from '../log-storage.js'
import { findLaterTransactions, type SegmentDirectory } from './later-transactions.js'
import { type RecordVisitor, scanRecords } from './record-scan.js'
import { LocalRecordSource } from './record-source.js'
import { ByteWindow, walkRecords } from './record-walk.js'
import { parseSegmentFileName, segmentFileName } from './segment.js'
import { damaged } from './segment-damage.js'
import { TRAILER_BYTES } from './segment-footer.js'
import { matchesManifest } from './segment-identity.js'
import { rebuildSegment, repairClosedFile } from './segment-repair.js'
import { decodeStub } from './segment-stub.js'
import { reader, summaryInTrailer, verifySegment } from './segment-summary.js'
import { surveySegment } from './segment-survey.js'
import type {
  ManifestEntry,
  QuarantineFile,
  RecordSource,
  SegmentCheckpoint,
  SegmentSummary,
  TransactionRecord
} from './types.js'

/** Identifies a transaction by its log entry. Two stores that share a stamp have the same history up to that point (Raft §5.3). */
export type TransactionStamp = Omit<TransactionRecord, 'events'>

/** The summary of a segment file, as found by `OfflineSegments.describe`. It is stored as JSON in the manifest of a preserved store. */
export interface ClosedSegment extends SegmentSummary {
  /** Set if the segment is offloaded, so that this node has only a stub. */
  readonly isDropped?: true
}

/**
 * Inspects, verifies and repairs the event files in a directory without opening them as a store, which would truncate them to a checkpoint.
 */
export class ClosedSegments {
  constructor(private readonly place: SegmentDirectory) {}

  /**
   * Fsyncs the data beyond the checkpoint and returns a summary of each file, in token order. `expected` lists what the sealed files should
   * contain, where known, and takes precedence over a file that is missing, corrupt or outdated. Any other file with a corrupt footer is
   * omitted.
   */
  async describe(
    checkpoint: SegmentCheckpoint,
    expected: readonly ManifestEntry[] = []
  ): Promise<ClosedSegment[]> {
    const later = await findLaterTransactions(this.place, checkpoint, () => {})
    // The checkpoint's segment may have gained nothing but its footer since the checkpoint.
    const unsynced = (await this.#firstTokens()).filter(token => token >= checkpoint.segment)
    for (const segment of unsynced) await this.#withFile(segment, file => file.sync(), 'write')
    const { segment, length, nextToken, recordsCrc = 0 } = later?.end ?? checkpoint
    const full: ClosedSegment[] = []
    const present = await this.#firstTokens()
    const tokens = [...new Set([...present, ...expected.map(one => one.segment)])].sort((a, b) => a - b)
    for (const token of tokens.filter(token => token < segment)) {
      const found = present.includes(token) ? await this.#withFile(token, fromFooter) : undefined
      const valid = expected.filter(one => one.segment === token)
      const file = found && { path: this.#path(token), summary: found, isStub: found.isDropped === true }
      const summary = file && (await matchesManifest(this.place.fs, file, valid)) ? found : valid[0]
      if (summary === undefined) continue
      // A power failure may have torn a footer that no checkpoint had fsynced.
      const isTorn = token >= checkpoint.segment && !(await this.#isIntact(summary))
      if (isTorn) return [...full, { ...summary, fileLength: summary.dataLength }]
      full.push(summary)
    }
    return [...full, { segment, nextToken, dataLength: length, fileLength: length, recordsCrc }]
  }

  /** Reads every byte of the files. Throws StorageCorruptionError unless they match what `describe` returned for this checkpoint. */
  async verify(summaries: readonly ClosedSegment[], checkpoint: SegmentCheckpoint): Promise<void> {
    const found = await this.#firstTokens()
    const last = summaries.at(-1)!
    const stray = found.find(token => token < last.segment && !summaries.some(one => one.segment === token))
    if (stray !== undefined) throw this.#damaged(stray, 'it has no valid footer, or belongs to another store')
    for (const summary of summaries.filter(({ dataLength }) => dataLength > 0)) {
      const { segment, recordsCrc } = summary
      if (!found.includes(segment)) throw this.#damaged(segment, 'the file is missing')
      if (summary.isDropped) await this.#verifyStub(summary)
      else if (summary !== last) await verifySegment(this.place.fs, this.#path(segment), summary)
      else if ((await this.scan(summary, () => {})).recordsCrc !== recordsCrc)
        throw this.#damaged(segment, 'the file contains different events')
    }
    if ((await this.describe(checkpoint)).at(-1)!.nextToken !== last.nextToken)
      throw this.#damaged(last.segment, 'the files contain more events than expected')
  }

  /**
   * Rebuilds the files that are corrupt or missing. Throws StorageCorruptionError unless every event is intact in the files or in a source.
   */
  async repair(
    summaries: readonly ClosedSegment[],
    {
      sources,
      quarantineFile
    }: { readonly sources: readonly RecordSource[]; readonly quarantineFile: QuarantineFile }
  ): Promise<void> {
    const { fs, directory, suffix } = this.place
    for (const expected of summaries.filter(({ dataLength, isDropped }) => dataLength > 0 && !isDropped)) {
      const path = this.#path(expected.segment)
      if ((await surveySegment(fs, path, expected)) === undefined) continue
      const own = LocalRecordSource.inDirectory(fs, directory, [suffix])
      await repairClosedFile({ fs, quarantineFile }, { path, expected }, rebuilt =>
        rebuildSegment(fs, { wanted: expected, path: rebuilt, sources: [own, ...sources] })
      )
    }
  }

  /** Returns the stamp of the last transaction, or undefined if there are no events or the last segment is offloaded. */
  async lastStamp(summaries: readonly ClosedSegment[]): Promise<TransactionStamp | undefined> {
    const summary = summaries.findLast(({ dataLength }) => dataLength > 0)
    if (summary === undefined || summary.isDropped) return undefined
    return stampAt(summary.nextToken - 1, visit => this.scan(summary, visit))
  }

  async #verifyStub(expected: ClosedSegment): Promise<void> {
    const found = await this.#withFile(expected.segment, fromFooter)
    if (!isDeepStrictEqual(found, expected)) throw this.#damaged(expected.segment, 'the stub has changed')
  }

  async #isIntact(summary: SegmentSummary): Promise<boolean> {
    try {
      await verifySegment(this.place.fs, this.#path(summary.segment), summary)
      return true
    } catch (error) {
      if (error instanceof StorageDamagedError) return false
      throw error
    }
  }

  /** Verifies and visits the records that the summary covers. The file may contain more. */
  scan({ segment, dataLength }: SegmentSummary, visit: RecordVisitor) {
    return this.#withFile(segment, file =>
      scanRecords({ path: file.path, firstToken: segment, length: dataLength, read: reader(file) }, visit)
    )
  }

  async #firstTokens(): Promise<number[]> {
    const { fs, directory, suffix } = this.place
    return (await fs.list(directory)).flatMap(name => parseSegmentFileName(name, suffix) ?? [])
  }

  async #withFile<T>(segment: number, use: (file: OpenFile) => Promise<T>, mode: 'read' | 'write' = 'read') {
    const file = await this.place.fs.open(this.#path(segment), mode)
    return use(file).finally(() => file.close())
  }

  #damaged(segment: number, what: string): Error {
    return damaged({ path: this.#path(segment), position: 0 }, what)
  }

  #path(segment: number): string {
    return join(this.place.directory, segmentFileName(segment, this.place.suffix))
  }
}

/** Returns the stamp of the transaction that contains the token. `scan` must visit the records of the token's segment. */
export async function stampAt(
  token: number,
  scan: (visit: (record: TransactionRecord) => void) => Promise<unknown>
): Promise<TransactionStamp | undefined> {
  let found: TransactionStamp | undefined
  await scan(({ firstToken, count, logIndex, logTerm, storedAtMs }) => {
    if (firstToken <= token) found = { firstToken, count, logIndex, logTerm, storedAtMs }
  })
  return found
}

/** Returns the stamp of the transaction that contains the token, or undefined if its record header is corrupt. Does not verify events. */
export async function stampInHeader(
  source: RecordSource,
  { firstToken, nextToken }: { readonly firstToken: number; readonly nextToken: number },
  token: number
): Promise<TransactionStamp | undefined> {
  const window = new ByteWindow((offset, length) => source.records(firstToken, offset, length))
  const limit = { position: Number.POSITIVE_INFINITY, token: nextToken }
  for await (const { end, header } of walkRecords(window, { position: 0, token: firstToken }, limit)) {
    if (end.token <= token) continue
    if (header === undefined) break
    const { count, logIndex, logTerm, storedAtMs } = header
    return { firstToken: header.firstToken, count, logIndex, logTerm, storedAtMs }
  }
  return undefined
}

async function fromFooter(file: OpenFile): Promise<ClosedSegment | undefined> {
  const fileLength = await file.size()
  const bytes = Buffer.allocUnsafe(Math.min(TRAILER_BYTES, fileLength))
  await reader(file)(bytes, fileLength - bytes.length)
  const stub = decodeStub(bytes)
  return stub === undefined ? summaryInTrailer(bytes, fileLength) : { ...stub, isDropped: true }
}
