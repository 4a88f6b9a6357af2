import type { CommittedEntry } from '../../../consensus/index.js'
import type { ServerError } from '../../../wire/index.js'
import { scanFrames, type TransactionScan } from '../../append/transaction-scan.js'
import type { AppendResult, ContextState, Transaction } from '../../context-state.js'
import type { EntryHeader } from '../../entry.js'
import type { PartState } from '../part.js'
import { appendedCount, appendedFrames } from './append-entry.js'
import { checkSequences } from './sequence-rule.js'

/** Stores a transaction when its events directly follow the stored events of their aggregates. */
export class AggregateState implements PartState {
  readonly #scans = new WeakMap<Buffer, TransactionScan>()

  constructor(private readonly context: ContextState) {}

  prepare(_header: EntryHeader, data: Buffer): Promise<void> | undefined {
    return this.prepareSequences([...this.scan(data).ranges.keys()])
  }

  apply({ storedAtMs }: EntryHeader, entry: CommittedEntry): AppendResult | ServerError {
    return this.append(entry, { storedAtMs, frames: appendedFrames(entry.data), scan: this.scan(entry.data) })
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
