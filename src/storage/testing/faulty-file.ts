import type { SeededRandom } from './seeded-random.js'

/** The unit in which a disk writes. */
const SECTOR_BYTES = 512
const TORN_SECTOR_SHARE = 0.1

interface PendingWrite {
  readonly position: number
  readonly bytes: Buffer
}

/** A file that remembers each unsynced change. */
export class FaultyFile {
  /** Rises with every change of the content, synced or not. */
  version = 0
  #content = new Content()
  /** Content as of the last sync. */
  #durable = new Content()
  #pending: (PendingWrite | { readonly length: number })[] = []

  get size(): number {
    return this.content.length
  }

  /** What a reader gets. The view is valid until the next change. */
  get content(): Buffer {
    return this.#content.bytes
  }

  /** What the last sync has left on the disk. The view is valid until the next change. */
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
   * A failed sync: the changes are not on disk, but their pages count as clean from now on. So the next sync succeeds, although these
   * changes are lost at the next crash.
   */
  failSync(): void {
    this.#pending = []
  }

  /**
   * After a power cut each sector of each unsynced write may be on disk or not, in any order. Sometimes a sector is torn at a byte, because
   * no disk promises to write whole sectors.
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

  /** Damages the file: changes the bytes on disk without a write. */
  damage(change: (content: Buffer) => void): void {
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

/** Bytes that grow in place, so that an append does not copy the file. */
class Content {
  bytes: Buffer
  /** Zero beyond `bytes`. */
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
  for (let at = 0; at < bytes.length; ) {
    const end = Math.min(bytes.length, at + SECTOR_BYTES - ((position + at) % SECTOR_BYTES))
    yield { position: position + at, bytes: bytes.subarray(at, end) }
    at = end
  }
}
