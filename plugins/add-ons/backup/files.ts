import { createHash, type Hash } from 'node:crypto'
import { dirname, join } from 'node:path'
import { type FileSystem, withFile } from '../../../src/storage/index.js'

/** A throttling hook that is awaited between chunks of work. It throws to cancel the work. */
export type ThrottleHook = () => Promise<void>

/** A file of a backup is missing, corrupt or unreadable. The message follows the file's name, as in "is missing". */
export class BackupFileError extends Error {}

/** A rejection handler that returns the message of a BackupFileError, and rethrows any other error. */
export function fileProblem(error: unknown): string {
  if (error instanceof BackupFileError) return error.message
  throw error
}

/** Suffix of the file that `replaceFile` writes first. A crash may leave it behind. */
export const TEMPORARY_SUFFIX = '.tmp'

export const CHUNK_BYTES = 1024 * 1024
/** Bytes written between two fsyncs. A much larger fsync would delay the journal's fsyncs. */
const SYNC_BYTES = 8 * 1024 * 1024

/** Returns the SHA-256 of `content`, in hex. */
export function sha256Of(content: Buffer | string): string {
  return createHash('sha256').update(content).digest('hex')
}

export async function sha256OfChunks(chunks: AsyncIterable<Buffer>): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}

export async function concat(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const all: Buffer[] = []
  for await (const chunk of chunks) all.push(chunk)
  return Buffer.concat(all)
}

export async function sizeOf(fs: FileSystem, path: string): Promise<number> {
  return withFile(fs, path, 'read', file => file.size())
}

/** Reads a file from `start` up to the position `bytes`, in chunks of 1 MiB. */
export async function* readChunks(
  fs: FileSystem,
  path: string,
  bytes: number,
  start = 0
): AsyncGenerator<Buffer> {
  if (bytes === start) return
  const file = await fs.open(path, 'read')
  try {
    for (let position = start; position < bytes; position += CHUNK_BYTES) {
      const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, bytes - position))
      const count = await file.read(chunk, position)
      yield chunk.subarray(0, count)
      if (count < chunk.length) return
    }
  } finally {
    await file.close()
  }
}

/** Yields the result of `work` for each item in order, while it works on up to `width` items at once. */
export async function* mapAhead<Item, Result>(
  items: readonly Item[],
  width: number,
  work: (item: Item) => Promise<Result>
): AsyncGenerator<Result> {
  const running: Promise<Result>[] = []
  for (let next = 0; next < items.length || running.length > 0;) {
    while (next < items.length && running.length < width) {
      running.push(work(items[next++]!))
      // The caller may stop before it gets this result.
      running.at(-1)!.catch(() => {})
    }
    yield await running.shift()!
  }
}

/** Passes `chunks` through, and awaits `pause` after each one. */
export async function* throttleChunks(
  chunks: AsyncIterable<Buffer>,
  pause?: ThrottleHook
): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    yield chunk
    await pause?.()
  }
}

/** Reads `chunks` to their end, for the checks that reading makes, and awaits `pause` after each one. */
export async function drain(chunks: AsyncIterable<Buffer>, pause?: ThrottleHook): Promise<undefined> {
  for await (const _ of chunks) await pause?.()
}

/** Writes and fsyncs a file, and updates `hash` with it. Unlinks any existing file first, since another backup may share it by hard link. */
export async function writeFile(
  fs: FileSystem,
  path: string,
  chunks: AsyncIterable<Buffer> | readonly Buffer[],
  hash?: Hash
): Promise<void> {
  for await (const chunk of writeThrough(fs, path, chunks)) hash?.update(chunk)
}

/** Like `writeFile`, but passes `chunks` through. The file is complete once they have been read to their end. */
export async function* writeThrough(
  fs: FileSystem,
  path: string,
  chunks: AsyncIterable<Buffer> | readonly Buffer[]
): AsyncGenerator<Buffer> {
  await fs.remove(path)
  const file = await fs.open(path, 'create')
  try {
    let position = 0
    let syncedBytes = 0
    for await (const chunk of chunks) {
      await file.write([chunk], position)
      yield chunk
      position += chunk.length
      if (position - syncedBytes < SYNC_BYTES) continue
      await file.sync()
      syncedBytes = position
    }
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Creates or replaces a small file, atomically and durably. */
export async function replaceFile(fs: FileSystem, path: string, content: Buffer | string): Promise<void> {
  await writeFile(fs, path + TEMPORARY_SUFFIX, [Buffer.from(content)])
  await fs.rename(path + TEMPORARY_SUFFIX, path)
  await fs.syncDirectory(dirname(path))
}

/** Returns true if an absolute path contains a symbolic link or does not exist. Always false if the file system has no symbolic links. */
export async function hasSymbolicLink(fs: FileSystem, path: string): Promise<boolean> {
  return fs.realPath !== undefined && (await fs.realPath(path).catch(() => undefined)) !== path
}

/** Removes all symbolic links under `directory`, so that later writes and removals cannot escape it. `directory` must be a real path. */
export async function removeSymbolicLinks(fs: FileSystem, directory: string): Promise<void> {
  for (const name of await fs.list(directory)) {
    const path = join(directory, name)
    if (await hasSymbolicLink(fs, path)) await fs.remove(path)
    else if (await fs.isDirectory(path)) await removeSymbolicLinks(fs, path)
  }
}

/**
 * Removes a file or directory tree, if it exists, without following symbolic links. The path of the parent directory must contain no
 * symbolic links. The caller must fsync the parent afterwards.
 */
export async function removeTree(fs: FileSystem, path: string): Promise<void> {
  if ((await hasSymbolicLink(fs, path)) || !(await fs.isDirectory(path))) return fs.remove(path)
  for (const name of await fs.list(path)) await removeTree(fs, join(path, name))
  await fs.syncDirectory(path)
  await fs.removeIfEmpty(path)
}
