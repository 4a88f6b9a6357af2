import { RECORD_HEADER_BYTES, type TransactionRecord } from '../../../storage/index.js'
import { areClassic } from '../append/transaction-scan.js'

/** Limit for lost transactions, which are held in memory. By default a checkpoint leaves less than this to the log. */
const LOST_BYTES_MAX = 256 * 1024 * 1024

/** The transactions that the event files have after the checkpoint, compared with the end of the log. */
export class LaterRecords {
  firstIndex: number | undefined
  /** Whether a DCB context has stored one of the transactions. */
  hasTags: boolean | undefined
  /** The newest transaction that is not after the end of the log, so that the log must contain it. */
  newestKnown: TransactionRecord | undefined
  /** Transactions after the end of the log. Empty when the log has nothing after the checkpoint either. */
  readonly lost: TransactionRecord[] = []
  lostEvents = 0
  #lostBytes = 0

  constructor(
    private readonly checkpointIndex: number,
    private readonly lastIndex: number
  ) {}

  get isTooMuch(): boolean {
    return this.#lostBytes > LOST_BYTES_MAX
  }

  add(record: TransactionRecord): void {
    this.firstIndex ??= record.logIndex
    this.hasTags ||= !areClassic(record.events)
    if (record.logIndex <= this.lastIndex) this.newestKnown = record
    else if (this.lastIndex > this.checkpointIndex) this.#addLost(record)
  }

  #addLost(record: TransactionRecord): void {
    this.#lostBytes += RECORD_HEADER_BYTES + record.events.length
    if (this.isTooMuch) return
    this.lost.push(record)
    this.lostEvents += record.count
  }
}
