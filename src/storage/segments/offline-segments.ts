import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type DeletionEvidence, unlinkEventFile } from '../event-file-guard.js'
import type { FileSystem, OpenFile } from '../file-system.js'
import { StorageCorruptionError } from '../storage-errors.js'
import { TRAILER_BYTES } from './format/segment-footer.js'
import { decodeStub } from './format/segment-stub.js'
import { type RecordVisitor, scanRecords } from './read/record-scan.js'
import { matchesManifest } from './recovery/segment-identity.js'
import { findUncheckpointedTransactions } from './recovery/uncheckpointed-transactions.js'
import { ReadAheadBuffer, walkRecords } from './repair/record-walk.js'
import { PROBE_FILE, parseSegmentFileName, segmentPath, TEMPORARY_FILES } from './segment.js'
import { corruptSegmentError } from './segment-errors.js'
import { createExactReader, decodeTrailerSummary, verifySegment } from './segment-summary.js'
import type {
  ManifestEntry,
  RecordSource,
  SegmentCheckpoint,
  SegmentDirectory,
  SegmentSummary,
  TransactionRecord
} from './types.js'

/** Identifies a transaction by its log entry. If two stores have a stamp in common, their histories match up to that point (Raft §5.3). */
export type TransactionHeader = Omit<TransactionRecord, 'events'>

/** The summary of a segment file, as found by `OfflineSegments.describe`. It is stored as JSON in the manifest of a preserved store. */
export interface OfflineSegment extends SegmentSummary {
  /** Set if the segment is offloaded, so that this node has only a stub. */
  readonly isDropped?: true
}

/** Inspects and verifies the event files in a directory. Unlike `EventSegments.open`, it never truncates to a checkpoint. */
export class OfflineSegments {
  constructor(private readonly location: SegmentDirectory) {}

  /**
   * Fsyncs the data beyond the checkpoint and returns a summary of each file, in token order. `expected` holds the known summaries of
   * sealed files. If one of those files is missing, corrupt or outdated, its known summary is returned instead. A file with a corrupt
   * footer and no known summary is omitted.
   */
  async describe(
    checkpoint: SegmentCheckpoint,
    expected: readonly ManifestEntry[] = []
  ): Promise<OfflineSegment[]> {
    const later = await findUncheckpointedTransactions(this.location, checkpoint, () => {})
    // Include the checkpoint's own segment even if it has no new records, because its footer may have been written since.
    const unsynced = (await this.#firstTokens()).filter(token => token >= checkpoint.segment)
    for (const segment of unsynced) await this.#withFile(segment, file => file.sync(), 'write')
    const { segment, length, nextToken, recordsCrc = 0 } = later?.end ?? checkpoint
    const sealed: OfflineSegment[] = []
    const present = await this.#firstTokens()
    const tokens = [...new Set([...present, ...expected.map(one => one.segment)])].sort((a, b) => a - b)
    for (const token of tokens.filter(token => token < segment)) {
      const found = present.includes(token) ? await this.#withFile(token, readSummary) : undefined
      const valid = expected.filter(one => one.segment === token)
      const file = found && {
        path: segmentPath(this.location, token),
        summary: found,
        isStub: found.isDropped === true
      }
      const summary = file && (await matchesManifest(this.location.fs, file, valid)) ? found : valid[0]
      if (summary === undefined) continue
      // No checkpoint has fsynced this footer, so a power failure may have torn it.
      const isTorn = token >= checkpoint.segment && !(await this.#isIntact(summary))
      if (isTorn) return [...sealed, { ...summary, fileLength: summary.dataLength }]
      sealed.push(summary)
    }
    return [...sealed, { segment, nextToken, dataLength: length, fileLength: length, recordsCrc }]
  }

  /** Reads every byte of the files. Throws StorageCorruptionError unless they match what `describe` returned for this checkpoint. */
  async verify(summaries: readonly OfflineSegment[], checkpoint: SegmentCheckpoint): Promise<void> {
    const found = await this.#firstTokens()
    const last = summaries.at(-1)!
    const stray = found.find(token => token < last.segment && !summaries.some(one => one.segment === token))
    if (stray !== undefined)
      throw this.#corruptionError(stray, 'it has no valid footer, or belongs to another store')
    for (const summary of summaries.filter(({ dataLength }) => dataLength > 0)) {
      const { segment, recordsCrc } = summary
      if (!found.includes(segment)) throw this.#corruptionError(segment, 'the file is missing')
      if (summary.isDropped) await this.#verifyStub(summary)
      else if (summary !== last)
        await verifySegment(this.location.fs, segmentPath(this.location, segment), summary)
      else if ((await this.scan(summary, () => {})).recordsCrc !== recordsCrc)
        throw this.#corruptionError(segment, 'the file contains different events')
    }
    if ((await this.describe(checkpoint)).at(-1)!.nextToken !== last.nextToken)
      throw this.#corruptionError(last.segment, 'the files contain more events than expected')
  }

  async #verifyStub(expected: OfflineSegment): Promise<void> {
    const found = await this.#withFile(expected.segment, readSummary)
    if (!isDeepStrictEqual(found, expected))
      throw this.#corruptionError(expected.segment, 'the stub has changed')
  }

  async #isIntact(summary: SegmentSummary): Promise<boolean> {
    try {
      await verifySegment(this.location.fs, segmentPath(this.location, summary.segment), summary)
      return true
    } catch (error) {
      if (error instanceof StorageCorruptionError) return false
      throw error
    }
  }

  /** Verifies and visits the records that the summary covers. The file may contain more. */
  scan({ segment, dataLength }: SegmentSummary, visit: RecordVisitor) {
    return this.#withFile(segment, file =>
      scanRecords(
        { path: file.path, firstToken: segment, length: dataLength, read: createExactReader(file) },
        visit
      )
    )
  }

  async #firstTokens(): Promise<number[]> {
    const { fs, directory, suffix } = this.location
    return (await fs.list(directory)).flatMap(name => parseSegmentFileName(name, suffix) ?? [])
  }

  async #withFile<T>(segment: number, use: (file: OpenFile) => Promise<T>, mode: 'read' | 'write' = 'read') {
    const file = await this.location.fs.open(segmentPath(this.location, segment), mode)
    return use(file).finally(() => file.close())
  }

  #corruptionError(segment: number, detail: string): Error {
    return corruptSegmentError(segmentPath(this.location, segment), 0, detail)
  }
}

/** Returns the stamp of the transaction that contains the token. `scan` must visit the records of the token's segment. */
export async function findTransactionHeader(
  token: number,
  scan: (visit: (record: TransactionRecord) => void) => Promise<unknown>
): Promise<TransactionHeader | undefined> {
  let found: TransactionHeader | undefined
  await scan(({ firstToken, count, logIndex, logTerm, storedAtMs }) => {
    if (firstToken <= token) found = { firstToken, count, logIndex, logTerm, storedAtMs }
  })
  return found
}

/** Returns the stamp of the transaction that contains the token, or undefined if its record header is corrupt. Does not verify events. */
export async function readTransactionHeader(
  source: RecordSource,
  { firstToken, nextToken }: { readonly firstToken: number; readonly nextToken: number },
  token: number
): Promise<TransactionHeader | undefined> {
  const window = new ReadAheadBuffer((offset, length) => source.records(firstToken, offset, length))
  const limit = { position: Number.POSITIVE_INFINITY, token: nextToken }
  for await (const { end, header } of walkRecords(window, { position: 0, token: firstToken }, limit)) {
    if (end.token <= token) continue
    if (header === undefined) break
    const { count, logIndex, logTerm, storedAtMs } = header
    return { firstToken: header.firstToken, count, logIndex, logTerm, storedAtMs }
  }
  return undefined
}

async function readSummary(file: OpenFile): Promise<OfflineSegment | undefined> {
  const fileLength = await file.size()
  const bytes = Buffer.allocUnsafe(Math.min(TRAILER_BYTES, fileLength))
  await createExactReader(file)(bytes, fileLength - bytes.length)
  const stub = decodeStub(bytes)
  return stub === undefined ? decodeTrailerSummary(bytes, fileLength) : { ...stub, isDropped: true }
}

/**
 * Deletes all segments in a directory, and then the directory itself if it is empty. The deletion is fsynced. Otherwise, files could
 * reappear after a power failure, and the next context in this directory would treat them as its own.
 */
export async function removeSegments(
  { fs, directory, suffix }: SegmentDirectory,
  evidence: DeletionEvidence
): Promise<void> {
  const names = await fs.list(directory)
  const ours = names.filter(
    name => TEMPORARY_FILES.includes(name) || parseSegmentFileName(name, suffix) !== undefined
  )
  for (const name of ours) {
    const path = join(directory, name)
    await (TEMPORARY_FILES.includes(name) ? fs.remove(path) : unlinkEventFile(fs, path, evidence))
  }
  if (names.length > 0) await fs.syncDirectory(directory)
  if (ours.length === names.length) await fs.removeIfEmpty(directory)
}

/**
 * Checks that a file can be created, written, fsynced and removed in a context's directory, and rejects otherwise. Without this check, a
 * replica on a failed disk would rejoin its group each time it is reopened, only to fail and leave again.
 */
export async function checkDirectoryWritable(fs: FileSystem, directory: string): Promise<void> {
  const path = join(directory, PROBE_FILE)
  await fs.createDirectory(directory)
  await fs.remove(path)
  const file = await fs.open(path, 'create')
  try {
    await file.write([Buffer.from('probe\n')], 0)
    await file.sync()
  } finally {
    await file.close()
    await fs.remove(path)
  }
  await fs.syncDirectory(directory)
}
