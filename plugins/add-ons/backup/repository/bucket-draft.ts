import { createHash } from 'node:crypto'
import { BufferCollector } from '../../../../src/kernel/index.js'
import { drain, sha256Of } from '../files.js'
import type { BackupFile, Manifest } from '../manifest.js'
import { openBackup } from '../verify.js'
import {
  type BackupDraft,
  type BackupRepository,
  type DraftOptions,
  type EarlierFile,
  fileProblem,
  type NewFile
} from './backup-repository.js'
import {
  BLOCK_BYTES,
  type Block,
  type BlockPool,
  blocksOf,
  blocksOfBackup,
  TRANSFERS_MAX
} from './block-pool.js'
import type { Bucket } from './bucket.js'

export interface BucketDraftOptions extends DraftOptions {
  readonly repository: BackupRepository
  readonly bucket: Bucket
  readonly pool: BlockPool
  /** The sizes of the blocks that the pool had when the backup started. */
  readonly sizes: ReadonlyMap<string, number | undefined>
}

/** A backup that is being written to a bucket. It uploads only the blocks that the pool lacks, which also resumes an interrupted backup. */
export class BucketDraft implements BackupDraft {
  /** The latest uploads, oldest first. Each resolves with its buffer, which a later block reuses. */
  readonly #uploads: Promise<Buffer>[] = []
  readonly #collector = new BufferCollector()

  constructor(private readonly options: BucketDraftOptions) {}

  async share(earlier: EarlierFile): Promise<boolean> {
    const { pool, sizes, pause, progress } = this.options
    const { file } = earlier
    if (blocksOf(file).some(({ name, bytes }) => sizes.get(name) !== bytes)) return false
    if (this.#isDue(earlier) && (await drain(pool.read(file), pause).catch(fileProblem)) !== undefined)
      return false
    progress.reusedBytes += file.bytes
    return true
  }

  async write(
    { path, bytes, check = drain }: NewFile,
    chunks: AsyncIterable<Buffer> | readonly Buffer[]
  ): Promise<BackupFile> {
    const names: string[] = []
    await check(this.#upload(path, chunks, names))
    const sha256 = names.pop() ?? sha256Of('')
    return { path, bytes, sha256, ...(names.length > 0 && { blocks: names }) }
  }

  async commit(manifest: Manifest): Promise<void> {
    const { repository, bucket, pool, directory } = this.options
    await Promise.all(this.#uploads)
    const sizes = await bucket.list(pool.url)
    const lost = blocksOfBackup(manifest).find(({ name, bytes }) => sizes.get(name) !== bytes)
    if (lost !== undefined)
      throw new Error(
        `${pool.urlOf(lost.name)} disappeared during the backup. Check that no lifecycle rule or other program deletes objects there`
      )
    await repository.replaceManifest(directory, manifest)
    // Pruning is about to rely on this backup.
    const [problem] = (await openBackup(repository, directory)).problems
    if (problem !== undefined) throw new Error(`Verification failed: ${problem}. Check the storage service`)
  }

  /** Passes a file's chunks through, while it stores them as blocks in the background. Adds the name of each block to `names`. */
  async *#upload(
    path: string,
    chunks: AsyncIterable<Buffer> | readonly Buffer[],
    names: string[]
  ): AsyncGenerator<Buffer> {
    const hash = createHash('sha256')
    let buffer: Buffer | undefined
    let bytes = 0
    const flush = (full: Buffer) => {
      const name = hash.copy().digest('hex')
      const upload = this.#store(path, { name, bytes }, full.subarray(0, bytes)).then(() => full)
      // A later block or the commit reports a failure.
      upload.catch(() => {})
      this.#uploads.push(upload)
      names.push(name)
      buffer = undefined
      bytes = 0
    }
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) {
        buffer ??=
          this.#uploads.length < TRANSFERS_MAX
            ? Buffer.allocUnsafe(BLOCK_BYTES)
            : await this.#uploads.shift()!
        const copied = chunk.copy(buffer, bytes, at)
        hash.update(chunk.subarray(at, at + copied))
        at += copied
        bytes += copied
        if (bytes === BLOCK_BYTES) flush(buffer)
      }
      yield chunk
      // The check makes a copy.
      this.#collector.count(2 * chunk.length)
    }
    if (buffer !== undefined) flush(buffer)
  }

  /** Uploads a block unless the pool has it intact. Replacing a corrupt block also repairs the earlier backups that use it. */
  async #store(path: string, block: Block, content: Buffer): Promise<void> {
    const { bucket, pool, sizes, isVerified, progress } = this.options
    const earlier = this.options.earlier.get(path)
    const isShared = earlier !== undefined && blocksOf(earlier.file).some(({ name }) => name === block.name)
    const needsCheck = isShared ? this.#isDue(earlier) : isVerified
    if (sizes.get(block.name) === block.bytes && (!needsCheck || (await pool.matches(block, content)))) {
      progress.reusedBytes += block.bytes
      return
    }
    await bucket.put(pool.urlOf(block.name), content)
    progress.writtenBytes += block.bytes
    if (isVerified && !(await pool.matches(block, content)))
      throw new Error(
        `Verification failed: ${pool.urlOf(block.name)} differs from what was uploaded. Check the storage service`
      )
  }

  /**
   * Returns whether it is a shared file's turn to be verified. Each path has a fixed moment in the interval, and is due if that moment has
   * passed since the earlier backup. This spreads the downloads evenly, and needs no state.
   */
  #isDue({ file, takenAtMs: earlierMs }: EarlierFile): boolean {
    const { takenAtMs, verifyIntervalMs } = this.options
    const offsetMs = Number.parseInt(sha256Of(file.path).slice(0, 12), 16)
    const intervalOf = (atMs: number) => Math.floor((atMs + offsetMs) / verifyIntervalMs)
    return verifyIntervalMs === 0 || intervalOf(takenAtMs) !== intervalOf(earlierMs)
  }
}
