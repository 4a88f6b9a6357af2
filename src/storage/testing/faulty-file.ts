import type { SeededRandom } from './seeded-random.js'

/** The simulated disk writes in units of this size. */
const SECTOR_BYTES = 512
const TORN_SECTOR_SHARE = 0.1

interface PendingWrite {
  readonly position: number
  readonly bytes: Buffer
}

/** An in-memory file that tracks the changes made since its last fsync. */
export class FaultyFile {
  /** Incremented on every change and every fsync. */
  version = 0
  #content = new Content()
  /** The content as of the last fsync. */
  #durable = new Content()
  #pending: (PendingWrite | { readonly length: number })[] = []

  get size(): number {
    return this.content.length
  }

  /** The content that a reader sees. The view is valid until the next change. */
  get content(): Buffer {
    return this.#content.bytes
  }

  /** The content as of the last fsync. The view is valid until the next change. */
  get syncedContent(): Buffer {
    return this.#durable.bytes
  }

  read(target: Buffer, position: number): number {
    return position >= this.size ? 0 : this.content.copy(target, 0, position)
  }

  write(bytes: Buffer, position: number): void {
    this.version++
    this.#content.write(bytes, position)
    this.#pending.push({ position, bytes: Buffer.from(bytes) })
  }

  truncate(length: number): void {
    this.version++
    this.#content.resize(length)
    this.#pending.push({ length })
  }

  sync(): void {
    this.version++
    for (const change of this.#pending) {
      if ('length' in change) this.#durable.resize(change.length)
      else this.#durable.write(change.bytes, change.position)
    }
    this.#pending = []
  }

  /**
   * Simulates a failed fsync: the changes are not on disk, but their pages are marked clean. The next fsync therefore succeeds, although
   * the changes are lost in the next crash.
   */
  failSync(): void {
    this.#pending = []
  }

  /**
   * Simulates a power failure. Each sector of each pending write may or may not reach the disk, in any order. Sometimes a sector is torn at
   * an arbitrary byte, because disks do not guarantee atomic sector writes.
   */
  crash(random: SeededRandom): void {
    const survival = [0, 0.5, 1][random.below(3)]!
    const content = this.#durable
    for (const change of this.#pending) {
      if ('length' in change) {
        if (random.chance(survival)) content.resize(change.length)
        continue
      }
      for (const sector of sectorsOf(change)) {
        if (!random.chance(survival)) continue
        const isTorn = survival < 1 && random.chance(TORN_SECTOR_SHARE)
        const bytes = isTorn ? sector.bytes.subarray(0, random.below(sector.bytes.length)) : sector.bytes
        if (bytes.length > 0) content.write(bytes, sector.position)
      }
    }
    this.#settle(content.bytes)
  }

  /** Corrupts the file by changing its bytes on disk without a write. */
  corrupt(change: (content: Buffer) => void): void {
    change(this.content)
    this.#settle(this.content)
  }

  #settle(bytes: Buffer): void {
    this.version++
    this.#content = new Content(bytes)
    this.#durable = new Content(bytes)
    this.#pending = []
  }
}

/** A growable buffer, so that an append does not copy the file. */
class Content {
  bytes: Buffer
  /** Zero-filled beyond `bytes`. */
  #memory: Buffer

  constructor(initial: Buffer = Buffer.alloc(0)) {
    this.#memory = Buffer.from(initial)
    this.bytes = this.#memory
  }

  write(bytes: Buffer, position: number): void {
    if (position + bytes.length > this.bytes.length) this.resize(position + bytes.length)
    bytes.copy(this.bytes, position)
  }

  resize(length: number): void {
    if (length < this.bytes.length) this.bytes.fill(0, length)
    else if (length > this.#memory.length) {
      this.#memory = Buffer.alloc(Math.max(length, 2 * this.#memory.length))
      this.bytes.copy(this.#memory)
    }
    this.bytes = this.#memory.subarray(0, length)
  }
}

function* sectorsOf({ position, bytes }: PendingWrite): Iterable<PendingWrite> {
  for (let at = 0; at < bytes.length;) {
    const end = Math.min(bytes.length, at + SECTOR_BYTES - ((position + at) % SECTOR_BYTES))
    yield { position: position + at, bytes: bytes.subarray(at, end) }
    at = end
  }
}
