import { readEventContent, ServerError } from '../../../../src/wire/index.js'
import { AGGREGATE_FUNCTIONS } from './expressions/aggregates.js'
import { EVENT_COLUMNS, eventColumnReader } from './expressions/event-columns.js'
import type { RowSink } from './pipeline/row.js'
import { RowBuffer } from './pipeline/row-buffer.js'
import { deriveScanScope, type ScanScope } from './pipeline/scope.js'
import { compileStage, limitStage } from './pipeline/stages.js'
import { Parser, type Term } from './syntax/parser.js'
import { QueryError } from './syntax/query-error.js'

export interface SearchOptions {
  readonly query: string
  readonly nowMs: number
  /** Whether to include the `tags` column when a result shows whole events. */
  readonly hasTags: boolean
  /** axoniq.axonserver.query.limit */
  readonly defaultLimit: number
  /** myelin.search.rows-max */
  readonly rowsMax: number
  /** myelin.search.row-size-max */
  readonly rowBytesMax: number
}

/** A compiled query that turns events into result rows. Throws AXONIQ-2511 for an invalid query, and AXONIQ-2002 at a limit. */
export class Search {
  readonly columns: readonly string[]
  readonly scope: ScanScope
  /** Whether parts of payloads or metadata may stay in groups or aggregates, and reappear in later rows. */
  readonly retainsContent: boolean
  readonly waiting: RowBuffer
  readonly #first: RowSink

  constructor(options: SearchOptions) {
    const query = new Parser(options.query).query(options.nowMs)
    let columns = EVENT_COLUMNS
    const stages = query.stages.map(term => {
      const stage = compileStage(term, columns, options.rowsMax)
      columns = stage.columns
      return stage
    })
    if (!query.stages.some(term => term.kind === 'call' && term.name === 'limit'))
      stages.push(limitStage(options.defaultLimit, columns))
    this.scope = deriveScanScope(query, options.defaultLimit)
    const names = query.stages.flatMap(namesIn)
    this.retainsContent =
      names.some(name => /^(payloadData|metaData)/i.test(name)) &&
      names.some(name => name === 'groupby' || (name !== 'count' && AGGREGATE_FUNCTIONS.has(name)))
    const shown: Record<string, boolean> = {
      token: this.scope.aggregateId === undefined,
      tags: options.hasTags,
      transformable: false
    }
    const isShown = (column: string) => shown[column] ?? true
    this.columns = columns === EVENT_COLUMNS ? columns.filter(isShown) : columns
    this.waiting = new RowBuffer(this.columns, options.rowBytesMax)
    this.#first = stages.reduceRight<RowSink>((next, stage) => stage.connect(next), this.waiting)
  }

  /** Processes an event or snapshot in its stored encoding. If given, `tags` override the encoded tags. */
  add(stored: Buffer, token: number, tags?: readonly string[]): void {
    const content = readEventContent(stored, token)
    const { event } = content
    const { sinceMs, aggregateId } = this.scope
    if (sinceMs !== undefined && event.timestamp < sinceMs) return
    const key = aggregateId === undefined ? token : event.aggregateSequenceNumber
    // The events of one aggregate arrive in the classic form, however they were appended.
    const isDcbEvent = aggregateId === undefined ? content.isDcbEvent : undefined
    try {
      this.#first.put({
        id: { key, values: [key] },
        sort: [key],
        cells: eventColumnReader({ ...content, tags: tags ?? content.tags, isDcbEvent }, key)
      })
    } catch (error) {
      if (!(error instanceof QueryError)) throw error
      throw new ServerError(error.code, `${error.message} (event ${event.messageIdentifier.slice(0, 100)})`, {
        cause: error
      })
    }
  }
}

/** Returns the names of the columns and functions in a term. */
function namesIn(term: Term): string[] {
  if (term.kind === 'literal') return []
  return term.kind === 'column' ? [term.name] : [term.name, ...term.args.flatMap(namesIn)]
}
