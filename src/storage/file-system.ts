import { token } from '../kernel/index.js'
import { FileNotFoundError } from './log-storage.js'

/** The port for all disk access. The server uses `NodeFileSystem`; tests use one that loses, tears and reorders unsynced writes. */
export interface FileSystem {
  /** Opens a file. It must exist for `read` and `write`, and must not exist for `create`. All modes allow reading. */
  open(path: string, mode: 'read' | 'write' | 'create'): Promise<OpenFile>
  exists(path: string): Promise<boolean>
  /** False for a file, and when the path does not exist. */
  isDirectory(path: string): Promise<boolean>
  /** Names in a directory, sorted; empty when it does not exist. */
  list(directory: string): Promise<string[]>
  /** Creates the directory and its parents, and makes that durable. */
  createDirectory(path: string): Promise<void>
  rename(from: string, to: string): Promise<void>
  /** Removes a file; no error when it does not exist. No method removes a directory together with its content. */
  remove(path: string): Promise<void>
  /** Removes a directory if it is empty; otherwise does nothing. */
  removeIfEmpty(directory: string): Promise<void>
  /** Makes creations, renames and removals in this directory durable. False when the file system can't sync directories. */
  syncDirectory(path: string): Promise<boolean>
  /** Bytes that an ordinary user may still write on the file system of `path`. */
  freeBytes(path: string): Promise<number>
  /** Creates the hard link `to`, which must not exist. Rejects, or is absent, where the file system has no hard links. */
  link?(from: string, to: string): Promise<void>
  /** Resolves all symbolic links in a path; undefined if it leads to nothing. Absent where there are no symbolic links. */
  realPath?(path: string): Promise<string | undefined>
}

export interface OpenFile {
  readonly path: string
  size(): Promise<number>
  /** Fills `target` from `position`; fewer bytes than asked only at the end of the file. Returns the number of bytes read. */
  read(target: Buffer, position: number): Promise<number>
  /** The same, blocking: for data that is known to be in the page cache or small. */
  readNow(target: Buffer, position: number): number
  /** Writes all buffers one after the other from `position`; the data is in the page cache when it returns, not on disk. */
  write(buffers: readonly Buffer[], position: number): Promise<void>
  /** The same, blocking: a copy into the page cache, cheaper than a thread-pool round trip for small data. */
  writeNow(buffers: readonly Buffer[], position: number): void
  /** fdatasync. After a failure, even because of a full disk, the state of the file is unknown, so the caller must end the process. */
  sync(): Promise<void>
  /** The same, blocking: cheaper where the disk is known to be fast. */
  syncNow(): void
  truncate(length: number): Promise<void>
  close(): Promise<void>
}

export const FileSystem = token<FileSystem>('storage/FileSystem@1')

/** Opens a file for reading, or returns undefined if it does not exist. Avoids the race of calling `exists` and then `open`. */
export async function openIfExists(fs: FileSystem, path: string): Promise<OpenFile | undefined> {
  try {
    return await fs.open(path, 'read')
  } catch (error) {
    // The file system of a plugin reports a missing file with an error of its own.
    if (error instanceof FileNotFoundError || !(await fs.exists(path))) return undefined
    throw error
  }
}
