import { join } from 'node:path'
import type { GroupPosition } from '../../../src/consensus/index.js'
import type { GroupCheckpoint, PortableCheckpoint } from '../../../src/eventstore/index.js'
import type { FileSystem, SegmentSummary } from '../../../src/storage/index.js'
import { sha256Of, writeFile } from './files.js'
import type { BackupGap } from './gaps.js'

/** Version of the backup format that this release writes, and the newest that it can read. */
export const FORMAT_VERSION = 1
/** The manifest is stored twice, because a restore is impossible without it. Each file has a SHA-256 line, followed by the JSON. */
export const MANIFEST_FILES = ['manifest', 'manifest.copy'] as const
/** Marker file that exists while a backup is being written or removed. It contains the `owner`. */
export const INCOMPLETE_FILE = 'incomplete'
export const CONTEXTS_DIRECTORY = 'contexts'
/** Enough for about 700,000 event files. */
export const MANIFEST_BYTES_MAX = 256 * 1024 * 1024

/** Describes a backup, and holds all of its data except events and keys (docs/adr/0015-backups.md). Stored as JSON. */
export interface Manifest {
  readonly format: number
  /** The Myelin version that wrote the backup. */
  readonly version: string
  readonly node: string
  /** Cluster ID and member ID of the node. A node ignores the backups of other owners when it reuses files or prunes. */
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
  readonly keys: readonly BackupFile[]
}

export interface BackupFile {
  /** Path relative to the backup directory, with `/` as the separator. */
  readonly path: string
  readonly bytes: number
  readonly sha256: string
  /** In a bucket, the names of all blocks but the last, whose name is `sha256` (ADR 69). */
  readonly blocks?: readonly string[]
}

export interface SegmentFile extends BackupFile {
  readonly summary: SegmentSummary
}

/** Returns all segment files and key files of a context. */
export function contextFiles({ segments, keys }: ContextManifest): BackupFile[] {
  return [...segments, ...keys]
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
export function originalGaps({ gaps, removedContexts = [] }: Manifest): BackupGap[] {
  return gaps.filter(({ context }) => !removedContexts.includes(context))
}

/** Writes and fsyncs both copies of the manifest. The caller must fsync the directory. */
export async function writeManifest(fs: FileSystem, directory: string, manifest: Manifest): Promise<void> {
  const content = encodeManifest(manifest)
  for (const name of MANIFEST_FILES) await writeFile(fs, join(directory, name), [content])
}

export function encodeManifest(manifest: Manifest): Buffer {
  const json = `${JSON.stringify(manifest, undefined, 1)}\n`
  return Buffer.from(`${sha256Of(json)}\n${json}`)
}

/** Returns the unvalidated JSON of a manifest file, or a description of the problem. */
export function parseManifestFile(bytes: Buffer): { json: unknown } | string {
  if (bytes.length > MANIFEST_BYTES_MAX) return `is larger than ${MANIFEST_BYTES_MAX} bytes`
  const json = bytes.subarray(bytes.indexOf('\n') + 1)
  const firstLine = bytes.toString('latin1', 0, bytes.length - json.length)
  if (firstLine !== `${sha256Of(json)}\n`) return 'does not match its checksum'
  try {
    return { json: JSON.parse(json.toString('utf8')) }
  } catch {
    return 'is not valid JSON'
  }
}
