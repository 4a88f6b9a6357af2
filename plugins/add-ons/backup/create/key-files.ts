import type { EarlierKeys, KeySet } from '../../../../src/eventstore/index.js'
import { bytesOf, type KeyFile } from '../manifest.js'

/** A file counts as at least this large, which bounds the number of small files of changes. */
const FILE_BYTES_MIN = 64 * 1024
/** The next dump starts once the changes weigh this part of the dump. */
const CHANGES_PER_DUMP = 0.5
/** While it lasts, each backup writes this many times as much of it as of changes. */
const DUMP_PER_CHANGE = 2

/**
 * The files of one set of a context's keys: a dump, and the changes since. Once there are many changes, a new dump is written a few files at
 * a time, so that no backup takes much longer than the others (ADR 79).
 */
export class KeyFiles {
  private constructor(
    readonly set: KeySet,
    readonly files: KeyFile[]
  ) {}

  static empty(set: KeySet): KeyFiles {
    return new KeyFiles(set, [])
  }

  /**
   * Continues the files of an earlier backup. A next dump that is complete replaces the dump. Its parts were read at different times, but the
   * changes since its first part bring each of them up to date, provided that the caller adds those that have followed the earlier backup.
   */
  static continuing(set: KeySet, earlier: readonly KeyFile[]): KeyFiles {
    const files = earlier.filter(file => file.set === set)
    const next = files.filter(({ kind }) => kind === 'nextDump')
    if (next.length === 0 || next.at(-1)!.lastKey !== undefined) return new KeyFiles(set, files)
    const dump = next.map(({ kind: _, lastKey: _key, ...file }) => file)
    const changes = files.slice(files.indexOf(next[0]!)).filter(({ kind }) => kind === 'changes')
    return new KeyFiles(set, [...dump, ...changes])
  }

  /** `mark` is that of the earlier backup. */
  asEarlierKeys(mark: string): EarlierKeys {
    const dumpBytes = bytesOf(this.#ofKind(undefined))
    return { mark, isWorthContinuing: bytes => bytes === 0 || Math.max(bytes, FILE_BYTES_MIN) < dumpBytes }
  }

  /** Returns how many bytes of the next dump are due after `added` changes. */
  nextDumpBytes(added: readonly KeyFile[]): number {
    const isDue = weightOf(this.#ofKind('changes')) >= CHANGES_PER_DUMP * bytesOf(this.#ofKind(undefined))
    if (!isDue || added.length === 0) return 0
    const next = this.#ofKind('nextDump')
    const since = next[0]
      ? this.files.slice(this.files.indexOf(next[0])).filter(({ kind }) => kind === 'changes')
      : added
    return DUMP_PER_CHANGE * weightOf(since) - bytesOf(next)
  }

  /** The key after which the next dump continues. */
  get lastKey(): Buffer | undefined {
    const lastKey = this.#ofKind('nextDump').at(-1)?.lastKey
    return lastKey === undefined ? undefined : Buffer.from(lastKey, 'base64')
  }

  #ofKind(kind: KeyFile['kind']): KeyFile[] {
    return this.files.filter(file => file.kind === kind)
  }
}

function weightOf(files: readonly KeyFile[]): number {
  return files.reduce((sum, { bytes }) => sum + Math.max(bytes, FILE_BYTES_MIN), 0)
}
