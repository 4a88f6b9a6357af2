import type { ThrottleHook } from '../files.js'
import type { BackupHeader } from '../header.js'
import type { BackupFile, Manifest } from '../manifest.js'

/**
 * Where backups are stored: directories (ADR 15) or a bucket (ADR 69). In both, a backup is named by its `directory`, which is a path or a
 * URL, and shares files with the backups that have the same parent and owner.
 */
export interface BackupRepository {
  /** Whether files are read over a network, so that each should be read as rarely as possible. */
  readonly isRemote: boolean
  /** Returns the names in a directory, or none if it is missing. */
  list(directory: string): Promise<string[]>
  /** Returns whether a path contains a symbolic link, which searches and pruning must not follow. */
  hasLink?(path: string): Promise<boolean>
  /** Throws, with advice, if a backup does not exist or is incomplete. */
  requireComplete(directory: string): Promise<void>
  /** Returns the owner of an interrupted backup that has files of its own, or an empty string for any other directory. */
  incompleteOwner(directory: string): Promise<string>
  /** Returns the header of a complete backup, or undefined if there is none. Throws if it is unreadable. */
  header(directory: string): Promise<BackupHeader | undefined>
  /** Returns the content of one of the `MANIFEST_FILES`. Throws a BackupFileError. */
  readManifest(directory: string, name: string): Promise<Buffer>
  /** Returns the unvalidated JSON of what `readManifest` has returned. Throws a BackupFileError. */
  parseManifest(directory: string, content: Buffer): Promise<unknown>
  /** Reads a file in chunks of up to 1 MiB. Throws a BackupFileError, at the latest after the last chunk, unless it matches its checksum. */
  read(backup: BackupRef, file: BackupFile): AsyncIterable<Buffer>
  /** Starts or resumes a backup. An owner may have only one draft at a time, and must not prune meanwhile. */
  begin(options: DraftOptions): Promise<BackupDraft>
  /** Replaces each copy of the manifest atomically and durably, with one that has fewer contexts. That takes effect with the first copy. */
  replaceManifest(directory: string, manifest: Manifest): Promise<void>
  /** Removes a backup. If that is interrupted, the backup is either intact or visibly incomplete. */
  remove(directory: string, owner: string): Promise<void>
  /** Durably removes subdirectories of `CONTEXTS_DIRECTORY`. Absent if backups have no files of their own. */
  removeContexts?(directory: string, names: readonly string[]): Promise<void>
  /**
   * Runs `work`, which removes or reduces these backups of one parent, and then frees the shared data that only they needed. With
   * `isAbandoned`, it also frees that of their owners' unfinished backups. Absent if `remove` frees everything.
   */
  altering?(directories: readonly string[], isAbandoned: boolean, work: () => Promise<void>): Promise<void>
  /** Finds the shared data in `parent` that no manifest may account for. Absent if backups have no such data. */
  listLeftovers?(parent: string, backups: ReadonlySet<string>): Promise<Leftover[]>
  /** Returns the problems with the objects of a backup that neither `readManifest` nor `read` needs. */
  verifyRest?(backup: BackupRef): Promise<string[]>
}

/** A complete backup. */
export interface Backup {
  readonly repository: BackupRepository
  readonly directory: string
  readonly manifest: Manifest
}

export type BackupRef = Omit<Backup, 'repository'>

/** Data with unknown content, which `myelin backup delete` removes by the name `directory`. */
export interface Leftover {
  readonly directory: string
  /** Whether all of it may belong to complete backups after all. */
  readonly isUncertain: boolean
}

/** A backup that is being written. */
export interface BackupDraft {
  /** Returns whether it can share the files of an earlier backup of its owner. */
  canShare(earlier: BackupHeader): boolean
  /** Announces a backup whose files may be shared, so that `write` can find their content too. Absent if that makes no difference. */
  addEarlier?(earlier: BackupRef): void
  /** Shares a file of an earlier backup. Returns false if it cannot, for example because the file is corrupt. */
  share(earlier: BackupRef, file: BackupFile): Promise<boolean>
  /** Adopts the file that an interrupted run has written, if it passes its check. Absent if `write` does that by itself. */
  resume?(file: NewFile): Promise<BackupFile | undefined>
  write(file: NewFile, chunks: AsyncIterable<Buffer> | readonly Buffer[]): Promise<BackupFile>
  /**
   * Writes a file that starts with an earlier one, and shares that part. `file.check` gets only the rest. Returns undefined if the earlier
   * file cannot be used. Absent if files are shared only as a whole.
   */
  extend?(earlier: BackupFile, file: GrownFile): Promise<BackupFile | undefined>
  /** Makes the backup complete and durable, and returns its manifest as it was stored. */
  commit(manifest: Manifest): Promise<Manifest>
  /** Deletes the shared data that no backup of the owner needs any more. Call it after pruning. Absent if `remove` frees it. */
  collectGarbage?(): Promise<void>
}

export interface DraftOptions {
  /** A URL, or an absolute path without symbolic links. */
  readonly directory: string
  readonly owner: string
  readonly takenAtMs: number
  /** A scheduled backup reads back what it has written, and stays incomplete unless that is intact. */
  readonly isScheduled: boolean
  /** How often a shared file is verified (`myelin.backup.verify-interval`). */
  readonly verifyIntervalMs: number
  /** On a disk, the backup fails if it would leave less free space than this. */
  readonly freeBytesMin: number
  readonly pause: ThrottleHook
  /** A counter that the draft updates as it goes. */
  readonly progress: { writtenBytes: number }
}

export interface NewFile extends Pick<BackupFile, 'path' | 'bytes'> {
  /** Reads to the end of what is stored for the file, and throws a StorageCorruptionError if that is not valid. */
  readonly check?: (stored: AsyncIterable<Buffer>) => Promise<void>
}

export interface GrownFile extends NewFile {
  /** Whether it will never grow again. */
  readonly isFinal: boolean
  /** Reads its bytes between two positions. */
  read(start: number, end: number): AsyncIterable<Buffer>
}

/** A request to a bucket has failed, which says nothing about the backups in it. */
export class BucketError extends Error {}

/** Data that a backup relied on was deleted while it was running. Another attempt writes that data again. */
export class LostDataError extends Error {}

/** A rejection handler that ignores a directory that is not a readable backup, but not a failure of the whole bucket. */
export function skipUnreadable(error: unknown): undefined {
  if (error instanceof BucketError) throw error
}

/**
 * Returns whether it is the turn of shared data to be verified. Each hash has a fixed moment in the interval, and is due if that moment has
 * passed since the earlier backup. This spreads the reading evenly, and needs no state.
 */
export function isDue(sha256: string, earlierMs: number, nowMs: number, intervalMs: number): boolean {
  const offsetMs = Number.parseInt(sha256.slice(-12), 16)
  const intervalOf = (atMs: number) => Math.floor((atMs + offsetMs) / intervalMs)
  return intervalMs === 0 || intervalOf(nowMs) !== intervalOf(earlierMs)
}
