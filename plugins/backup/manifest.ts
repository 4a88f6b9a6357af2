import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { GroupPosition } from '../../src/consensus/index.js'
import type { GroupCheckpoint, PortableCheckpoint } from '../../src/eventstore/index.js'
import type { SegmentSummary } from '../../src/storage/index.js'
import { sha256Of, writeAnew } from './files.js'

export const FORMAT = 1
/** Two equal files, because nothing can be restored without the manifest. Each is a line with the SHA-256 of the rest, then JSON. */
export const MANIFEST_FILES = ['manifest', 'manifest.copy'] as const
/** This file exists while a backup is being written or removed. It contains the `owner`. */
export const INCOMPLETE_FILE = 'incomplete'

/** Everything in a backup but events and keys (docs/adr/0015-backups.md). */
export interface Manifest {
  readonly format: number
  /** Of the program that wrote the backup. */
  readonly version: string
  readonly node: string
  /** Cluster and member id of the node. A node shares files with its own backups only, and removes no others. */
  readonly owner: string
  /** Milliseconds since the epoch. What was confirmed before is in the backup, unless `warnings` says otherwise. */
  readonly takenAtMs: number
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

export async function writeManifest(folder: string, manifest: Manifest): Promise<void> {
  const json = `${JSON.stringify(manifest, undefined, 1)}\n`
  for (const name of MANIFEST_FILES) await writeAnew(join(folder, name), [`${sha256Of(json)}\n${json}`])
}

/** Undefined: the content does not match its checksum. Rejects if the file cannot be read. */
export async function readManifest(path: string): Promise<Manifest | undefined> {
  const bytes = await readFile(path)
  const json = bytes.subarray(bytes.indexOf('\n') + 1)
  const firstLine = bytes.toString('latin1', 0, bytes.length - json.length)
  return firstLine === `${sha256Of(json)}\n` ? (JSON.parse(json.toString('utf8')) as Manifest) : undefined
}
