import type { CommittedEntry } from '../../../consensus/index.js'
import type { TransactionRecord } from '../../../storage/index.js'
import type { ServerError } from '../../../wire/index.js'
import { areClassic, scanFrames, type TransactionScan } from '../../core/append/transaction-scan.js'
import type { EntryHeader } from '../../core/entry.js'
import type { AppendResult, FeatureState, StateCore, Transaction } from '../../core/feature.js'
import type { Pace } from '../../core/read/pace.js'
import type { Checked, Criteria, DeletedEvents, FoundEvent } from '../../core/tags/criteria.js'
import type { AggregateSource } from './aggregate-reader.js'
import { appendedCount, appendedFrames } from './append-entry.js'
import { checkSequences } from './sequence-check.js'

/** What aggregates need from other features in a DCB context, where their events are found by tag. */
export interface AggregateStateNeeds {
  readonly dcb: {
    readonly now: Checked
    search(criteria: Criteria, pace: Pace): EventSearch
    keysWithValue(value: Buffer, range: { from: number; to: number; pace: Pace }): Promise<Buffer[]>
  }
  readonly retention: { readonly tombstones: DeletedAggregates }
}

/** Finds the matching events with `from` ≤ token < `to`. */
export interface EventSearch {
  first(from: number, to: number): Promise<number | undefined>
  last(from: number, to: number): Promise<number | undefined>
  firstEvent(from: number, to: number): Promise<Buffer | undefined>
  events(from: number, to: number, onDeleted?: (from: number) => Promise<void>): AsyncIterable<FoundEvent[]>
}

/** What is still known about the deleted events of aggregates. */
export interface DeletedAggregates extends DeletedEvents {
  aggregateType(id: Buffer): Promise<Buffer | undefined>
  keysWithValue(value: Buffer, from: number): Promise<Buffer[]>
}

/** The answer to a classic append that the conversion of its context has overtaken. Nothing was stored. */
export const CONVERTED = 'converted'

/** Stores a classic transaction when its events directly follow the stored events of their aggregates. */
export class AggregateState implements FeatureState<number | undefined> {
  readonly #scans = new WeakMap<Buffer, TransactionScan>()

  constructor(
    readonly context: AggregateSource & Pick<StateCore, 'storeEvents'>,
    /** Token of the first event that was stored as in a DCB context; undefined: none yet. No aggregate has a classic event after it. */
    public classicEnd: number | undefined,
    readonly needs: AggregateStateNeeds
  ) {}

  prepare(_header: EntryHeader, data: Buffer): Promise<void> | undefined {
    return this.prepareSequences([...this.scan(data).ranges.keys()])
  }

  apply({ storedAtMs }: EntryHeader, entry: CommittedEntry): AppendResult | ServerError | typeof CONVERTED {
    const scan = this.scan(entry.data)
    if (this.classicEnd !== undefined && scan.ranges.size > 0) return CONVERTED
    return this.append(entry, { storedAtMs, frames: appendedFrames(entry.data), scan })
  }

  eventsStored(record: TransactionRecord): void {
    this.classicEnd ??= classicEndAt(record)
  }

  save(): number | undefined {
    return this.classicEnd
  }

  /** The sequence number of an aggregate's last classic event; −1 when it has none. */
  async highestClassic(aggregateId: string): Promise<number> {
    const { index } = this.context
    for (;;) {
      const highest = index.highestSequence(aggregateId)
      index.trim()
      if (highest !== undefined) return highest
      await index.load([aggregateId])
    }
  }

  /** Loads the highest sequence numbers of these aggregates for the next entry. */
  prepareSequences(aggregateIds: readonly string[]): Promise<void> | undefined {
    const { index } = this.context
    for (const id of aggregateIds) {
      if (index.highestSequence(id) === undefined) return index.prepare(aggregateIds)
    }
    return undefined
  }

  /** The aggregates of the transaction must be prepared. */
  append(entry: CommittedEntry, transaction: Transaction): AppendResult | ServerError {
    return (
      checkSequences(transaction.scan, this.context.index) ?? this.context.storeEvents(entry, transaction)
    )
  }

  /** Scans the events of an entry once, for the proposer, `prepare` and `apply`. */
  scan(entry: Buffer): TransactionScan {
    const known = this.#scans.get(entry)
    if (known !== undefined) return known
    const scan = scanFrames(appendedFrames(entry), appendedCount(entry))
    this.#scans.set(entry, scan)
    return scan
  }
}

/** The first token of a transaction that is not classic. */
export function classicEndAt({ events, firstToken }: TransactionRecord): number | undefined {
  return areClassic(events) ? undefined : firstToken
}
