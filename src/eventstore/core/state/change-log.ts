import { Mutex } from '../../../kernel/index.js'
import { type KeyValueBatch, type KeyValueStore, StorageFullError } from '../../../storage/index.js'
import { encodeKeyChange, toRelativeKey } from './key-values.js'
import { BUCKET_BYTES, bucketForContext, encodeSortable, KeyKind } from './keys.js'
import { purgeRange } from './purge.js'

/** The keys of a context fall into two sets, which are logged apart. An erasure concerns only the first, whose kinds are `eventKeyKinds`. */
export const KEY_SETS = ['erasable', 'other'] as const
export type KeySet = (typeof KEY_SETS)[number]

/** Names one log. */
export interface LogRef {
  readonly keySpace: number
  readonly set: KeySet
}

/** A place in a log, from which on its changes are retained. */
export interface Mark {
  /** Absent until the mark is confirmed. Only then does it outlast a restart. */
  id?: string
  readonly offset: number
}

/** One log, which is a stream of bytes from `encodeKeyChange`. The store has those from `start` to `end`. */
interface Log extends LogRef {
  start: number
  end: number
  /** Oldest first. Without a mark, no changes are logged. */
  marks: Mark[]
  /** Whether the stored head has marks. It would vouch for a log with gaps if a change were left out before it has been replaced. */
  hasStoredMarks: boolean
}

/** The changes that a batch makes to one log's keys. `items` is emptied if they are too large to log. */
interface Changes {
  readonly items: Buffer[]
  bytes: number
}

/** The limit for all logs of a node. It is reached only if backups are rare or have stopped. */
const BYTES_MAX = 512 * 1024 * 1024
/** Each place that receives backups needs one mark. */
const MARKS_MAX = 8
/** RocksDB keeps a value of 2 KiB or more in a blob file, from which a compaction of its range does not erase it. */
const VALUE_BYTES = 2000

/**
 * Records the changes to a context's keys, so that a backup can copy those instead of all keys (ADR 79). A change is logged in the batch
 * that makes it, so the log is complete after any crash. Nothing is logged for a context until a backup has set a mark.
 */
export class ChangeLog {
  /** The state store. Every write to a context's keys must go through it. */
  readonly store: KeyValueStore
  readonly #logs = new Map<number, Log>()
  /** Indexed by key kind. */
  readonly #sets: (KeySet | undefined)[] = []
  readonly #writing = new Mutex()

  constructor(
    private readonly inner: KeyValueStore,
    { keyKinds, eventKeyKinds }: Record<'keyKinds' | 'eventKeyKinds', readonly number[]>,
    private readonly bytesMax = BYTES_MAX
  ) {
    for (const kind of keyKinds) this.#sets[kind] = eventKeyKinds.includes(kind) ? 'erasable' : 'other'
    this.store = withBatches(inner, () => this.#batch())
  }

  /** Loads the heads of the logs. Call it before the first write. */
  async open(): Promise<void> {
    const heads = { gte: Buffer.of(KeyKind.changeLogHead), lt: Buffer.of(KeyKind.changeLogHead + 1) }
    for await (const [key, value] of this.inner.iterate(heads)) {
      const ref = { keySpace: key.readUInt32BE(1), set: KEY_SETS[key[BUCKET_BYTES]!]! }
      const head = JSON.parse(value.toString('utf8')) as Pick<Log, 'start' | 'end' | 'marks'>
      this.#logs.set(idOf(ref), { ...ref, ...head, hasStoredMarks: head.marks.length > 0 })
    }
  }

  /** Returns the key kinds of a set, in ascending order. */
  kindsOf(set: KeySet): number[] {
    return this.#sets.flatMap((each, kind) => (each === set ? kind : []))
  }

  /** Sets a mark at the end of a log. Must not run concurrently with a checkpoint. To confirm it, give it an id before the next `release`. */
  mark(ref: LogRef): Mark {
    const log = this.#logs.get(idOf(ref)) ?? { ...ref, start: 0, end: 0, marks: [], hasStoredMarks: false }
    this.#logs.set(idOf(ref), log)
    const mark = { offset: log.end }
    log.marks = [...log.marks, mark].slice(-MARKS_MAX)
    return mark
  }

  /** Returns a confirmed mark, provided that the log has every change since. */
  find(ref: LogRef, id: string): Mark | undefined {
    return this.#logs.get(idOf(ref))?.marks.findLast(mark => mark.id === id)
  }

  /** Removes marks, and deletes the changes that no other mark needs. Also stores those marks that have got an id. */
  async release(marks: ReadonlySet<Mark>): Promise<void> {
    const logs = [...this.#logs.values()]
    for (const log of logs) log.marks = log.marks.filter(mark => !marks.has(mark))
    await this.#trim(logs).catch((error: unknown) => {
      // A backup must succeed on a full disk. The next release catches up.
      if (!(error instanceof StorageFullError)) throw error
    })
  }

  /** Deletes some logs of a key space, with all their marks. Their values stay in the store's files until `rangeOf` is compacted. */
  async clear(keySpace: number, sets: readonly KeySet[] = KEY_SETS): Promise<void> {
    const logs = sets.flatMap(set => this.#logs.get(idOf({ keySpace, set })) ?? [])
    for (const log of logs) log.marks = []
    if (logs.length > 0) await this.#trim(logs)
  }

  /** Returns the range of the store's keys whose values, joined, are the bytes of a log between two offsets. */
  rangeOf(ref: LogRef, from = 0, to = Number.MAX_SAFE_INTEGER): { gte: Buffer; lt: Buffer } {
    return { gte: recordKey(ref, from), lt: recordKey(ref, to) }
  }

  #batch(): KeyValueBatch {
    const batch = this.inner.batch()
    if (this.#logs.size === 0) return batch
    const changed = new Map<Log, Changes>()
    return {
      put: (key, value) => {
        batch.put(key, value)
        this.#collect(changed, key, value)
      },
      delete: key => {
        batch.delete(key)
        this.#collect(changed, key, undefined)
      },
      get length() {
        return batch.length
      },
      write: options =>
        changed.size === 0 ? batch.write(options) : this.#writeAndTrim(batch, changed, options),
      discard: () => batch.discard()
    }
  }

  #collect(changed: Map<Log, Changes>, key: Buffer, value: Buffer | undefined): void {
    const set = this.#sets[key[0]!]
    const log = set && this.#logs.get(idOf({ keySpace: key.readUInt32BE(1), set }))
    if (log === undefined || (log.marks.length === 0 && !log.hasStoredMarks)) return
    if (!changed.has(log)) changed.set(log, { items: [], bytes: 0 })
    const changes = changed.get(log)!
    const item = encodeKeyChange(toRelativeKey(key), value)
    changes.bytes += item.length
    if (changes.bytes <= this.bytesMax) changes.items.push(item)
    else changes.items.length = 0
  }

  async #writeAndTrim(
    batch: KeyValueBatch,
    changed: Map<Log, Changes>,
    options: { sync: boolean }
  ): Promise<void> {
    const shortened = await this.#writing.run(async () => {
      const logs = this.#makeRoom(changed)
      await this.#write(batch, changed, options)
      return logs
    })
    // The batch has been written, so it must not fail now. The next release catches up.
    if (shortened.size > 0) await this.#trim([...shortened]).catch(() => {})
  }

  /** Writes a batch together with the changes to log, and the heads of their logs. */
  async #write(batch: KeyValueBatch, changed: Map<Log, Changes>, options: { sync: boolean }): Promise<void> {
    const heads = Array.from(changed, ([log, { items }]) => {
      const bytes = Buffer.concat(log.marks.length > 0 ? items : [])
      for (let at = 0; at < bytes.length; at += VALUE_BYTES)
        batch.put(recordKey(log, log.end + at), bytes.subarray(at, at + VALUE_BYTES))
      const head = { start: log.start, end: log.end + bytes.length, marks: log.marks.filter(({ id }) => id) }
      batch.put(logKey(KeyKind.changeLogHead, log), Buffer.from(JSON.stringify(head)))
      return { log, head }
    })
    try {
      await batch.write(options)
      for (const { log, head } of heads) log.hasStoredMarks = head.marks.length > 0
    } catch (error) {
      // The write may have taken effect or not, so nothing can build on these logs.
      for (const { log } of heads) Object.assign(log, { marks: [], hasStoredMarks: true })
      throw error
    } finally {
      for (const { log, head } of heads) log.end = head.end
    }
  }

  /** Drops the oldest marks of the largest logs until the rest fit, and returns those logs. The backups that needed the marks copy all keys. */
  #makeRoom(changed: ReadonlyMap<Log, Changes>): Set<Log> {
    const bytesOf = (log: Log) =>
      log.marks.length === 0 ? 0 : log.end - log.marks[0]!.offset + (changed.get(log)?.bytes ?? 0)
    const logs = [...this.#logs.values()]
    const shortened = new Set<Log>()
    while (logs.reduce((sum, log) => sum + bytesOf(log), 0) > this.bytesMax) {
      const largest = logs.reduce((a, b) => (bytesOf(b) > bytesOf(a) ? b : a))
      largest.marks = largest.marks.slice(1)
      shortened.add(largest)
    }
    return shortened
  }

  /** Stores the heads before it deletes anything, so that no stored mark lacks its changes. Forgets a log that has no marks. */
  async #trim(logs: readonly Log[]): Promise<void> {
    const needed = await this.#writing.run(async () => {
      const starts = new Map(logs.map(log => [log, log.marks[0]?.offset ?? log.end]))
      const unchanged = new Map(logs.map(log => [log, { items: [], bytes: 0 }]))
      await this.#write(this.inner.batch(), unchanged, { sync: false })
      return starts
    })
    for (const [log, start] of needed) {
      if (log.start < start) await purgeRange(this.inner, this.rangeOf(log, log.start, start))
      log.start = Math.max(log.start, start)
      if (log.marks.length === 0) await this.#writing.run(() => this.#forget(log))
    }
  }

  async #forget(log: Log): Promise<void> {
    if (log.marks.length > 0 || log.start < log.end || this.#logs.get(idOf(log)) !== log) return
    const batch = this.inner.batch()
    batch.delete(logKey(KeyKind.changeLogHead, log))
    await batch.write({ sync: false })
    log.hasStoredMarks = false
    if (log.marks.length === 0) this.#logs.delete(idOf(log))
  }
}

function idOf({ keySpace, set }: LogRef): number {
  return 2 * keySpace + (set === 'erasable' ? 0 : 1)
}

function logKey(kind: number, { keySpace, set }: LogRef): Buffer {
  return Buffer.concat([bucketForContext(kind, keySpace), Buffer.of(KEY_SETS.indexOf(set))])
}

function recordKey(ref: LogRef, offset: number): Buffer {
  return Buffer.concat([logKey(KeyKind.changeLog, ref), encodeSortable(offset)])
}

/** Returns a view of `store` that makes its batches with `batch`. */
function withBatches(store: KeyValueStore, batch: () => KeyValueBatch): KeyValueStore {
  return {
    get info() {
      return store.info
    },
    batch,
    open: () => store.open(),
    close: () => store.close(),
    get: key => store.get(key),
    getMany: keys => store.getMany(keys),
    iterate: range => store.iterate(range),
    approximateSize: range => store.approximateSize(range),
    compact: range => store.compact(range),
    eraseKeyTraces: async () => (await store.eraseKeyTraces?.()) ?? true,
    eraseValueTraces: async () => store.eraseValueTraces?.()
  }
}
