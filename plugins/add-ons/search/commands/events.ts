import { setTimeout as delay } from 'node:timers/promises'
import { LosslessNumber, parse, stringify } from 'lossless-json'
import type { NamedCommand } from '../../../../src/cli/cli-command.js'
import { type AdminClient, explainMissingRoute } from '../../../../src/cli/commands/admin/admin-client.js'
import { fixedWidthTable } from '../../../../src/cli/commands/admin/table.js'
import { type ParsedArguments, UsageError } from '../../../../src/cli/options.js'
import { escapeLine } from '../../../../src/kernel/index.js'

/** The server's default row limit (`axoniq.axonserver.query.limit`). */
const DEFAULT_LIMIT = 200
/** The row limit for `--follow`. It is larger than the server's row buffer, so no row is evicted before it has been sent. */
const FOLLOW_LIMIT = 20_000
const REOPEN_DELAY_MS = 500
const NOT_LOADED = 'The node must have both add-ons rest-messages and search in myelin.plugins'
const QUOTED = /"(\\"|[^"])*"|'(\\'|[^'])*'/g
const AGGREGATING = /\b(groupby|count|min|max|avg|sum)\s*\(/i

const events: NamedCommand = {
  name: 'events',
  group: 'Events',
  summary: 'show the newest events, the events of an aggregate or a tag, or the results of a query',
  description:
    'The optional argument is a query in the search language (see docs/reference/search-language.md). With -o json, each line is one JSON object with all columns, and long values are not truncated.',
  operands: {
    usage: '[query]',
    description: 'a query in the search language (see docs/reference/search-language.md)'
  },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    { flags: '-a, --aggregate <id>', description: 'show only the events of this aggregate' },
    {
      flags: '--tag <key=value>',
      description: 'show only the events with this DCB tag, or with all of several',
      isRepeatable: true
    },
    {
      flags: '--limit <count>',
      description: `show at most this many of the newest rows (default: ${DEFAULT_LIMIT})`
    },
    { flags: '--follow', description: 'keep printing new events until interrupted' }
  ],
  example: `events 'payloadType contains "Paid" | last hour' --follow`,
  run: async (args, client, warn) => show(args, client, warn)
}

export default events

/** A `row` event from `/v1/search`. Numbers are `LosslessNumber`s. */
interface SearchRow {
  readonly idValues: readonly unknown[]
  readonly sortValues?: readonly unknown[]
  /** The column values, or undefined if the row has been removed from the result. */
  readonly value?: Readonly<Record<string, unknown>>
}

/** The columns to show when rows are whole events, with their headings. */
const EVENT_HEADINGS = new Map(
  Object.entries({
    token: 'Token',
    timestamp: 'Time',
    aggregateIdentifier: 'Aggregate',
    aggregateSequenceNumber: 'Sequence',
    tags: 'Tags',
    payloadType: 'Type',
    payloadData: 'Payload'
  })
)
/** A row is a whole event, rather than a projection, if its column names contain this sequence. */
const WHOLE_EVENT = 'aggregateType,payloadType,payloadRevision,payloadData,timestamp,metaData'
const CELL_LENGTH_MAX = 200

async function* show(
  args: ParsedArguments,
  client: AdminClient,
  warn: (text: string) => void
): AsyncGenerator<string> {
  const { stages, limit } = buildQuery(args)
  const context = args.text('context') ?? 'default'
  const table = new SearchTable(client.isJson)
  // An aggregating query cannot resume from a token, so a single search must cover both stored and live events.
  const isGrouped = AGGREGATING.test(stages.join().replace(QUOTED, ''))
  let lastToken = -1
  for (let isFirst = true; isFirst || args.has('follow'); isFirst = false) {
    const query =
      isFirst || isGrouped
        ? [...stages, ...limit]
        : [`token > ${lastToken}`, ...stages, `limit(${FOLLOW_LIMIT})`]
    const liveupdates = String(args.has('follow') && (isGrouped || !isFirst))
    const changes = search(client, { context, query: query.join(' | '), liveupdates })
    for await (const rows of printable(changes, isFirst || isGrouped)) {
      for (const { idValues } of rows) lastToken = Math.max(lastToken, Number(String(idValues[0])))
      yield table.format(rows)
      if (rows.length === DEFAULT_LIMIT && limit.length === 0)
        warn(`Showing the last ${DEFAULT_LIMIT} rows; use --limit to see more.`)
      if (rows.length === 0 && !args.has('follow')) warn(`No events found in context ${context}.`)
    }
    // The server times out every search after a few minutes, so the loop reopens it.
    if (liveupdates === 'true') await delay(REOPEN_DELAY_MS)
  }
}

function buildQuery(args: ParsedArguments): Record<'stages' | 'limit', string[]> {
  const stages = args.operands.filter(query => query.trim() !== '')
  const aggregate = args.text('aggregate')
  for (const tag of args.values('tag')) {
    if (!/^[^=]+=/.test(tag)) throw new UsageError('--tag must have the form KEY=VALUE, such as customer=7')
    stages.unshift(`tags contains ${literal(tag)}`)
  }
  if (aggregate !== undefined) stages.unshift(`aggregateIdentifier = ${literal(aggregate)}`)
  const count = args.integer('limit')
  if (count === 0) throw new UsageError('--limit must be a positive integer')
  return { stages, limit: count === undefined ? [] : [`limit(${count})`] }
}

/** The line break prevents a trailing backslash in the text from escaping the closing quote. */
function literal(text: string): string {
  return `"${text.replaceAll('"', '\\"')}"\n`
}

async function* search(
  client: AdminClient,
  parameters: Record<string, string>
): AsyncGenerator<SearchRow | 'done'> {
  try {
    for await (const { name, data } of client.stream(`/v1/search?${new URLSearchParams(parameters)}`)) {
      if (name === 'error') throw new Error(escapeLine(data))
      if (name === 'row') yield parseRow(data)
      if (name === 'done') yield 'done'
    }
  } catch (error) {
    // This command needs two add-ons: search provides the QueryEvents rpc, and rest-messages provides /v1/search.
    if (/does not serve \S+QueryEvents/.test(String(error))) throw new Error(NOT_LOADED, { cause: error })
    explainMissingRoute(NOT_LOADED)(error)
  }
}

/** Yields rows as they arrive. If `isCollecting` is set, rows for stored events are buffered until the `done` event and then sorted. */
async function* printable(
  changes: AsyncIterable<SearchRow | 'done'>,
  isCollecting: boolean
): AsyncGenerator<SearchRow[]> {
  let stored = isCollecting ? new Map<string, SearchRow>() : undefined
  for await (const change of changes) {
    if (change === 'done') {
      if (stored !== undefined) yield [...stored.values()].sort(bySortValues)
      stored = undefined
    } else if (change.value === undefined) stored?.delete(JSON.stringify(change.idValues))
    else if (stored === undefined) yield [change]
    else stored.set(JSON.stringify(change.idValues), change)
  }
}

function parseRow(json: string): SearchRow {
  return parse(json) as SearchRow
}

function bySortValues({ sortValues: left = [] }: SearchRow, { sortValues: right = [] }: SearchRow): number {
  const plain = (value: unknown) => (value instanceof LosslessNumber ? Number(value.value) : String(value))
  for (let i = 0; i < left.length && i < right.length; i++) {
    const [a, b] = [plain(left[i]), plain(right[i])]
    if (a !== b) return a < b ? -1 : 1
  }
  return left.length - right.length
}

/** Formats search results incrementally, as a table or as one JSON object per line. Table columns widen as needed. */
class SearchTable {
  #widths: number[] = []

  constructor(private readonly isJson: boolean) {}

  format(rows: readonly SearchRow[]): string {
    if (this.isJson) return rows.map(({ value }) => `${stringify(value)}\n`).join('')
    if (rows.length === 0) return ''
    const all = Object.keys(rows[0]!.value!)
    const isOfEvents = all.join().includes(WHOLE_EVENT)
    const isShown = (column: string) =>
      all.includes(column) && !(all.includes('tags') && column.startsWith('aggregate'))
    const columns = isOfEvents ? [...EVENT_HEADINGS.keys()].filter(isShown) : all
    const lines = rows.map(({ value }) => columns.map(column => cell(value![column])))
    if (this.#widths.length === 0)
      lines.unshift(isOfEvents ? columns.map(column => EVENT_HEADINGS.get(column)!) : columns)
    this.#widths = columns.map((_, i) =>
      lines.reduce((width, line) => Math.max(width, line[i]!.length + 1), this.#widths[i] ?? 0)
    )
    return fixedWidthTable(this.#widths.with(-1, 0), lines)
  }
}

function cell(value: unknown): string {
  const text = String(value ?? '').replace(/\s+/g, ' ')
  return text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX)}…` : text
}
