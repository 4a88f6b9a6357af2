import { Semaphore } from '../../../kernel/index.js'
import type { LogStorage } from '../../../storage/index.js'
import type { Entry, Index } from '../../core/index.js'
import type { Limits } from '../options.js'
import { costOf } from './entry-tail.js'

/** A piece of a log that was read from disk. */
export interface LoadedPiece {
  readonly first: Index
  readonly entries: readonly Entry[]
  readonly bytes: number
}

export interface CachedLog {
  /** Bytes of entries in memory. */
  readonly bytes: number
  /** Releases the entries that are stored and applied, if there are any. */
  evict(): void
  forget(piece: LoadedPiece): void
}

/** Pieces that were read from disk may fill a quarter of the cache. */
const LOADED_SHARE = 4
/** Groups that start may keep entries that they will apply, until half of the cache is filled. */
const STARTING_SHARE = 2

/** Bounds the memory for entries and the concurrent reads of the log, for all groups of the process together. */
export class LogCache {
  evictions = 0
  loads = 0
  #tailBytes = 0
  #pieceBytes = 0
  #startingBytes = 0
  /** Bytes reserved for groups that are starting, until their logs count them. */
  readonly #starting = new Map<number, number>()
  /** Least recently used first. */
  readonly #logs = new Set<CachedLog>()
  readonly #pieces = new Map<LoadedPiece, CachedLog>()
  readonly #loadPermits: Semaphore

  constructor(
    private readonly log: LogStorage,
    private readonly limits: Limits
  ) {
    this.#loadPermits = new Semaphore(limits.loadsMax)
  }

  get bytes(): number {
    return this.#tailBytes + this.#pieceBytes + this.#startingBytes
  }

  get waitingLoads(): number {
    return this.#loadPermits.waiting
  }

  /** Reserves memory for a group that is starting. False: starting groups may use no more. */
  reserve(group: number, bytes: number): boolean {
    if (this.bytes + bytes > this.limits.cacheBytesMax / STARTING_SHARE) return false
    this.#starting.set(group, (this.#starting.get(group) ?? 0) + bytes)
    this.#startingBytes += bytes
    return true
  }

  /** Ends the reservation: the group's log counts these entries now, or the group does not keep them. */
  release(group: number): void {
    this.#startingBytes -= this.#starting.get(group) ?? 0
    this.#starting.delete(group)
  }

  /** The tail of a log has become larger or smaller. */
  changed(log: CachedLog, bytes: number): void {
    this.#tailBytes += bytes
    if (bytes <= 0) return
    if (this.bytes > this.limits.cacheBytesMax) {
      this.#logs.delete(log)
      this.#logs.add(log)
      this.#makeRoom()
    } else if (!this.#logs.has(log)) this.#logs.add(log)
  }

  remove(log: CachedLog): void {
    this.#logs.delete(log)
    this.#tailBytes -= log.bytes
    for (const [piece, owner] of this.#pieces) if (owner === log) this.dropPiece(piece)
  }

  dropPiece(piece: LoadedPiece): void {
    if (this.#pieces.delete(piece)) this.#pieceBytes -= piece.bytes
  }

  /** Reads a piece of a log. */
  async load(owner: CachedLog, group: number, range: { from: Index; to: Index }): Promise<LoadedPiece> {
    await this.#loadPermits.acquire()
    try {
      this.loads++
      const entries = await this.log.entries(group, range.from, range.to, this.limits.loadBytesMax)
      let bytes = 0
      for (const entry of entries) bytes += costOf(entry)
      return this.#keep(owner, { first: range.from, entries, bytes })
    } finally {
      this.#loadPermits.release()
    }
  }

  #keep(owner: CachedLog, piece: LoadedPiece): LoadedPiece {
    this.#pieces.set(piece, owner)
    this.#pieceBytes += piece.bytes
    const bytesMax = Math.max(this.limits.cacheBytesMax / LOADED_SHARE, piece.bytes)
    for (const [oldest, holder] of this.#pieces) {
      if (this.#pieceBytes <= bytesMax) break
      this.dropPiece(oldest)
      holder.forget(oldest)
    }
    return piece
  }

  #makeRoom(): void {
    for (const log of this.#logs) {
      if (this.bytes <= this.limits.cacheBytesMax) return
      this.evictions++
      log.evict()
    }
  }
}
