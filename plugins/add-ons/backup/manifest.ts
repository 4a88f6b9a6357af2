import { join } from 'node:path'
import type { GroupPosition } from '../../../src/consensus/index.js'
import type { GroupCheckpoint, KeySet, PortableCheckpoint } from '../../../src/eventstore/index.js'
import type { FileSystem, SegmentSummary } from '../../../src/storage/index.js'
import { BackupFileError, sha256Of, writeFile } from './files.js'
import type { BackupGap } from './gaps.js'

/** Version of the backup format that this release writes, and the newest that it can read. */
export const FORMAT_VERSION = 2
/** The manifest is stored twice, because a restore is impossible without it. In a directory, each file has a SHA-256 line, followed by the JSON. */
export const MANIFEST_FILES = ['manifest', 'manifest.copy'] as const
/** Marker file that exists while a backup is being written or removed. It contains the `owner`. */
export const INCOMPLETE_FILE = 'incomplete'
export const CONTEXTS_DIRECTORY = 'contexts'
export const CHECKSUM_LINE_BYTES = 65
/** Enough for about 700,000 event files. */
export const MANIFEST_BYTES_MAX = 256 * 1024 * 1024

/** Describes a backup, and holds all of its data except events and keys (docs/adr/0015-backups.md). Stored as JSON. */
export interface Manifest {
  readonly format: number
  /** The Myelin version that wrote the backup. */
  readonly version: string
  readonly node: string
  /** Cluster ID and member ID of the node. A node reuses only the files of its own backups. */
  readonly owner: string
  /** Start of the backup, in milliseconds since the epoch. Everything acknowledged earlier is included, except for `gaps`. */
  readonly takenAtMs: number
  /** Empty if the backup is current. */
  readonly gaps: readonly BackupGap[]
  /** Messages for the operator, including descriptions of `gaps`. */
  readonly warnings: readonly string[]
  /** The checkpoint of `_admin`: nodes, groups, contexts, applications and users. */
  readonly admin: GroupCheckpoint
  readonly contexts: readonly ContextManifest[]
  /** The contexts that pruning has removed. Each is also in `gaps`. Absent unless the backup has been reduced. */
  readonly removedContexts?: readonly string[]
  /** The keys with which its blocks are encrypted, in base64, by id. Present exactly if the backup is sealed. Never print them. */
  readonly dataKeys?: Readonly<Record<string, string>> | undefined
  /** In a bucket, the blocks from which the lists of files were read. */
  readonly pages?: readonly string[]
}

/** The manifest entry for one context. */
export interface ContextManifest {
  readonly name: string
  readonly group: number
  readonly position: GroupPosition
  readonly checkpoint: PortableCheckpoint
  /** The clients that had an event stream open on the node. */
  readonly readers: readonly string[]
  /** The full segments in token order, followed by the active segment. */
  readonly segments: readonly SegmentFile[]
  /** For each set of keys: a dump, and then the changes and the parts of the next dump, in the order in which they were written. */
  readonly keys: readonly KeyFile[]
  /** The id of the node's marks in its change log, with which the next backup can continue `keys`. */
  readonly mark?: string
  readonly indexes?: readonly IndexFile[]
}

export interface BackupFile {
  /** Path relative to the backup directory, with `/` as the separator. */
  readonly path: string
  readonly bytes: number
  /** The hash of the content. In a bucket with format 2, it is that of `blocks`, joined by commas. */
  readonly sha256: string
  /** In a bucket, the references to its blocks; see `block-pool.ts`, and `old-block-pool.ts` for format 1. */
  readonly blocks?: readonly string[]
}

export interface SegmentFile extends BackupFile {
  readonly summary: SegmentSummary
}

/** Items from `encodeKeyChange`. */
export interface KeyFile extends BackupFile {
  /** Absent in format 1, which has one dump of all keys. */
  readonly set?: KeySet
  /** Absent in a part of the dump. A restore applies `changes` to that, and ignores `nextDump`. */
  readonly kind?: 'changes' | 'nextDump'
  /** In a part of the next dump, the key after which that continues, in base64. Absent in its last part. */
  readonly lastKey?: string
}

/** A file that a node could rebuild from the events. */
export interface IndexFile extends BackupFile {
  /** Its path in the context's directory on a node. */
  readonly name: string
}

/** Returns all files of a context. */
export function contextFiles({ segments, keys, indexes = [] }: ContextManifest): BackupFile[] {
  return [...segments, ...keys, ...indexes]
}

/** Returns the files without which a context cannot be restored. */
export function essentialFiles({ segments, keys }: ContextManifest): BackupFile[] {
  return [...segments, ...keys.filter(({ kind }) => kind !== 'nextDump')]
}

/** Returns the name of an index file in a backup, where a context has no subdirectories. */
export function flatName({ name }: Pick<IndexFile, 'name'>): string {
  return name.replace('/', '.')
}

export function bytesOf(files: readonly Pick<BackupFile, 'bytes'>[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Returns the name of each context's directory within `CONTEXTS_DIRECTORY`. */
export function contextDirectoriesOf({ contexts }: Manifest): string[] {
  return contexts.map(({ segments }) => segments[0]!.path.split('/')[1]!)
}

/** Returns whether a directory with these entries has a copy of the manifest. */
export function hasManifest(names: readonly string[]): boolean {
  return MANIFEST_FILES.some(name => names.includes(name))
}

/** Returns the gaps that a backup had when it was taken, for all contexts that pruning has not removed since. */
export function originalGaps({
  gaps,
  removedContexts = []
}: Pick<Manifest, 'gaps' | 'removedContexts'>): BackupGap[] {
  const removed = new Set(removedContexts)
  return gaps.filter(({ context }) => !removed.has(context))
}

/** Writes and fsyncs both copies of the manifest. The caller must fsync the directory. */
export async function writeManifest(fs: FileSystem, directory: string, manifest: Manifest): Promise<void> {
  const content = encodeManifest(manifest)
  for (const name of MANIFEST_FILES) await writeFile(fs, join(directory, name), [content])
}

export function encodeManifest(manifest: Manifest): Buffer {
  return withChecksum(`${JSON.stringify(manifest, undefined, 1)}\n`)
}

/** Puts a line with the SHA-256 of a text before it. */
export function withChecksum(text: string): Buffer {
  return Buffer.from(`${sha256Of(text)}\n${text}`)
}

/** The inverse of `withChecksum`. Returns undefined if the checksum does not match. */
export function withoutChecksum(bytes: Buffer): Buffer | undefined {
  const text = bytes.subarray(CHECKSUM_LINE_BYTES)
  return bytes.toString('latin1', 0, CHECKSUM_LINE_BYTES) === `${sha256Of(text)}\n` ? text : undefined
}

/** Returns the unvalidated JSON of a manifest file that has a checksum line. Throws a BackupFileError. */
export function parseManifestFile(bytes: Buffer, valuesMax = Number.POSITIVE_INFINITY): unknown {
  if (bytes.length > MANIFEST_BYTES_MAX)
    throw new BackupFileError(`is larger than ${MANIFEST_BYTES_MAX} bytes`)
  const json = withoutChecksum(bytes)
  if (json === undefined) throw new BackupFileError('does not match its checksum')
  return parseJson(json, valuesMax)
}

/** Throws a BackupFileError. The time and the memory that parsing takes depend on the number of values, which is therefore checked first. */
export function parseJson(json: Buffer, valuesMax: number): unknown {
  let values = 0
  if (json.length > valuesMax)
    for (const separator of Buffer.from(',{['))
      for (let at = json.indexOf(separator); at >= 0; at = json.indexOf(separator, at + 1))
        if (++values > valuesMax) throw new BackupFileError('is too large to be read without authentication')
  try {
    return JSON.parse(json.toString('utf8'))
  } catch {
    throw new BackupFileError('is not valid JSON')
  }
}
