import { createHash } from 'node:crypto'
import { dirname, join } from 'node:path'
import type { FileSystem } from '../../src/storage/index.js'

/** Awaited between two chunks of work. It throws to end the work. */
export type Pause = () => Promise<void>

/** Suffix of the file that `replaceFile` writes first. A crash may leave it behind. */
export const TEMPORARY = '.tmp'

const CHUNK_BYTES = 1024 * 1024
/** A sync of much more at once would delay the syncs of the journal. */
const SYNC_BYTES = 8 * 1024 * 1024

export function sha256Of(content: Buffer | string): string {
  return createHash('sha256').update(content).digest('hex')
}

export async function sha256OfChunks(chunks: AsyncIterable<Buffer>): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}

export async function sizeOf(fs: FileSystem, path: string): Promise<number> {
  const file = await fs.open(path, 'read')
  return file.size().finally(() => file.close())
}

export async function readFile(fs: FileSystem, path: string): Promise<Buffer> {
  const file = await fs.open(path, 'read')
  try {
    const content = Buffer.allocUnsafe(await file.size())
    return content.subarray(0, await file.read(content, 0))
  } finally {
    await file.close()
  }
}

/** Reads the first `bytes` of a file; fewer if it is shorter. */
export async function* readChunks(fs: FileSystem, path: string, bytes: number): AsyncGenerator<Buffer> {
  if (bytes === 0) return
  const file = await fs.open(path, 'read')
  try {
    for (let position = 0; position < bytes; position += CHUNK_BYTES) {
      const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, bytes - position))
      const count = await file.read(chunk, position)
      yield chunk.subarray(0, count)
      if (count < chunk.length) return
    }
  } finally {
    await file.close()
  }
}

export async function* throttled(chunks: AsyncIterable<Buffer>, pause?: Pause): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    yield chunk
    await pause?.()
  }
}

/** Writes and syncs a file, and returns its SHA-256. An existing file is unlinked first, because another backup may share it. */
export async function writeFile(
  fs: FileSystem,
  path: string,
  chunks: AsyncIterable<Buffer> | readonly Buffer[]
): Promise<string> {
  await fs.remove(path)
  const file = await fs.open(path, 'create')
  try {
    const hash = createHash('sha256')
    let position = 0
    let syncedBytes = 0
    for await (const chunk of chunks) {
      hash.update(chunk)
      await file.write([chunk], position)
      position += chunk.length
      if (position - syncedBytes < SYNC_BYTES) continue
      await file.sync()
      syncedBytes = position
    }
    await file.sync()
    return hash.digest('hex')
  } finally {
    await file.close()
  }
}

/** Creates or replaces a small file, atomically and durably. */
export async function replaceFile(fs: FileSystem, path: string, content: string): Promise<void> {
  await writeFile(fs, path + TEMPORARY, [Buffer.from(content)])
  await fs.rename(path + TEMPORARY, path)
  await fs.syncDirectory(dirname(path))
}

/** True unless an absolute path leads to something without passing a symbolic link. Always false where there are no such links. */
export async function hasSymbolicLink(fs: FileSystem, path: string): Promise<boolean> {
  return fs.realPath !== undefined && (await fs.realPath(path).catch(() => undefined)) !== path
}

/** Afterwards, whatever is written or removed below the directory, a real path, cannot reach a file elsewhere. */
export async function removeSymbolicLinks(fs: FileSystem, directory: string): Promise<void> {
  for (const name of await fs.list(directory)) {
    const path = join(directory, name)
    if (await hasSymbolicLink(fs, path)) await fs.remove(path)
    else if (await fs.isDirectory(path)) await removeSymbolicLinks(fs, path)
  }
}

/** Removes a file, or a directory with its content, if it exists. Follows no symbolic link. The caller syncs the parent, a real path. */
export async function removeTree(fs: FileSystem, path: string): Promise<void> {
  if ((await hasSymbolicLink(fs, path)) || !(await fs.isDirectory(path))) return fs.remove(path)
  for (const name of await fs.list(path)) await removeTree(fs, join(path, name))
  await fs.syncDirectory(path)
  await fs.removeIfEmpty(path)
}
