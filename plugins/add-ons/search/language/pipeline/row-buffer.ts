import type { Row, RowId, RowSink } from './row.js'
import { encodeRow, type RowChange, typedValue } from './row-message.js'

/** Buffers the changes that have not been sent to the client yet. Only the latest change to each row is retained. */
export class RowBuffer implements RowSink {
  /** Total length of the buffered strings, in characters. */
  textLength = 0
  readonly #changes = new Map<RowId['key'], RowChange>()
  /** The rows that the client has received. A removal needs to be sent only for these rows. */
  readonly #sent = new Set<RowId['key']>()

  constructor(
    private readonly columns: readonly string[],
    private readonly rowBytesMax: number
  ) {}

  get count(): number {
    return this.#changes.size
  }

  put({ id, sort, cells }: Row): void {
    const change = {
      id: id.values,
      sort,
      cells: this.columns.map(column => [column, typedValue(cells(column))] as const)
    }
    this.textLength += lengthOf(change) - lengthOf(this.#changes.get(id.key))
    this.#changes.set(id.key, change)
  }

  remove({ key, values }: RowId): void {
    this.textLength -= lengthOf(this.#changes.get(key))
    if (this.#sent.has(key)) this.#changes.set(key, { id: values, sort: [], cells: [] })
    else this.#changes.delete(key)
  }

  /** Removes and returns the oldest changes, each encoded as a `QueryEventsResponse`. Stops on reaching `countMax` or `bytesMax`. */
  take(countMax: number, bytesMax: number): Buffer[] {
    const messages: Buffer[] = []
    let bytes = 0
    for (const [key, change] of this.#changes) {
      if (messages.length >= countMax || bytes >= bytesMax) break
      const message = encodeRow(change, this.rowBytesMax)
      messages.push(message)
      bytes += message.length
      this.textLength -= lengthOf(change)
      this.#changes.delete(key)
      if (change.cells.length === 0) this.#sent.delete(key)
      else this.#sent.add(key)
    }
    return messages
  }
}

function lengthOf(change: RowChange | undefined): number {
  return (
    change?.cells.reduce((sum, [, value]) => sum + (typeof value === 'string' ? value.length : 0), 0) ?? 0
  )
}
