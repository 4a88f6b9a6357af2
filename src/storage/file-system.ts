import { token } from '../kernel/index.js'
import { FileNotFoundError } from './storage-errors.js'

/**
 * File access for the journal and the event segments. The server uses `NodeFileSystem` unless a plugin replaces it. Tests use an
 * implementation in which writes can be lost, torn or reordered until they are fsynced.
 *
 * In `read` and `write` mode, `open` must reject with `FileNotFoundError` if the file or a parent directory does not exist. Use a different
 * error for every other failure, such as denied access, because callers treat a missing file as an expected case.
 */
export interface FileSystem {
  /** Opens a file. The file must exist for `read` and `write`, and must not exist for `create`. Every mode allows reading. */
  open(path: string, mode: 'read' | 'write' | 'create'): Promise<OpenFile>
  exists(path: string): Promise<boolean>
  /** Returns whether the path exists and is a directory. */
  isDirectory(path: string): Promise<boolean>
  /** Returns the sorted names of a directory's entries, without `lost+found`, or an empty array if the directory does not exist. */
  list(directory: string): Promise<string[]>
  /** Durably creates the directory and any missing parents. */
  createDirectory(path: string): Promise<void>
  rename(from: string, to: string): Promise<void>
  /** Removes a file if it exists. There is deliberately no method that removes a directory recursively. */
  remove(path: string): Promise<void>
  /** Removes a directory if it is empty, and otherwise does nothing. */
  removeIfEmpty(directory: string): Promise<void>
  /** Fsyncs a directory to make its creations, renames and removals durable. Returns false if the file system cannot fsync directories. */
  syncDirectory(path: string): Promise<boolean>
  /** Returns the number of bytes available to an unprivileged user on the file system that contains `path`. */
  freeBytes(path: string): Promise<number>
  /** Creates a hard link at the path `to`, which must not exist. A file system without hard links rejects the call or omits this method. */
  link?(from: string, to: string): Promise<void>
  /** Resolves symbolic links, or returns undefined if the target is missing. A file system without symbolic links may omit it. */
  realPath?(path: string): Promise<string | undefined>
  /** Returns whether the path is a regular file, not a link, pipe or device. A file system without special files may omit it. */
  isRegularFile?(path: string): Promise<boolean>
}

/** An open file. All reads and writes take an explicit byte position. */
export interface OpenFile {
  readonly path: string
  /**
   * The operating system's descriptor, if reading it returns the same bytes as `read`. Worker threads use it. Without one, the work on the
   * bytes is done on the main thread.
   */
  readonly descriptor?: number | undefined
  size(): Promise<number>
  /** Fills `target` with the bytes at `position`, and returns the number of bytes read. Reads are short only at the end of the file. */
  read(target: Buffer, position: number): Promise<number>
  /** Writes the buffers consecutively, starting at `position`. The data is not durable until the next `sync`. */
  write(buffers: readonly Buffer[], position: number): Promise<void>
  /** Synchronous version of `write`. For small writes, copying into the page cache is cheaper than a round trip through the thread pool. */
  writeNow(buffers: readonly Buffer[], position: number): void
  /** Flushes the file with fdatasync. After any failure, even ENOSPC, its content is unknown, so the caller must stop using it. */
  sync(): Promise<void>
  /** Synchronous version of `sync`, which is cheaper on a disk that is known to be fast. */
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
    // A plugin's file system may use its own error type for a missing file.
    if (error instanceof FileNotFoundError || !(await fs.exists(path))) return undefined
    throw error
  }
}

/** Opens a file for the duration of `use`, and closes it even if `use` fails. */
export async function withFile<T>(
  fs: FileSystem,
  path: string,
  mode: Parameters<FileSystem['open']>[1],
  use: (file: OpenFile) => Promise<T>
): Promise<T> {
  const file = await fs.open(path, mode)
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

export function readFile(fs: FileSystem, path: string): Promise<Buffer> {
  return withFile(fs, path, 'read', async file => {
    const content = Buffer.allocUnsafe(await file.size())
    return content.subarray(0, await file.read(content, 0))
  })
}
