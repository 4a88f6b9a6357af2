import type { CommittedEntry } from '../../../consensus/index.js'
import { encodeEventFrames, type TransactionRecord } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import { scanFrames, scanFramesInSlices, type TransactionScan } from '../../core/append/transaction-scan.js'
import { ENTRY_HEADER_BYTES, type EntryHeader, writeEntryHeader } from '../../core/entry.js'
import type {
  AppendResult,
  FeatureState,
  RestoredEntry,
  StateServices,
  Transaction
} from '../../core/feature.js'
import { appendSlicer, type TimeSlicer } from '../../core/pacing/time-slicer.js'
import type { BatchFormat, EventBatch } from '../../core/read/event-batch.js'
import type {
  ConditionCheckProgress,
  Criteria,
  DeletedEventMatcher,
  MatchedEvent
} from '../../core/tags/criteria.js'
import { checkSequence, checkSequences, hasManyAggregates, lookupCost } from './sequence-reserver.js'

/** The log entry kinds of the aggregate feature. */
export const AggregateEntry = {
  /** Body: `u32 count`, followed by the event frames in segment file format. */
  append: 1,
  /** Like `append`, with `u48 firstToken` after the count. It is refused unless its first event gets that token. */
  appendAt: 14
} as const

/** The feature version that `appendAt` entries require. */
export const APPEND_AT_FEATURE_VERSION = 6

const COUNT_BYTES = 4
const TOKEN_BYTES = 6
const COUNT_END = ENTRY_HEADER_BYTES + COUNT_BYTES

/**
 * Encodes a transaction as a log entry. The events are copied only once, because the journal and the segment file are both written from the
 * returned buffer.
 */
export function encodeAppendEntry(header: EntryHeader, events: readonly Buffer[]): Buffer {
  const entry = encodeEventFrames(events, framesOffset(header.kind))
  writeEntryHeader(header, entry)
  entry.writeUInt32BE(events.length, ENTRY_HEADER_BYTES)
  return entry
}

export function encodeAppendAtEntry(
  header: EntryHeader,
  firstToken: number,
  events: readonly Buffer[]
): Buffer {
  const entry = encodeAppendEntry(header, events)
  entry.writeUIntBE(firstToken, COUNT_END, TOKEN_BYTES)
  return entry
}

/** Returns the token that the first event of an `appendAt` entry must get. */
function readFirstToken(entry: Buffer): number {
  return entry.readUIntBE(COUNT_END, TOKEN_BYTES)
}

/** Rebuilds the kind and body of an append entry from a transaction in a segment file. */
export function restoreAppendEntry({ count, events }: TransactionRecord): RestoredEntry {
  const head = Buffer.allocUnsafe(COUNT_BYTES)
  head.writeUInt32BE(count, 0)
  return { kind: AggregateEntry.append, body: Buffer.concat([head, events]) }
}

export function readEventCount(entry: Buffer): number {
  return entry.readUInt32BE(ENTRY_HEADER_BYTES)
}

export function readEventFrames(entry: Buffer): Buffer {
  return entry.subarray(framesOffset(entry[0]!))
}

function framesOffset(kind: number): number {
  return kind === AggregateEntry.appendAt ? COUNT_END + TOKEN_BYTES : COUNT_END
}

/** The aggregate state's dependencies on earlier features. They are used in DCB contexts, where aggregate events are looked up by tag. */
export interface AggregateStateDeps {
  readonly conversion: { readonly classicEnd: number | undefined }
  readonly dcb: {
    readonly position: ConditionCheckProgress
    readonly indexesExpiredEvents: boolean
    aggregateType(id: Buffer, token: number, slicer: TimeSlicer): Promise<Buffer | undefined>
    search(criteria: Criteria, slicer: TimeSlicer, usesCache?: boolean): EventSearch
    keysWithValue(value: Buffer, range: { from: number; to: number; slicer: TimeSlicer }): Promise<Buffer[]>
  }
  readonly retention: { readonly expiredBefore: number; readonly tombstones: AggregateTombstones }
}

/** A search for the events that match some criteria. All ranges are `from` ≤ token < `to`. */
export interface EventSearch {
  first(from: number, to: number): Promise<number | undefined>
  last(from: number, to: number): Promise<number | undefined>
  firstEvent(from: number, to: number): Promise<Buffer | undefined>
  events(from: number, to: number): AsyncIterable<MatchedEvent[]>
  batches(
    format: BatchFormat,
    from: number,
    to: number,
    onDeleted?: (from: number) => Promise<void>
  ): AsyncIterable<EventBatch>
}

/** Looks up deleted aggregate events in the tombstones that retention has left. */
export interface AggregateTombstones extends DeletedEventMatcher {
  aggregateType(id: Buffer): Promise<Buffer | undefined>
  keysWithValue(value: Buffer, from: number): Promise<Buffer[]>
}

/** Returned by `apply` for a classic append if the context has been converted to DCB in the meantime. Nothing was stored. */
export const CONTEXT_CONVERTED = 'converted'

/** Applies classic appends. A transaction is stored only if it continues the sequence of each of its aggregates without a gap. */
export class AggregateState implements FeatureState {
  readonly #scans = new WeakMap<Buffer, TransactionScan>()
  /** Set if the next entry is large, so that `prepare` has checked its sequence numbers. The state does not change until `apply`. */
  #checked: { readonly refusal: ServerError | undefined } | undefined

  constructor(
    readonly context: StateServices,
    readonly deps: AggregateStateDeps
  ) {}

  /** See `ConversionState.classicEnd`. */
  get classicEnd(): number | undefined {
    return this.deps.conversion.classicEnd
  }

  prepare(_header: EntryHeader, data: Buffer): Promise<void> | undefined {
    this.#checked = undefined
    const scan = this.scan(data)
    if (scan instanceof Promise || hasManyAggregates(scan)) return this.#prepareLarge(scan)
    return this.context.index.prepare([...scan.ranges.keys()])
  }

  apply(
    { kind, storedAtMs }: EntryHeader,
    entry: CommittedEntry
  ): AppendResult | ServerError | typeof CONTEXT_CONVERTED {
    const frames = readEventFrames(entry.data)
    const scan = this.#scans.get(entry.data) ?? scanFrames(frames, readEventCount(entry.data))
    // The log cache keeps the entry alive for much longer, and the scan is several times the size of a small one.
    this.#scans.delete(entry.data)
    const head = this.context.segments.nextToken
    if (kind === AggregateEntry.appendAt && readFirstToken(entry.data) !== head)
      return wrongTokenError(readFirstToken(entry.data), head)
    if (this.classicEnd !== undefined && scan.ranges.size > 0) return CONTEXT_CONVERTED
    const transaction = { storedAtMs, frames, scan }
    if (this.#checked === undefined) return this.append(entry, transaction)
    return this.#checked.refusal ?? this.context.storeEvents(entry, transaction)
  }

  /** Returns the sequence number of an aggregate's last classic event, or −1 if it has none. */
  async highestClassicSequence(aggregateId: string): Promise<number> {
    const { index } = this.context
    for (;;) {
      const highest = index.highestSequence(aggregateId)
      index.trim()
      if (highest !== undefined) return highest
      await index.load([aggregateId])
    }
  }

  /** Stores the transaction, or returns AXONIQ-2000 on a sequence number conflict. Call `index.prepare` for its aggregates first. */
  append(entry: CommittedEntry, transaction: Transaction): AppendResult | ServerError {
    return (
      checkSequences(transaction.scan, this.context.index) ?? this.context.storeEvents(entry, transaction)
    )
  }

  /** Scans the events of an entry. The result is cached, so that the proposer, `prepare` and `apply` share one scan. */
  scan(entry: Buffer): TransactionScan | Promise<TransactionScan> {
    const cached = this.#scans.get(entry)
    if (cached !== undefined) return cached
    const scan = scanFramesInSlices(readEventFrames(entry), readEventCount(entry), this.context.options.clock)
    return scan instanceof Promise
      ? scan.then(done => this.#remember(entry, done))
      : this.#remember(entry, scan)
  }

  #remember(entry: Buffer, scan: TransactionScan): TransactionScan {
    this.#scans.set(entry, scan)
    return scan
  }

  async #prepareLarge(scan: TransactionScan | Promise<TransactionScan>): Promise<void> {
    this.#checked = { refusal: await this.#checkInSlices(await scan) }
  }

  /** Returns the same result as `checkSequences`, but loads and checks the aggregates in slices. */
  async #checkInSlices(scan: TransactionScan): Promise<ServerError | undefined> {
    const { index, options } = this.context
    if (scan.conflict !== undefined) return checkSequences(scan, index)
    const slicer = appendSlicer(options.clock)
    const ids = [...scan.ranges.keys()]
    for (let start = 0, end = 0; start < ids.length; start = end) {
      await slicer.yield()
      while (end < ids.length && !slicer.spend(lookupCost(1, ids[end++]!.length)));
      const slice = ids.slice(start, end)
      await index.prepare(slice)
      for (const id of slice) {
        const refusal = checkSequence(id, scan.ranges.get(id)!.first, index)
        if (refusal !== undefined) return refusal
      }
    }
    return undefined
  }
}

/** Creates the error for an append at a token that is not the head. */
export function wrongTokenError(firstToken: number, head: number): ServerError {
  return new ServerError(
    'AXONIQ-2000',
    `Cannot append at token ${firstToken}, because the next event gets token ${head}. Nothing was stored`
  )
}
