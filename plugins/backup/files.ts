import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { NodeFileSystem } from '../../src/storage/index.js'

/** Awaited between two pieces of work. It throws to end the work. */
export type Pause = () => Promise<void>

const PIECE_BYTES = 1024 * 1024
/** A sync of much more at once would delay the syncs of the journal. */
const SYNC_BYTES = 8 * 1024 * 1024

/** Backups need hard links and real paths, so they use the real disk and not the service `FileSystem`. */
export const disk = new NodeFileSystem()

export function sha256Of(content: Buffer | string): string {
  return createHash('sha256').update(content).digest('hex')
}

/** The first `bytes` of a file; fewer if it is shorter. */
export async function* piecesOf(path: string, bytes: number, pause?: Pause): AsyncGenerator<Buffer> {
  if (bytes === 0) return
  yield* paced(createReadStream(path, { end: bytes - 1, highWaterMark: PIECE_BYTES }), pause)
}

export async function* paced(pieces: AsyncIterable<Buffer>, pause?: Pause): AsyncGenerator<Buffer> {
  for await (const piece of pieces) {
    yield piece
    await pause?.()
  }
}

export async function sha256OfPieces(pieces: AsyncIterable<Buffer>): Promise<string> {
  const hash = createHash('sha256')
  for await (const piece of pieces) hash.update(piece)
  return hash.digest('hex')
}

/** Writes and syncs a file, and returns its SHA-256. An existing file is unlinked first, because another backup may share it. */
export async function writeAnew(
  path: string,
  pieces: AsyncIterable<Buffer> | readonly (Buffer | string)[]
): Promise<string> {
  await disk.remove(path)
  const file = await open(path, 'wx')
  try {
    const hash = createHash('sha256')
    let unsyncedBytes = 0
    for await (const piece of pieces) {
      hash.update(piece)
      await file.writeFile(piece)
      unsyncedBytes += piece.length
      if (unsyncedBytes < SYNC_BYTES) continue
      await file.datasync()
      unsyncedBytes = 0
    }
    await file.datasync()
    return hash.digest('hex')
  } finally {
    await file.close()
  }
}

/** Afterwards, whatever is written or removed below the directory cannot reach a file elsewhere. */
export async function removeSymbolicLinks(directory: string): Promise<void> {
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    if (entry.isSymbolicLink()) await disk.remove(join(directory, entry.name))
    else if (entry.isDirectory()) await removeSymbolicLinks(join(directory, entry.name))
  }
}
