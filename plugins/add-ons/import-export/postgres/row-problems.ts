import { counted, formatCount } from '../../../../src/cli/progress.js'
import { printable } from '../cut.js'
import type { EventTable, RowKey } from './event-table.js'

const LISTED_ROWS_MAX = 20

type Fault = NonNullable<RowKey['fault']>

const REASONS: Readonly<Record<Fault, string>> = {
  hole: 'the previous event of its aggregate is missing, or its sequence number is not valid',
  duplicate: 'another row has the same aggregate identifier and sequence number'
}

export const SKIP_CHOICE =
  'Or leave a row out with --skip INDEX. The later events of its aggregate are then left out too.'

/** Counts the rows that cannot be imported, and remembers the first few. */
export class RowProblems {
  count = 0
  readonly #listed: { readonly index: number; readonly cause: Fault | Error }[] = []

  add(index: number, cause: Fault | Error): void {
    if (++this.count <= LISTED_ROWS_MAX) this.#listed.push({ index, cause })
  }

  /** Returns the rows with their reasons, and the operator's choices. */
  async describe(table: EventTable): Promise<string> {
    const lines = [`${counted(this.count, 'row')} of ${table.name} cannot be imported:`]
    for (const { index, cause } of this.#listed) {
      const reason = cause instanceof Error ? printable(cause.message) : REASONS[cause]
      lines.push(`  index ${index}${await identify(table, index)}: ${reason}.`)
    }
    if (this.count > LISTED_ROWS_MAX) lines.push(`  and ${formatCount(this.count - LISTED_ROWS_MAX)} more.`)
    lines.push('Correct them in the table, and run the command again.')
    if (this.#listed.some(({ cause }) => cause === 'hole'))
      lines.push(
        "Myelin needs each aggregate's sequence numbers to count from 0. Restore the missing events, or renumber the others and delete the aggregate's snapshot. An aggregate that needs its snapshot because early events were deleted cannot move."
      )
    return [...lines, SKIP_CHOICE].join('\n')
  }
}

async function identify(table: EventTable, index: number): Promise<string> {
  const [row] = await table.rows([index], 1)
  if (row === undefined || row instanceof Error) return ''
  const aggregate = row.aggregateType
    ? `, ${row.aggregateType} ${row.aggregateId} #${row.sequenceNumber}`
    : ''
  return ` (${printable(`event ${row.eventId}${aggregate}`)})`
}
