import type { ThrottleHook } from '../files.js'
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
  /** Returns up to `bytesMax` bytes of one of the `MANIFEST_FILES`. Throws a BackupFileError. */
  readManifest(directory: string, name: string, bytesMax: number): Promise<Buffer>
  /** Reads a file in chunks of up to 1 MiB. Throws a BackupFileError, at the latest after the last chunk, unless it matches its checksum. */
  read(directory: string, owner: string, file: BackupFile): AsyncIterable<Buffer>
  /** Starts or resumes a backup. An owner may have only one draft at a time, and must not prune meanwhile. */
  begin(options: DraftOptions): Promise<BackupDraft>
  /** Replaces each copy of the manifest atomically and durably. The change takes effect with the first copy. */
  replaceManifest(directory: string, manifest: Manifest): Promise<void>
  /** Removes a backup. If that is interrupted, the backup is either intact or visibly incomplete. */
  remove(directory: string, owner: string): Promise<void>
  /** Durably removes subdirectories of `CONTEXTS_DIRECTORY`. Absent if backups have no files of their own. */
  removeContexts?(directory: string, names: readonly string[]): Promise<void>
  /** Deletes the shared data that neither `created` nor another backup of its owner needs. Absent if `remove` frees it. */
  collectGarbage?(created: Backup): Promise<void>
}

/** A complete backup. */
export interface Backup {
  readonly repository: BackupRepository
  readonly directory: string
  readonly manifest: Manifest
}

/** A backup that is being written. */
export interface BackupDraft {
  /** Shares a file of an earlier backup. Returns false if it cannot, for example because the file is corrupt. */
  share(earlier: EarlierFile): Promise<boolean>
  /** Adopts the file that an interrupted run has written, if it passes its check. Absent if `write` does that by itself. */
  resume?(file: NewFile): Promise<BackupFile | undefined>
  write(file: NewFile, chunks: AsyncIterable<Buffer> | readonly Buffer[]): Promise<BackupFile>
  /** Makes the backup complete and durable. */
  commit(manifest: Manifest): Promise<void>
}

export interface DraftOptions {
  /** A URL, or an absolute path without symbolic links. */
  readonly directory: string
  readonly owner: string
  readonly takenAtMs: number
  /** The newest copy of each file in earlier backups, by relative path. */
  readonly earlier: ReadonlyMap<string, EarlierFile>
  /** Whether to read back what has been written, and leave the backup incomplete unless it is intact. */
  readonly isVerified: boolean
  /** In a bucket, how often a shared file is verified (`myelin.backup.verify-interval`). */
  readonly verifyIntervalMs: number
  /** On a disk, the backup fails if it would leave less free space than this. */
  readonly freeBytesMin: number
  readonly pause: ThrottleHook
  /** Counters that the draft updates as it goes. */
  readonly progress: { writtenBytes: number; reusedBytes: number }
}

export interface EarlierFile {
  readonly directory: string
  readonly takenAtMs: number
  readonly file: BackupFile
}

export interface NewFile extends Pick<BackupFile, 'path' | 'bytes'> {
  /** Reads to the end of what is stored for the file, and throws a StorageCorruptionError if that is not valid. */
  readonly check?: (stored: AsyncIterable<Buffer>) => Promise<void>
}

/** A file of a backup is missing, corrupt or unreadable. The message follows the file's name, as in "is missing". */
export class BackupFileError extends Error {}

/** A request to a bucket has failed, which says nothing about the backups in it. */
export class BucketError extends Error {}

/** A rejection handler that returns the message of a BackupFileError, and rethrows any other error. */
export function fileProblem(error: unknown): string {
  if (error instanceof BackupFileError) return error.message
  throw error
}

/** A rejection handler that ignores a directory that is not a readable backup, but not a failure of the whole bucket. */
export function skipUnreadable(error: unknown): undefined {
  if (error instanceof BucketError) throw error
}
