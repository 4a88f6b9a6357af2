import assert from 'node:assert'
import { createHash } from 'node:crypto'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { TokenRange } from '../event-log.js'
import { IndexSet } from './index-set.js'

const BLOCK_ROWS = 4096

/** A `GapAwareTrackingToken`. It has passed the rows whose index is at most `index`, and is not among the `gaps`. */
export interface GapAwarePosition {
  readonly index: number
  readonly gaps: readonly number[]
}

/** The indexes of consecutive tokens. The bounds let most questions skip a block without unpacking it. */
interface Block {
  readonly min: number
  readonly max: number
  readonly length: number
  indexes(): ArrayLike<number> & Iterable<number>
}

/**
 * Maps each token of a context to the global index of its row, and translates the positions of event processors between the two. Indexes
 * mostly ascend in small steps, so it needs less than a byte per event.
 */
export class RowOrder {
  /** The indexes that have a token, and those of the rows that the operator leaves out. */
  readonly known = new IndexSet()
  readonly #full: Block[] = []
  /** For each full block, the digest of the order up to its end. */
  readonly #digests: string[] = []
  readonly #newest: number[] = []

  /** The number of rows, which is also the next token. */
  get length(): number {
    return this.#full.length * BLOCK_ROWS + this.#newest.length
  }

  /** Gives a row the next token. */
  push(index: number): void {
    assert(!this.known.has(index), `row ${index} has only one token`)
    this.known.add(index)
    if (this.#newest.push(index) < BLOCK_ROWS) return
    this.#digests.push(chain(this.#digests.at(-1), this.#newest))
    this.#full.push(pack(this.#newest.splice(0)))
  }

  /** Returns a digest of the order of the first `count` rows. Databases store it, so it must not change between releases. */
  digest(count: number): string {
    const blocks = Math.floor(count / BLOCK_ROWS)
    return chain(this.#digests[blocks - 1], this.indexesOf({ from: blocks * BLOCK_ROWS, to: count }))
  }

  indexesOf({ from, to }: TokenRange): number[] {
    assert(from >= 0 && to <= this.length, `the tokens ${from} to ${to} have rows`)
    const result: number[] = []
    for (let start = from - (from % BLOCK_ROWS); start < to; start += BLOCK_ROWS) {
      const indexes = this.#full[start / BLOCK_ROWS]?.indexes() ?? this.#newest
      for (let i = Math.max(0, from - start); i < Math.min(BLOCK_ROWS, to - start); i++)
        result.push(indexes[i]!)
    }
    return result
  }

  /** Counts the rows that a processor has passed. One token can stand for them only if they are a prefix of this order. */
  countPassed({ index, gaps }: GapAwarePosition): { count: number; isPrefix: boolean } {
    const filledGaps = gaps.filter(gap => this.known.has(gap))
    const pending = new Set(filledGaps)
    let [count, token, end] = [0, 0, 0]
    for (const block of this.#blocks()) {
      const { min, max, length } = block
      if (min > index) token += length
      else if (max <= index && !filledGaps.some(gap => gap >= min && gap <= max)) {
        count += length
        token += length
        end = token
      } else
        for (const row of block.indexes()) {
          token++
          if (row > index || pending.has(row)) continue
          count++
          end = token
        }
    }
    return { count, isPrefix: count === end }
  }

  /** Returns the position that has passed exactly the first `count` rows, or undefined if it needs more than `gapsMax` gaps. */
  positionAfter(count: number, gapsMax: number): GapAwarePosition | undefined {
    assert(count <= this.length, `${count} tokens have rows`)
    const gaps: number[] = []
    let [index, token] = [-1, 0]
    for (const block of this.#blocks()) {
      if (token + block.length <= count) index = Math.max(index, block.max)
      else if (token < count || block.min < index)
        for (const [i, row] of Array.from(block.indexes()).entries()) {
          if (token + i < count) index = Math.max(index, row)
          else if (row < index && gaps.push(row) > gapsMax) return undefined
        }
      token += block.length
    }
    return { index, gaps: gaps.sort((one, other) => one - other) }
  }

  *#blocks(): Generator<Block> {
    yield* this.#full
    const newest = this.#newest
    if (newest.length > 0) yield { ...boundsOf(newest), indexes: () => newest }
  }
}

function chain(previous: string | undefined, indexes: readonly number[]): string {
  return createHash('sha256')
    .update(`${previous ?? ''} ${indexes.join()}`)
    .digest('hex')
}

function boundsOf(indexes: readonly number[]): Omit<Block, 'indexes'> {
  return { min: Math.min(...indexes), max: Math.max(...indexes), length: indexes.length }
}

function pack(indexes: readonly number[]): Block {
  const steps = Float64Array.from(indexes, (index, i) => index - (indexes[i - 1] ?? 0))
  // The result of zlib is a view of a larger buffer, which a copy releases.
  return { ...boundsOf(indexes), indexes: unpack.bind(undefined, new Uint8Array(deflateRawSync(steps))) }
}

function unpack(packed: Uint8Array): Float64Array {
  const indexes = new Float64Array(new Uint8Array(inflateRawSync(packed)).buffer)
  for (let i = 1; i < indexes.length; i++) indexes[i]! += indexes[i - 1]!
  return indexes
}
