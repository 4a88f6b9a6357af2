import { createHash, type Hash } from 'node:crypto'
import { dirname } from 'node:path/posix'
import { CHUNK_BYTES } from '../files.js'
import { type BackupFile, contextFiles, type Manifest } from '../manifest.js'
import { BackupFileError } from './backup-repository.js'
import type { Bucket } from './bucket.js'

/** Part of the format. Only the last block of a file is shorter. */
export const BLOCK_BYTES = 4 * 1024 * 1024
/** The sibling of the backups that holds the pools of all their owners. */
export const BLOCKS_DIRECTORY = '_blocks'
/** How many blocks are uploaded or downloaded at once. */
export const TRANSFERS_MAX = 4
/** A download may have been corrupted on its way, so a block counts as corrupt only after this many. */
const DOWNLOADS_MAX = 3

/** A piece of a file. Its name is the SHA-256 of the file up to the block's end, so that one pass yields all names and the file's checksum. */
export interface Block {
  readonly name: string
  readonly bytes: number
}

export function blocksOf({ bytes, blocks = [], sha256 }: BackupFile): Block[] {
  if (bytes === 0) return []
  return [...blocks, sha256].map((name, i) => ({
    name,
    bytes: Math.min(BLOCK_BYTES, bytes - i * BLOCK_BYTES)
  }))
}

export function blocksOfBackup({ contexts }: Manifest): Block[] {
  return contexts.flatMap(contextFiles).flatMap(blocksOf)
}

/** The blocks that the backups of one owner share. No other node writes or deletes them, so they need no lock. */
export class BlockPool {
  readonly url: string

  /** `directory` is the URL of any backup that uses the pool. */
  constructor(
    private readonly bucket: Bucket,
    directory: string,
    owner: string
  ) {
    this.url = `${dirname(directory)}/${BLOCKS_DIRECTORY}/${owner.replace(/[^\w-]/g, '_')}`
  }

  urlOf(name: string): string {
    return `${this.url}/${name}`
  }

  /** Yields the content of a file, each block only after it has been verified. Throws a BackupFileError that names a bad block. */
  async *read(file: BackupFile): AsyncGenerator<Buffer> {
    const blocks = blocksOf(file)
    if (blocks.length !== Math.ceil(file.bytes / BLOCK_BYTES))
      throw new BackupFileError(
        'has no valid list of blocks. If this is the copy of a directory, download it first'
      )
    const downloads = blocks.slice(0, TRANSFERS_MAX - 1).map(block => this.#download(block))
    let hash = createHash('sha256')
    for (const [i, block] of blocks.entries()) {
      const ahead = blocks[i + TRANSFERS_MAX - 1]
      if (ahead !== undefined) downloads.push(this.#download(ahead))
      const verified = await this.#verify(block, await downloads.shift(), hash)
      hash = verified.hash
      for (let at = 0; at < block.bytes; at += CHUNK_BYTES)
        yield verified.content.subarray(at, at + CHUNK_BYTES)
    }
  }

  /** Returns whether the stored block has exactly this content. */
  async matches(block: Block, content: Buffer): Promise<boolean> {
    for (let i = 0; i < DOWNLOADS_MAX; i++) if ((await this.#download(block))?.equals(content)) return true
    return false
  }

  /** Returns a block's content, and the hash of its file through that block. `before` is the hash of the preceding blocks. */
  async #verify(
    block: Block,
    first: Buffer | undefined,
    before: Hash
  ): Promise<{ content: Buffer; hash: Hash }> {
    for (let i = 0; i < DOWNLOADS_MAX; i++) {
      const content = i === 0 ? first : await this.#download(block)
      if (content === undefined) throw new BackupFileError(`lacks its block ${this.urlOf(block.name)}`)
      const hash = before.copy().update(content)
      if (content.length === block.bytes && hash.copy().digest('hex') === block.name) return { content, hash }
    }
    throw new BackupFileError(`has a corrupt block, ${this.urlOf(block.name)}`)
  }

  #download({ name, bytes }: Block): Promise<Buffer | undefined> {
    const download = this.bucket.get(this.urlOf(name), bytes)
    // A reader may stop before it awaits the blocks that it has requested.
    download.catch(() => {})
    return download
  }
}
