import {
  BLOCK_BYTES,
  bytesLeftInBlock,
  FRAGMENT_HEADER_BYTES,
  FragmentType,
  fragmentChecksum
} from './block-format.js'
import { RECORD_SERIAL_OFFSET } from './record-format.js'

const TYPE_OFFSET = 6
/** Offset of the file's serial number within a record's first fragment. Does not apply if a block boundary comes before that offset. */
const SERIAL_OFFSET = FRAGMENT_HEADER_BYTES + RECORD_SERIAL_OFFSET
const SERIAL_END = SERIAL_OFFSET + 4
const EMPTY_BLOCK = Buffer.alloc(BLOCK_BYTES)

/** The result of reading at one position of a journal file. */
export type ReadResult =
  | { readonly kind: 'record'; readonly position: number; readonly end: number; readonly bytes: Buffer }
  /** There is no valid record here. The bytes that follow determine whether this is the end of the log or corruption. */
  | { readonly kind: 'invalid'; readonly position: number }
  | { readonly kind: 'endOfFile'; readonly position: number }

interface Fragment {
  readonly type: number
  readonly bytes: Buffer
  readonly end: number
}

/** Reads records from a journal file, or from a slice of it that starts at file offset `start`. All positions are file offsets. */
export class JournalBlockReader {
  readonly #end: number

  constructor(
    private readonly serial: number,
    private readonly bytes: Buffer,
    private readonly start = 0
  ) {
    this.#end = start + bytes.length
  }

  read(position: number): ReadResult {
    const fragments: Buffer[] = []
    let at = skipPadding(position)
    const start = at
    for (;;) {
      const fragment = this.#fragment(at)
      if (fragment === undefined) return { kind: 'invalid', position: start }
      const isStart = fragments.length === 0
      if (fragment.type === FragmentType.endOfFile && isStart) return { kind: 'endOfFile', position: start }
      const fits = isStart
        ? isFirst(fragment.type)
        : !isFirst(fragment.type) && fragment.type !== FragmentType.endOfFile
      if (!fits) return { kind: 'invalid', position: start }
      fragments.push(fragment.bytes)
      at = fragment.end
      if (fragment.type === FragmentType.full || fragment.type === FragmentType.last) {
        const bytes = fragments.length === 1 ? fragments[0]! : Buffer.concat(fragments)
        return { kind: 'record', position: start, end: at, bytes }
      }
      at = skipPadding(at)
    }
  }

  /**
   * Returns the first valid record that starts after `position`, skipping the rest of a corrupt record. Every offset is a candidate,
   * because corruption may have destroyed the lengths that lead from one fragment to the next.
   */
  findAfter(position: number): (ReadResult & { kind: 'record' }) | undefined {
    let followsFragment = false
    for (let at = position + 1; at < this.#end;) {
      const found = this.#recordAt(at)
      if (found !== undefined) return found
      const fragment: Fragment | undefined =
        followsFragment || at % BLOCK_BYTES === 0 ? this.#fragment(at) : undefined
      followsFragment = fragment !== undefined
      at = fragment === undefined ? this.#nextCandidate(at + 1) : skipPadding(fragment.end)
    }
    return undefined
  }

  /** Returns the next offset in this block at which a record could start, or else the start of the next non-empty block. */
  #nextCandidate(from: number): number {
    if (from % BLOCK_BYTES === 0) return this.#skipEmptyBlocks(from)
    const { bytes, start } = this
    const blockEnd = Math.min(from - (from % BLOCK_BYTES) + BLOCK_BYTES, this.#end) - start
    // Use the fast native `indexOf`, because every crash recovery has to search through the stale records in a recycled file.
    const serial = Buffer.allocUnsafe(4)
    serial.writeUInt32BE(this.serial)
    const found = bytes.subarray(from - start + SERIAL_OFFSET, blockEnd).indexOf(serial)
    if (found >= 0) return from + found
    for (let at = Math.max(from - start, blockEnd - SERIAL_END + 1); at < blockEnd; at++) {
      if (isFirst(bytes[at + TYPE_OFFSET] ?? 0)) return at + start
    }
    return this.#skipEmptyBlocks(blockEnd + start)
  }

  /** Skips the all-zero blocks at the end of a preallocated file. This speeds up recovery, which searches the whole file. */
  #skipEmptyBlocks(from: number): number {
    let at = from - this.start
    while (
      at + BLOCK_BYTES <= this.bytes.length &&
      EMPTY_BLOCK.equals(this.bytes.subarray(at, at + BLOCK_BYTES))
    ) {
      at += BLOCK_BYTES
    }
    return at + this.start
  }

  #recordAt(position: number): (ReadResult & { kind: 'record' }) | undefined {
    const at = position - this.start
    if (!isFirst(this.bytes[at + TYPE_OFFSET] ?? 0) || !this.#mayStartRecord(position)) return undefined
    const found = this.read(position)
    return found.kind === 'record' ? found : undefined
  }

  /** A cheap precheck that avoids computing checksums for bytes that only look like a fragment. */
  #mayStartRecord(position: number): boolean {
    const serialAt = position - this.start + SERIAL_OFFSET
    const isShort = bytesLeftInBlock(position) < SERIAL_END
    return isShort || (serialAt + 4 <= this.bytes.length && this.bytes.readUInt32BE(serialAt) === this.serial)
  }

  #fragment(position: number): Fragment | undefined {
    const at = position - this.start
    if (position + FRAGMENT_HEADER_BYTES > this.#end) return undefined
    const length = this.bytes.readUInt16BE(at + 4)
    const type = this.bytes.readUInt8(at + 6)
    const end = position + FRAGMENT_HEADER_BYTES + length
    if (type === FragmentType.none || end > this.#end || end - position > bytesLeftInBlock(position))
      return undefined
    const bytes = this.bytes.subarray(at + FRAGMENT_HEADER_BYTES, at + FRAGMENT_HEADER_BYTES + length)
    const block = Math.floor(position / BLOCK_BYTES)
    if (this.bytes.readUInt32BE(at) !== fragmentChecksum(this.serial, block, type, bytes)) return undefined
    return { type, bytes, end }
  }
}

function isFirst(type: number): boolean {
  return type === FragmentType.full || type === FragmentType.first
}

function skipPadding(position: number): number {
  return bytesLeftInBlock(position) > 0 ? position : position + BLOCK_BYTES - (position % BLOCK_BYTES)
}
