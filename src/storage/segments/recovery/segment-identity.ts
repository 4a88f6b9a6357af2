import { type FileSystem, openIfExists } from '../../file-system.js'
import { decodeRecordHeader, RECORD_HEADER_BYTES } from '../format/record-header.js'
import { readUnverified } from '../repair/corruption-scan.js'
import { isSameSegment } from '../segment-summary.js'
import type { ManifestEntry, SegmentSummary } from '../types.js'

/**
 * Returns an id for the transaction whose record is at the start of `bytes`, or undefined if the header is invalid. The id is the same on
 * all replicas and in all versions of a segment, but differs between diverged histories.
 */
export function decodeTransactionId(bytes: Buffer): string | undefined {
  const header = bytes.length < RECORD_HEADER_BYTES ? undefined : decodeRecordHeader(bytes, 0)
  return header && [header.firstToken, header.logIndex, header.logTerm, header.storedAtMs].join()
}

/** Returns the id of the first transaction in a file, or undefined if the file is missing, is a stub, or starts with a corrupt header. */
export async function readFirstTransactionId(fs: FileSystem, path: string): Promise<string | undefined> {
  const file = await openIfExists(fs, path)
  const bytes = await (file && readUnverified(file, 0, RECORD_HEADER_BYTES).finally(() => file.close()))
  return bytes && decodeTransactionId(bytes)
}

/**
 * Returns whether a sealed file is the one that the manifest expects, or a later version of that file. A later version is valid, because a
 * transformation replaces files before it updates the manifest. Treating it as corrupt would trigger a repair that restores erased content.
 */
export async function matchesManifest(
  fs: FileSystem,
  file: { readonly path: string; readonly summary: SegmentSummary; readonly isStub: boolean },
  entries: readonly ManifestEntry[]
): Promise<boolean> {
  const { path, summary, isStub } = file
  if (entries.length === 0 || entries.some(entry => isSameSegment(summary, entry))) return true
  const earlier = entries.find(entry => isLaterVersion(summary, entry))
  if (earlier === undefined) return false
  const { firstTransaction } = earlier
  return (
    isStub || firstTransaction === undefined || firstTransaction === (await readFirstTransactionId(fs, path))
  )
}

function isLaterVersion(file: SegmentSummary, entry: SegmentSummary): boolean {
  const hasSameTokens = file.segment === entry.segment && file.nextToken === entry.nextToken
  return hasSameTokens && (file.version ?? 0) > (entry.version ?? 0)
}
