import type { Row, RowId, RowSink } from './row.js'
import { type RowChange, rowMessage, typedValue } from './row-message.js'

/** The changes that the caller has not got yet. Of each row only the latest counts. */
export class WaitingRows implements RowSink {
  /** Characters in the cells that wait. */
  textLength = 0
  readonly #changes = new Map<RowId['key'], RowChange>()
  /** The rows that the caller has, and so the only ones whose removal it must hear of. */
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

  /** The oldest changes, each as an encoded `QueryEventsResponse`. Stops at `countMax`, or once they have `bytesMax`. */
  take(countMax: number, bytesMax: number): Buffer[] {
    const messages: Buffer[] = []
    let bytes = 0
    for (const [key, change] of this.#changes) {
      if (messages.length >= countMax || bytes >= bytesMax) break
      const message = rowMessage(change, this.rowBytesMax)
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
