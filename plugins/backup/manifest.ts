import { join } from 'node:path'
import type { GroupPosition } from '../../src/consensus/index.js'
import type { GroupCheckpoint, PortableCheckpoint } from '../../src/eventstore/index.js'
import type { FileSystem, SegmentSummary } from '../../src/storage/index.js'
import { readFile, sha256Of, writeFile } from './files.js'
import type { Gap } from './gaps.js'

export const FORMAT = 1
/** Two equal files, because nothing can be restored without the manifest. Each is a line with the SHA-256 of the rest, then JSON. */
export const MANIFEST_FILES = ['manifest', 'manifest.copy'] as const
/** This file exists while a backup is being written or removed. It contains the `owner`. */
export const INCOMPLETE_FILE = 'incomplete'
export const CONTEXTS_DIRECTORY = 'contexts'

/** Everything in a backup but events and keys (docs/adr/0015-backups.md). */
export interface Manifest {
  readonly format: number
  /** Of the program that wrote the backup. */
  readonly version: string
  readonly node: string
  /** Cluster and member id of the node. A node shares files with its own backups only, and removes no others. */
  readonly owner: string
  /** Milliseconds since the epoch. What was acknowledged before is in the backup, except for `gaps`. */
  readonly takenAtMs: number
  /** Empty if the backup is current. Absent up to version 0.3.0: use `gapsOf`. */
  readonly gaps?: readonly Gap[]
  /** Sentences for the operator, which also cover `gaps`. */
  readonly warnings: readonly string[]
  /** The checkpoint of `_admin`: nodes, groups, contexts, applications and users. */
  readonly admin: GroupCheckpoint
  readonly contexts: readonly SavedContext[]
}

export interface SavedContext {
  readonly name: string
  readonly group: number
  readonly position: GroupPosition
  readonly checkpoint: PortableCheckpoint
  /** Who had an event stream open on the node. */
  readonly readers: readonly string[]
  /** Full segments in order, then the active one. */
  readonly segments: readonly SegmentFile[]
  readonly keys: readonly BackupFile[]
}

export interface BackupFile {
  /** Below the folder of the backup, with `/`. */
  readonly path: string
  readonly bytes: number
  readonly sha256: string
}

export interface SegmentFile extends BackupFile {
  readonly summary: SegmentSummary
}

export function filesOf({ segments, keys }: SavedContext): BackupFile[] {
  return [...segments, ...keys]
}

export async function writeManifest(fs: FileSystem, folder: string, manifest: Manifest): Promise<void> {
  const json = `${JSON.stringify(manifest, undefined, 1)}\n`
  for (const name of MANIFEST_FILES)
    await writeFile(fs, join(folder, name), [Buffer.from(`${sha256Of(json)}\n${json}`)])
}

/** Undefined: the content does not match its checksum. Rejects if the file cannot be read. */
export async function readManifest(fs: FileSystem, path: string): Promise<Manifest | undefined> {
  const bytes = await readFile(fs, path)
  const json = bytes.subarray(bytes.indexOf('\n') + 1)
  const firstLine = bytes.toString('latin1', 0, bytes.length - json.length)
  return firstLine === `${sha256Of(json)}\n` ? (JSON.parse(json.toString('utf8')) as Manifest) : undefined
}
