import { RECORD_HEADER_BYTES, type TransactionRecord } from '../../../storage/index.js'
import { hasClassicEvents } from '../../core/append/transaction-scan.js'

/** Maximum size of the lost transactions, which are held in memory. By default, checkpoints keep them below this size. */
const LOST_BYTES_MAX = 256 * 1024 * 1024

/** Collects the transactions in the event files that follow the checkpoint, and determines which of them lie beyond the end of the log. */
export class UncheckpointedRecords {
  firstIndex: number | undefined
  /** Whether any of the transactions was stored by a DCB context. */
  hasTags: boolean | undefined
  /** The newest transaction whose log index is at most the last index of the log. The log is expected to contain this transaction. */
  newestInLog: TransactionRecord | undefined
  /** The transactions beyond the end of the log. Collected only if the log has entries after the checkpoint. */
  readonly lost: TransactionRecord[] = []
  lostEvents = 0
  #lostBytes = 0

  constructor(
    private readonly checkpointIndex: number,
    private readonly lastIndex: number
  ) {}

  get exceedsLimit(): boolean {
    return this.#lostBytes > LOST_BYTES_MAX
  }

  add(record: TransactionRecord): void {
    this.firstIndex ??= record.logIndex
    this.hasTags ||= !hasClassicEvents(record.events)
    if (record.logIndex <= this.lastIndex) this.newestInLog = record
    else if (this.lastIndex > this.checkpointIndex) this.#addLost(record)
  }

  #addLost(record: TransactionRecord): void {
    this.#lostBytes += RECORD_HEADER_BYTES + record.events.length
    if (this.exceedsLimit) return
    this.lost.push(record)
    this.lostEvents += record.count
  }
}
