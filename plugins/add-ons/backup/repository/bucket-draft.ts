import { createHash } from 'node:crypto'
import { basename, dirname } from 'node:path/posix'
import { BufferCollector, freeBuffer } from '../../../../src/kernel/index.js'
import { concat, drain, fileProblem, sha256Of } from '../files.js'
import type { BackupHeader } from '../header.js'
import { type BackupFile, bytesOf, FORMAT_VERSION, type Manifest } from '../manifest.js'
import {
  type BackupDraft,
  type BackupRef,
  type DraftOptions,
  type GrownFile,
  isDue,
  LostDataError,
  type NewFile
} from './backup-repository.js'
import {
  BLOCK_BYTES,
  type Block,
  type BlockPool,
  fileOfBlocks,
  formatBlock,
  parseBlock,
  poolNameOf,
  TRANSFERS_MAX
} from './block-pool.js'
import type { Bucket } from './bucket.js'
import { type GarbageCollector, holdingsOf, type Sweep } from './garbage-collector.js'
import { storePages } from './manifest-pages.js'
import type { Marker, PoolMarkers } from './pool-markers.js'

export interface BucketDraftOptions extends DraftOptions {
  readonly bucket: Bucket
  readonly pool: BlockPool
  /** The data key for new blocks, unless they are not sealed. */
  readonly keyId: string | undefined
  readonly markers: PoolMarkers
  readonly garbage: GarbageCollector
  /** Whether to assume that the pool has the blocks of its manifests, and no others, unless a marker says otherwise. */
  readonly trustsCache: boolean
  putManifest(manifest: Manifest, contexts: readonly object[]): Promise<void>
  removeManifest(): Promise<void>
}

type Chunks = AsyncIterable<Buffer> | readonly Buffer[]

/** A backup that is being written to a bucket. It uploads only the blocks that the pool lacks, which also resumes an interrupted backup. */
export class BucketDraft implements BackupDraft {
  /** The blocks of earlier backups by hash, each with the time of its backup. */
  readonly #earlier = new Map<string, { readonly ref: string; readonly takenAtMs: number }>()
  /** Whether the pool has a block intact, for those that have been checked or uploaded. */
  readonly #isStored = new Map<string, boolean>()
  readonly #uploaded: string[] = []
  /** The latest uploads, oldest first. */
  readonly #uploads: Promise<void>[] = []
  readonly #collector = new BufferCollector()

  private constructor(
    private readonly options: BucketDraftOptions,
    private readonly sweep: Sweep,
    /** The markers that this backup has last seen in its pool. */
    private markers: readonly Marker[],
    /** The sizes of the objects in the pool, if it has been listed. */
    private readonly sizes: ReadonlyMap<string, number | undefined> | undefined
  ) {}

  static async begin(options: BucketDraftOptions): Promise<BucketDraft> {
    const { bucket, directory, pool, garbage, trustsCache } = options
    const name = basename(directory)
    await options.markers.put({ pool: pool.name, name, kind: 'writing' })
    const { markers, hasWaited } = await options.markers.awaitDeletions(pool.name)
    const isFull =
      !trustsCache || hasWaited || markers.some(other => other.kind === 'writing' && other.name !== name)
    garbage.own = {
      parent: dirname(directory),
      pool: pool.name,
      isFull,
      suspects: [],
      names: new Set([name])
    }
    return new BucketDraft(options, garbage.own, markers, isFull ? await bucket.list(pool.url) : undefined)
  }

  canShare(earlier: BackupHeader): boolean {
    return poolNameOf(earlier) === this.options.pool.name
  }

  addEarlier({ manifest }: BackupRef): void {
    const { takenAtMs, dataKeys } = manifest
    this.options.pool.addKeys(dataKeys)
    for (const list of holdingsOf(manifest).lists)
      for (const ref of list)
        if (!this.#earlier.has(hashOf(ref))) this.#earlier.set(hashOf(ref), { ref, takenAtMs })
  }

  async share(_: BackupRef, { blocks = [] }: BackupFile): Promise<boolean> {
    return this.#hasAll(blocks)
  }

  async write({ path, bytes, check = drain }: NewFile, chunks: Chunks): Promise<BackupFile> {
    const refs: string[] = []
    await check(this.#upload(Buffer.alloc(0), chunks, bytes, refs))
    return fileOfBlocks(path, refs)
  }

  async extend(earlier: BackupFile, file: GrownFile): Promise<BackupFile | undefined> {
    const refs = [...(earlier.blocks ?? [])]
    const rejoined = refs.splice(blocksToKeep(refs.map(parseBlock), file)).map(parseBlock)
    const start = await concat(file.read(earlier.bytes - bytesOf(rejoined), earlier.bytes))
    let at = 0
    for (const { sha256, bytes } of rejoined) {
      if (sha256Of(start.subarray(at, at + bytes)) !== sha256) return undefined
      at += bytes
    }
    if (!(await this.#hasAll(refs))) return undefined
    await (file.check ?? drain)(
      this.#upload(start, file.read(earlier.bytes, file.bytes), file.bytes - earlier.bytes, refs)
    )
    return fileOfBlocks(file.path, refs)
  }

  async commit(draft: Manifest): Promise<Manifest> {
    const { pool, markers, putManifest, removeManifest, pause } = this.options
    await Promise.all(this.#uploads)
    const { contexts, pages } = await storePages(draft, async (page, sha256) => {
      await pause()
      const block = this.#blockFor(sha256, page.length)
      await this.#store(block, page)
      return formatBlock(block)
    })
    const refs = holdingsOf({ ...draft, pages }).lists.flat()
    const dataKeys = pool.keysFor(refs)
    const manifest = { ...draft, pages, ...(dataKeys && { dataKeys }) }
    await markers.put(this.#marker('claim'))
    await this.#requireBlocks(refs)
    await putManifest(manifest, contexts)
    // Whoever deletes blocks from now on finds the manifest. One who started earlier is noticed here.
    await this.#requireBlocks(refs).catch(async (error: unknown) => {
      if (error instanceof LostDataError) await removeManifest()
      throw error
    })
    return manifest
  }

  collectGarbage(): Promise<void> {
    const { garbage, pool, owner } = this.options
    // Some uploads are unused if a context or a file had to be left out.
    const dataKeys = pool.keysFor(this.#uploaded)
    this.sweep.suspects.push({
      owner,
      format: FORMAT_VERSION,
      dataKeys,
      lists: [this.#uploaded]
    })
    return garbage.sweep(this.sweep)
  }

  /** Throws a LostDataError if another process has deleted one of these blocks. Such a process always removes a marker of the pool. */
  async #requireBlocks(refs: readonly string[]): Promise<void> {
    const { bucket, pool, markers } = this.options
    const own = [this.#marker('writing'), this.#marker('claim')]
    const { markers: found, hasWaited } = await markers.awaitDeletions(pool.name)
    const urls = new Set(found.map(marker => markers.urlOf(marker)))
    if (!hasWaited && [...own, ...this.markers].every(marker => urls.has(markers.urlOf(marker)))) return
    for (const marker of own) await markers.put(marker)
    this.markers = (await markers.awaitDeletions(pool.name)).markers
    this.sweep.isFull = true
    const sizes = await bucket.list(pool.url)
    const lost = refs.map(parseBlock).find(block => !this.#isListed(block, sizes))
    if (lost !== undefined)
      throw new LostDataError(
        `${pool.urlOf(lost)} disappeared during the backup. Check that no lifecycle rule or other program deletes objects there`
      )
  }

  /**
   * Passes a file's chunks through, while it stores `start` and them as blocks in the background. Adds each block to `refs`. The buffers are
   * no larger than `chunkBytes` requires, and are freed at once. Otherwise even a small backup would cause a full garbage collection.
   */
  async *#upload(start: Buffer, chunks: Chunks, chunkBytes: number, refs: string[]): AsyncGenerator<Buffer> {
    let bytesLeft = start.length + chunkBytes
    let hash = createHash('sha256')
    let buffer: Buffer | undefined
    let bytes = 0
    const flush = (full: Buffer) => {
      const block = this.#blockFor(hash.digest('hex'), bytes)
      const upload = this.#store(block, full.subarray(0, bytes)).then(() => freeBuffer(full))
      // A later block or the commit reports a failure.
      upload.catch(() => {})
      this.#uploads.push(upload)
      refs.push(formatBlock(block))
      hash = createHash('sha256')
      buffer = undefined
      bytes = 0
    }
    const add = async (chunk: Buffer) => {
      for (let at = 0; at < chunk.length;) {
        if (this.#uploads.length === TRANSFERS_MAX) await this.#uploads.shift()
        // A file from another node may be too long, which its check reports.
        buffer ??= Buffer.allocUnsafe(bytesLeft > 0 ? Math.min(bytesLeft, BLOCK_BYTES) : BLOCK_BYTES)
        const copied = chunk.copy(buffer, bytes, at)
        hash.update(chunk.subarray(at, at + copied))
        at += copied
        bytes += copied
        bytesLeft -= copied
        if (bytes === buffer.length) flush(buffer)
      }
    }
    await add(start)
    for await (const chunk of chunks) {
      await add(chunk)
      yield chunk
      // The check makes a copy, and sealing makes two.
      this.#collector.count(4 * chunk.length)
    }
    if (buffer !== undefined) flush(buffer)
  }

  /** Content that an earlier backup has keeps its key, even after a rotation. */
  #blockFor(sha256: string, bytes: number): Block {
    const earlier = this.#earlier.get(sha256)
    return earlier ? parseBlock(earlier.ref) : { sha256, bytes, key: this.options.keyId }
  }

  /** Uploads a block unless the pool has it intact. Replacing a corrupt block also repairs the earlier backups that use it. */
  async #store(block: Block, content: Buffer): Promise<void> {
    const { pool, isScheduled, progress } = this.options
    const ref = formatBlock(block)
    if (await this.#has(ref)) return
    await pool.put(block, content)
    this.#uploaded.push(ref)
    progress.writtenBytes += block.bytes
    if (isScheduled && !(await this.#isIntact(block)))
      throw new Error(
        `Verification failed: ${pool.urlOf(block)} differs from what was uploaded. Check the storage service`
      )
    this.#isStored.set(ref, true)
  }

  async #hasAll(refs: readonly string[]): Promise<boolean> {
    for (const ref of refs) {
      if (!(await this.#has(ref))) return false
      if (this.#isStored.has(ref)) await this.options.pause()
    }
    return true
  }

  /** Returns whether the pool has a block. Downloads one of an earlier backup if it is its turn, and any other if `isScheduled`. */
  async #has(ref: string): Promise<boolean> {
    const { takenAtMs, verifyIntervalMs, isScheduled } = this.options
    if (this.#isStored.has(ref)) return this.#isStored.get(ref)!
    const earlier = this.#earlier.get(hashOf(ref))
    if (this.sizes ? !this.#isListed(parseBlock(ref), this.sizes) : earlier === undefined) return false
    if (earlier ? !isDue(hashOf(ref), earlier.takenAtMs, takenAtMs, verifyIntervalMs) : !isScheduled)
      return true
    const isIntact = await this.#isIntact(parseBlock(ref))
    this.#isStored.set(ref, isIntact)
    return isIntact
  }

  async #isIntact(block: Block): Promise<boolean> {
    const content = await this.options.pool.get(block).catch(fileProblem)
    if (typeof content === 'string') return false
    // Only a decrypted copy belongs to this draft. The object store may still use what it has returned.
    if (this.options.keyId !== undefined) freeBuffer(content)
    return true
  }

  #isListed(block: Block, sizes: ReadonlyMap<string, number | undefined>): boolean {
    const { name, bytes } = this.options.pool.objectOf(block)
    return sizes.get(name) === bytes
  }

  #marker(kind: Marker['kind']): Marker {
    return { pool: this.options.pool.name, name: basename(this.options.directory), kind }
  }
}

function hashOf(ref: string): string {
  return ref.slice(0, 64)
}

/**
 * Returns how many of a file's blocks stay when it grows. The short ones at its end are joined with the new bytes unless they are much
 * longer than those. So they stay few, and a byte is uploaded only a few times. Full blocks start at multiples of their size.
 */
function blocksToKeep(blocks: readonly Block[], { bytes, isFinal }: GrownFile): number {
  const full = blocks.filter(block => block.bytes === BLOCK_BYTES).length
  if (isFinal || bytes >= (full + 1) * BLOCK_BYTES) return full
  let count = blocks.length
  for (let joined = bytes - bytesOf(blocks); count > full && blocks[count - 1]!.bytes <= 2 * joined;)
    joined += blocks[--count]!.bytes
  return count
}
