import type { CommittedEntry } from '../../../consensus/index.js'
import type { TransactionRecord } from '../../../storage/index.js'
import type { ServerError } from '../../../wire/index.js'
import { areClassic, scanFrames, type TransactionScan } from '../../core/append/transaction-scan.js'
import type { AppendResult, ContextState, Transaction } from '../../core/context-state.js'
import type { EntryHeader } from '../../core/entry.js'
import type { FeatureState } from '../../core/feature.js'
import { appendedCount, appendedFrames } from './append-entry.js'
import { checkSequences } from './sequence-rule.js'

/** The answer to a classic append that the conversion of its context has overtaken. Nothing was stored. */
export const CONVERTED = 'converted'

/** Stores a classic transaction when its events directly follow the stored events of their aggregates. */
export class AggregateState implements FeatureState<number | undefined> {
  readonly #scans = new WeakMap<Buffer, TransactionScan>()

  constructor(
    private readonly context: ContextState,
    /** Token of the first event that was stored as in a DCB context; undefined: none yet. No aggregate has a classic event after it. */
    public classicEnd: number | undefined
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
