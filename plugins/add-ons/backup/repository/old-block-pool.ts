import { createHash } from 'node:crypto'
import { BackupFileError, CHUNK_BYTES, mapAhead } from '../files.js'
import type { BackupFile } from '../manifest.js'
import { BLOCK_BYTES, DOWNLOADS_MAX, noBlocksError, TRANSFERS_MAX } from './block-pool.js'
import type { Bucket } from './bucket.js'

// Release 0.5 wrote format 1, in which a block is named by the SHA-256 of its file up to the block's end. The last name is the file's `sha256`.

/** Returns the names of the objects that hold a file of format 1. */
export function oldBlocksOf({ bytes, blocks = [], sha256 }: BackupFile): string[] {
  return bytes === 0 ? [] : [...blocks, sha256]
}

/** Like `BlockPool.read`, for a file of format 1 in the pool at `url`. */
export async function* readOldBlocks(bucket: Bucket, url: string, file: BackupFile): AsyncGenerator<Buffer> {
  const names = oldBlocksOf(file)
  if (names.length !== Math.ceil(file.bytes / BLOCK_BYTES)) throw noBlocksError()
  const download = (i: number) =>
    bucket.get(`${url}/${names[i]}`, Math.min(BLOCK_BYTES, file.bytes - i * BLOCK_BYTES))
  let hash = createHash('sha256')
  let i = 0
  for await (let content of mapAhead([...names.keys()], TRANSFERS_MAX, download)) {
    for (let downloads = 1; ; downloads++) {
      if (content === undefined) throw new BackupFileError(`lacks its block ${url}/${names[i]}`)
      const next = hash.copy().update(content)
      if (next.copy().digest('hex') === names[i]) {
        hash = next
        break
      }
      if (downloads === DOWNLOADS_MAX) throw new BackupFileError(`has a corrupt block, ${url}/${names[i]}`)
      content = await download(i)
    }
    for (let at = 0; at < content.length; at += CHUNK_BYTES) yield content.subarray(at, at + CHUNK_BYTES)
    i++
  }
}
