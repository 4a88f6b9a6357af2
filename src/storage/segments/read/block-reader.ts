import { setMaxListeners } from 'node:events'
import { BufferCollector, type Limiter, Semaphore } from '../../../kernel/index.js'
import { cacheKey } from '../../cache/read-cache.js'
import type { Cacheable, JobFile } from '../../read-task.js'
import type { BlockIndex } from '../format/block-index.js'
import { decodeFooterIndex, decodeTrailer, footerBytesMax } from '../format/segment-footer.js'
import type { Segment } from '../segment.js'
import { corruptSegmentError, isMediaError } from '../segment-errors.js'
import { summarizeSegment } from '../segment-summary.js'
import type { OffloadedReader } from '../types.js'
import type { ReadResources } from './read-resources.js'
import { type BlockExtent, SegmentBlock } from './segment-block.js'

export const READ_AHEAD_BLOCKS = 2
const LARGE_READS_MAX = 2
const UNLIMITED = new Semaphore(Number.POSITIVE_INFINITY)

/**
 * Loads blocks and block indexes from the cache or from disk. Disk reads use the thread pool, because old events may not be in the page
 * cache, and a synchronous read from a slow disk would delay the heartbeats of all groups.
 */
export class BlockReader {
  /** Aborts the reads that are waiting for another node. */
  readonly closing = new AbortController()
  /** Each context has its own queue for disk reads, so that a flood of reads in one context does not starve the others. */
  readonly #diskReads: Limiter
  readonly #largeReads = new Semaphore(LARGE_READS_MAX)
  readonly #collector = new BufferCollector()

  constructor(
    private readonly shared: Pick<ReadResources, 'cache' | 'openFiles' | 'readSlots'>,
    private readonly readOffloaded?: OffloadedReader
  ) {
    this.#diskReads = shared.readSlots.newQueue()
    // Every read that waits for a repair adds a listener.
    setMaxListeners(0, this.closing.signal)
  }

  /**
   * Returns the concurrency limiter for reads of this segment. Remote reads can be slow, so they must not share the limiter for disk reads.
   * `readOffloaded` enforces its own limit.
   */
  limiterFor(segment: Segment): Limiter {
    return segment.isOffloaded ? UNLIMITED : this.#diskReads
  }

  index(segment: Segment): BlockIndex | Promise<BlockIndex> {
    return segment.index ?? this.cached(segment, 0, () => this.#loadIndex(segment))
  }

  /** Returns an item of a segment (see `cacheKey`) from the cache, or loads and caches it. */
  cached<T extends Cacheable>(segment: Segment, item: number, load: () => Promise<T>): T | Promise<T> {
    const { cache } = this.shared
    const key = cacheKey(segment.cacheId, item)
    return cache.get<T>(key) ?? cache.load(key, load, this.limiterFor(segment))
  }

  block(segment: Segment, index: BlockIndex, block: number): SegmentBlock | Promise<SegmentBlock> {
    // Bypass the cache, because the next repair or check changes which events are known to be corrupt.
    if (segment.corruption !== undefined)
      return this.limiterFor(segment).run(() =>
        this.#loadBlock(segment, locateBlock(segment, index, block), false)
      )
    const key = cacheKey(segment.cacheId, block + 1)
    const known = this.shared.cache.get<SegmentBlock>(key)
    if (known !== undefined) return known
    const location = locateBlock(segment, index, block)
    return this.shared.cache.load(key, () => this.#loadBlock(segment, location), this.limiterFor(segment))
  }

  /** Prefetches a block that a sequential reader will need soon, unless that would slow down other readers. */
  readAhead(segment: Segment, index: BlockIndex, block: number): void {
    const key = cacheKey(segment.cacheId, block + 1)
    const { cache, readSlots } = this.shared
    const isDiskBusy = readSlots.available <= readSlots.permits / 2
    if (segment.corruption !== undefined || isDiskBusy || cache.has(key)) return
    const location = locateBlock(segment, index, block)
    // The reader's current block is the oldest, and must not be evicted by those that follow it.
    if (!cache.canReadAhead((1 + READ_AHEAD_BLOCKS) * (location.end - location.position))) return
    cache.loadAhead(key, () => this.#loadBlock(segment, location), this.limiterFor(segment))
  }

  /** Fills `target` with the bytes at `position`. Throws StorageCorruptionError if the file is too short. */
  async readFully(segment: Segment, target: Buffer, position: number): Promise<void> {
    const count = await this.#read(segment, target, position)
    if (count < target.length) throw truncatedError(segment, position + count)
  }

  /**
   * Like `readFully`, into a new buffer. A context has only a few such reads from disk at a time, so that their buffers die young. Buffers
   * that wait in a queue are freed only by a full collection, and their garbage grows to several times the memory that is charged.
   */
  async readLarge(segment: Segment, bytes: number, position: number): Promise<Buffer> {
    const read = async () => {
      // The caller copies the event into a batch.
      this.#collector.count(2 * bytes)
      const target = Buffer.allocUnsafe(bytes)
      await this.readFully(segment, target, position)
      return target
    }
    if (segment.isOffloaded) return read()
    // The segment may be offloaded during the wait, and a remote read must not hold the permits.
    const readIfLocal = async () => (segment.isOffloaded ? undefined : read())
    return (await this.#largeReads.run(() => this.#diskReads.run(readIfLocal))) ?? read()
  }

  /** Rejects unless another node can supply this offloaded segment right now. It bypasses the cache, whose loads may wait for a node. */
  async probe(segment: Segment): Promise<void> {
    await this.#readRemote(segment, Buffer.alloc(1), 0, true)
  }

  /** Returns the segment as a file for read tasks. `descriptor` must stay open for as long as the result is used. */
  fileOf(segment: Segment, descriptor?: number): JobFile {
    return new SegmentFile(this, segment, descriptor)
  }

  async #loadBlock(segment: Segment, location: BlockExtent, isForCache = true): Promise<SegmentBlock> {
    const bytes = Buffer.allocUnsafeSlow(location.end - location.position)
    await this.readFully(segment, bytes, location.position)
    const regions = segment.corruption?.regions.filter(
      ({ firstToken, nextToken }) => firstToken < location.nextToken && nextToken > location.firstToken
    )
    const block = SegmentBlock.verify({ ...location, path: segment.path }, bytes, regions)
    // The corruption was discovered after this load started. A block with corrupt regions must not be cached.
    if (regions?.length && isForCache)
      throw corruptSegmentError(segment.path, regions[0]!.position, 'an event does not match its checksum')
    return block
  }

  async #loadIndex(segment: Segment): Promise<BlockIndex> {
    const bytes = Buffer.allocUnsafeSlow(footerBytesMax(segment.fileLength))
    await this.readFully(segment, bytes, segment.fileLength - bytes.length)
    const trailer = decodeTrailer(bytes, segment.fileLength)
    const index = trailer === undefined ? undefined : decodeFooterIndex(bytes, trailer)
    const isOwn = trailer?.firstToken === segment.firstToken && trailer.nextToken === segment.nextToken
    if (isOwn && index !== undefined) return index
    throw corruptSegmentError(segment.path, segment.dataLength, 'its footer does not match its checksum')
  }

  async #read(segment: Segment, target: Buffer, position: number): Promise<number> {
    if (segment.isOffloaded) return this.#readRemote(segment, target, position)
    const { corruption, path } = segment
    if (corruption !== undefined && corruption.identity !== 'proven')
      throw corruptSegmentError(path, 0, corruption.reason)
    try {
      return await this.shared.openFiles.read(segment, target, position)
    } catch (error) {
      if (segment.isOffloaded) return this.#readRemote(segment, target, position)
      if (isMediaError(error)) throw corruptSegmentError(path, position, 'the disk cannot read it', error)
      if (segment.closed || (await segment.fs.exists(segment.path))) throw error
      throw corruptSegmentError(segment.path, 0, 'the file is missing', error)
    }
  }

  async #readRemote(segment: Segment, target: Buffer, position: number, failsFast = false): Promise<number> {
    const signal = {
      throwIfAborted: () => {
        this.closing.signal.throwIfAborted()
        if (segment.replacement !== undefined)
          throw new Error(
            `${segment.path} was replaced by a transformation or repair while it was being read: try again`
          )
      }
    }
    signal.throwIfAborted()
    if (this.readOffloaded === undefined)
      throw corruptSegmentError(segment.path, position, 'its events have been offloaded to another node')
    const firstReplica = segment.nextReplica
    const summary = summarizeSegment(segment)!
    await this.readOffloaded({ summary, target, position, firstReplica, signal, failsFast })
    segment.lastReplica = firstReplica
    return target.length
  }
}

class SegmentFile implements JobFile {
  constructor(
    private readonly blocks: BlockReader,
    private readonly segment: Segment,
    readonly descriptor: number | undefined
  ) {}

  get path(): string {
    return this.segment.path
  }

  read(target: Buffer, position: number): Promise<void> {
    const { blocks, segment } = this
    return blocks.limiterFor(segment).run(() => blocks.readFully(segment, target, position))
  }

  readLarge(bytes: number, position: number): Promise<Buffer> {
    return this.blocks.readLarge(this.segment, bytes, position)
  }

  corruptionAt(position: number, detail: string): Error {
    return corruptSegmentError(this.path, position, detail)
  }
}

export function locateBlock(segment: Segment, index: BlockIndex, block: number): BlockExtent {
  const isLast = block + 1 === index.length
  return {
    position: index.position(block),
    end: isLast ? segment.dataLength : index.position(block + 1),
    firstToken: index.firstToken(block),
    remainingFrames: index.remainingFrames(block),
    nextToken: isLast ? segment.nextToken : index.firstToken(block + 1)
  }
}

function truncatedError(segment: Segment, at: number): Error {
  return corruptSegmentError(segment.path, at, 'the file is truncated')
}
