import { setMaxListeners } from 'node:events'
import { Semaphore } from '../../kernel/index.js'
import type { BlockIndex } from './block-index.js'
import { partKey, type ReadCache } from './read-cache.js'
import type { Segment } from './segment.js'
import { type BlockPlace, SegmentBlock } from './segment-block.js'
import { damaged, isMediumError } from './segment-damage.js'
import { decodeFooterIndex, decodeTrailer, footerBytesMax } from './segment-footer.js'
import { summaryOf } from './segment-summary.js'
import type { ReadDropped } from './types.js'

const UNLIMITED = new Semaphore(Number.POSITIVE_INFINITY)

/**
 * Loads blocks and block indexes from the cache or from disk. Disk reads use the thread pool, because old events may not be in the page
 * cache, and a synchronous read from a slow disk would delay the heartbeats of all groups.
 */
export class BlockReader {
  /** Aborts the reads that are waiting for another node. */
  readonly closing = new AbortController()

  constructor(
    readonly cache: ReadCache,
    private readonly readDropped?: ReadDropped
  ) {
    // Every read that waits for a repair adds a listener.
    setMaxListeners(0, this.closing.signal)
  }

  /**
   * Returns the limiter for reads of this segment. Remote reads can be slow, so they must not hold up disk reads; `readOffloaded` has its
   * own limit.
   */
  slotsOf(segment: Segment): Semaphore {
    return segment.isDropped ? UNLIMITED : this.cache.slots
  }

  index(segment: Segment): BlockIndex | Promise<BlockIndex> {
    if (segment.index !== undefined) return segment.index
    const key = partKey(segment.cacheId, 0)
    return (
      this.cache.get<BlockIndex>(key) ??
      this.cache.load(key, () => this.#loadIndex(segment), this.slotsOf(segment))
    )
  }

  block(segment: Segment, index: BlockIndex, block: number): SegmentBlock | Promise<SegmentBlock> {
    // Bypass the cache, because the next repair or check changes which events are known to be corrupt.
    if (segment.corruption !== undefined)
      return this.slotsOf(segment).run(() =>
        this.#loadBlock(segment, blockPlace(segment, index, block), blockEnd(segment, index, block), false)
      )
    const key = partKey(segment.cacheId, block + 1)
    const known = this.cache.get<SegmentBlock>(key)
    if (known !== undefined) return known
    const place = blockPlace(segment, index, block)
    return this.cache.load(
      key,
      () => this.#loadBlock(segment, place, blockEnd(segment, index, block)),
      this.slotsOf(segment)
    )
  }

  /** Prefetches a block that a sequential reader will need soon, unless that would slow down other readers. */
  readAhead(segment: Segment, index: BlockIndex, block: number): void {
    const key = partKey(segment.cacheId, block + 1)
    if (segment.corruption !== undefined || !this.cache.hasRoomAhead || this.cache.has(key)) return
    const place = blockPlace(segment, index, block)
    this.cache.loadAhead(
      key,
      () => this.#loadBlock(segment, place, blockEnd(segment, index, block)),
      this.slotsOf(segment)
    )
  }

  /** Fills `target` with the bytes at `position`. Throws StorageCorruptionError if the file is too short. */
  async readFully(segment: Segment, target: Buffer, position: number): Promise<void> {
    const count = await this.#read(segment, target, position)
    if (count < target.length) throw shorter(segment, position + count)
  }

  /**
   * Synchronous version of `readFully`. Returns false if the caller must fall back to `readFully`, for example because the file is not open
   * yet.
   */
  readFullyNow(segment: Segment, target: Buffer, position: number): boolean {
    if (segment.corruption !== undefined) return false
    let count: number | undefined
    try {
      count = this.cache.files.readNow(segment, target, position)
    } catch (error) {
      if (!isMediumError(error)) throw error
    }
    if (count === undefined) return false
    if (count < target.length) throw shorter(segment, position + count)
    return true
  }

  async #loadBlock(
    segment: Segment,
    place: BlockPlace,
    end: number,
    isForCache = true
  ): Promise<SegmentBlock> {
    const bytes = Buffer.allocUnsafeSlow(end - place.position)
    await this.readFully(segment, bytes, place.position)
    const holes = segment.corruption?.holes.filter(
      ({ firstToken, nextToken }) => firstToken < place.nextToken && nextToken > place.firstToken
    )
    const block = SegmentBlock.verify(place, bytes, holes)
    // A load for the cache may have started before the corruption was discovered.
    if (holes?.length && isForCache)
      throw damaged(
        { path: segment.path, position: holes[0]!.position },
        'an event does not match its checksum'
      )
    return block
  }

  async #loadIndex(segment: Segment): Promise<BlockIndex> {
    const bytes = Buffer.allocUnsafeSlow(footerBytesMax(segment.fileLength))
    await this.readFully(segment, bytes, segment.fileLength - bytes.length)
    const trailer = decodeTrailer(bytes, segment.fileLength)
    const index = trailer === undefined ? undefined : decodeFooterIndex(bytes, trailer)
    if (
      trailer?.firstToken === segment.firstToken &&
      trailer.nextToken === segment.nextToken &&
      index !== undefined
    ) {
      return index
    }
    throw damaged(
      { path: segment.path, position: segment.dataLength },
      'its footer does not match its checksum'
    )
  }

  async #read(segment: Segment, target: Buffer, position: number): Promise<number> {
    if (segment.isDropped) return this.#readElsewhere(segment, target, position)
    const { corruption, path } = segment
    if (corruption !== undefined && corruption.identity !== 'proven')
      throw damaged({ path, position: 0 }, corruption.reason)
    try {
      return await this.cache.files.read(segment, target, position)
    } catch (error) {
      if (segment.isDropped) return this.#readElsewhere(segment, target, position)
      if (isMediumError(error)) throw damaged({ path, position }, 'the disk cannot read it', error)
      if (segment.closed || (await segment.fs.exists(segment.path))) throw error
      throw damaged({ path: segment.path, position: 0 }, 'the file is missing', error)
    }
  }

  async #readElsewhere(segment: Segment, target: Buffer, position: number): Promise<number> {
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
    if (this.readDropped === undefined)
      throw damaged({ path: segment.path, position }, 'its events have been offloaded to another node')
    const firstCopy = segment.nextCopy
    await this.readDropped({ summary: summaryOf(segment)!, target, position, firstCopy, signal })
    segment.lastCopy = firstCopy
    return target.length
  }
}

function blockPlace(segment: Segment, index: BlockIndex, block: number): BlockPlace {
  const isLast = block + 1 === index.length
  return {
    path: segment.path,
    position: index.position(block),
    firstToken: index.firstToken(block),
    rest: index.rest(block),
    nextToken: isLast ? segment.nextToken : index.firstToken(block + 1)
  }
}

function blockEnd(segment: Segment, index: BlockIndex, block: number): number {
  return block + 1 === index.length ? segment.dataLength : index.position(block + 1)
}

function shorter(segment: Segment, at: number): Error {
  return damaged({ path: segment.path, position: at }, 'the file is truncated')
}
