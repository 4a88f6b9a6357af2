import { BufferCollector, freeBuffer } from '../../../../src/kernel/index.js'
import { BackupFileError, CHUNK_BYTES, mapAhead, sha256Of } from '../files.js'
import type { BackupHeader } from '../header.js'
import { type BackupFile, bytesOf, type Manifest } from '../manifest.js'
import type { Bucket } from './bucket.js'
import { DataKey, SEAL_BYTES, seal, unseal } from './sealing.js'

/** Part of the format. Only the blocks at the end of a file are shorter. */
export const BLOCK_BYTES = 4 * 1024 * 1024
/** The sibling of the backups that holds the pools of all their owners. */
export const BLOCKS_DIRECTORY = '_blocks'
/** How many blocks are uploaded or downloaded at once. */
export const TRANSFERS_MAX = 4
/** A download may have been corrupted on its way, so a block counts as corrupt only after this many. */
export const DOWNLOADS_MAX = 3

/** A piece of a file. A manifest refers to it as `SHA256-BYTES`, followed by `-KEY` if it is sealed. */
export interface Block {
  readonly sha256: string
  readonly bytes: number
  /** The id of its data key. */
  readonly key?: string | undefined
}

export function parseBlock(ref: string): Block {
  const [sha256, bytes, key] = ref.split('-')
  return { sha256: sha256!, bytes: Number(bytes), key }
}

export function formatBlock({ sha256, bytes, key }: Block): string {
  return `${sha256}-${bytes}${key === undefined ? '' : `-${key}`}`
}

/** Returns the entry of a file that consists of these blocks. */
export function fileOfBlocks(path: string, blocks: readonly string[]): BackupFile {
  return { path, bytes: bytesOf(blocks.map(parseBlock)), sha256: sha256Of(blocks.join()), blocks }
}

/** Returns the name of the pool that a backup uses. No block is shared between owners, formats, or sealed and unsealed backups. */
export function poolNameOf({
  owner,
  format,
  isSealed
}: Pick<BackupHeader, 'owner' | 'format' | 'isSealed'>): string {
  const name = owner.replace(/[^\w-]/g, '_')
  return format === 1 ? name : `${name}.${isSealed ? 'sealed' : 'unsealed'}`
}

/** The blocks that the backups of one owner share (ADR 69). No other node writes them. */
export class BlockPool {
  readonly name: string
  readonly url: string
  /** By id. Undefined if the pool is not sealed. */
  readonly #keys: Map<string, DataKey> | undefined
  readonly #collector = new BufferCollector()

  /** `parent` is the URL of the backups' parent. */
  constructor(
    private readonly bucket: Bucket,
    parent: string,
    { owner, format, dataKeys }: Pick<Manifest, 'owner' | 'format' | 'dataKeys'>,
    /** The id of the data key that belongs to the current backup key. */
    private readonly currentKeyId?: string
  ) {
    this.name = poolNameOf({ owner, format, isSealed: dataKeys !== undefined })
    this.url = `${parent}/${BLOCKS_DIRECTORY}/${this.name}`
    this.#keys = dataKeys && new Map()
    this.addKeys(dataKeys)
  }

  /** Makes the blocks of another backup in this pool readable. */
  addKeys(dataKeys: Manifest['dataKeys'] = {}): void {
    for (const [id, secret] of Object.entries(dataKeys))
      if (this.#keys?.has(id) === false) this.#keys.set(id, new DataKey(Buffer.from(secret, 'base64')))
  }

  /** Returns the `dataKeys` of a manifest with these blocks. */
  keysFor(refs: Iterable<string>): Manifest['dataKeys'] {
    if (this.#keys === undefined) return undefined
    const ids = new Set(Iterator.from(refs).map(ref => ref.slice(ref.lastIndexOf('-') + 1)))
    return Object.fromEntries([...ids].map(id => [id, this.#keys!.get(id)!.secret.toString('base64')]))
  }

  /** Returns the name and the size of the object that holds a block. */
  objectOf(block: Block): { name: string; bytes: number } {
    const key = this.#keyOf(block)
    return key
      ? { name: key.nameOf(block.sha256), bytes: block.bytes + SEAL_BYTES }
      : { name: block.sha256, bytes: block.bytes }
  }

  urlOf(block: Block): string {
    return `${this.url}/${this.objectOf(block).name}`
  }

  async put(block: Block, content: Buffer): Promise<void> {
    const key = this.#keyOf(block)
    const sealed = key && seal(key.blockKey, content, Buffer.from(block.sha256))
    await this.bucket.put(this.urlOf(block), sealed ?? content)
    if (sealed !== undefined) freeBuffer(sealed)
  }

  /** Returns the verified content of a block. Throws a BackupFileError that names it. */
  async get(block: Block): Promise<Buffer> {
    const [key, url] = [this.#keyOf(block), this.urlOf(block)]
    for (let i = 0; i < DOWNLOADS_MAX; i++) {
      // One byte more shows whether something has been appended.
      const stored = await this.bucket.get(url, this.objectOf(block).bytes + 1)
      if (stored === undefined) throw new BackupFileError(`lacks its block ${url}`)
      const content = key ? unseal(key.blockKey, stored, Buffer.from(block.sha256)) : stored
      this.#collector.count(stored.length)
      if (content?.length !== block.bytes) continue
      // Whoever has a retired backup key can seal a block with its data key, but cannot change the hash in a later manifest.
      if ((key !== undefined && key.id === this.currentKeyId) || sha256Of(content) === block.sha256)
        return content
    }
    throw new BackupFileError(`has a corrupt block, ${url}`)
  }

  /** Yields the content of a file, each block only after it has been verified. Throws like `get`. */
  async *read(file: BackupFile): AsyncGenerator<Buffer> {
    const blocks = (file.blocks ?? []).map(parseBlock)
    if (bytesOf(blocks) !== file.bytes) throw noBlocksError()
    for await (const content of mapAhead(blocks, TRANSFERS_MAX, block => this.get(block)))
      for (let at = 0; at < content.length; at += CHUNK_BYTES) yield content.subarray(at, at + CHUNK_BYTES)
  }

  #keyOf({ key: id = '' }: Block): DataKey | undefined {
    const key = this.#keys?.get(id)
    if (this.#keys !== undefined && key === undefined) throw new BackupFileError('has a block without a key')
    return key
  }
}

export function noBlocksError(): BackupFileError {
  return new BackupFileError(
    'has no valid list of blocks. If this is the copy of a directory, download it first'
  )
}
