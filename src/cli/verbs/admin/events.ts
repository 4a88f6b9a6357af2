import { setTimeout as delay } from 'node:timers/promises'
import type { AdminCall } from './admin-call.js'
import type { AdminCommand, GivenOptions } from './admin-command.js'
import { bySortValues, parseRow, type SearchRow, SearchTable } from './search-table.js'

/** The server's, unless `axoniq.axonserver.query.limit` is set. */
const USUAL_LIMIT = 200
/** Above the number of rows that may wait in the server, so that it drops none before it has sent it. */
const FOLLOW_LIMIT = 20_000
const REOPEN_DELAY_MS = 500
const QUOTED = /"(\\"|[^"])*"|'(\\'|[^'])*'/g
const AGGREGATING = /\b(groupby|count|min|max|avg|sum)\s*\(/i

export const events: AdminCommand = {
  name: 'events',
  group: 'Events',
  summary: 'show the newest events, those of an aggregate, or those that a query finds',
  description:
    'A query in the language of docs/search.md may follow the verb. With -o json each line is one object with all columns, and long texts are not shortened.',
  operands: { usage: '[query]', description: 'in the language of docs/search.md' },
  options: [
    { flags: '-c, --context <name>', description: 'the context; default: default' },
    { flags: '-a, --aggregate <id>', description: 'only the events of this aggregate' },
    { flags: '-n, --limit <count>', description: `how many of the newest rows; default: ${USUAL_LIMIT}` },
    { flags: '-f, --follow', description: 'go on with new events, until interrupted' }
  ],
  example: `events 'payloadType contains "Paid" | last hour' --follow`,
  run: async (given, call, warn) => show(given, call, warn)
}

async function* show(
  given: GivenOptions,
  call: AdminCall,
  warn: (text: string) => void
): AsyncGenerator<string> {
  const { stages, limit } = queryOf(given)
  const context = given.text('context') ?? 'default'
  const table = new SearchTable(call.isJson)
  // The rows of groups cannot be continued from a token, so one search must bring the stored and the new ones.
  const isGrouped = AGGREGATING.test(stages.join().replace(QUOTED, ''))
  let lastToken = -1
  for (let isFirst = true; isFirst || given.has('follow'); isFirst = false) {
    const query =
      isFirst || isGrouped
        ? [...stages, ...limit]
        : [`token > ${lastToken}`, ...stages, `limit(${FOLLOW_LIMIT})`]
    const liveupdates = String(given.has('follow') && (isGrouped || !isFirst))
    const changes = search(call, { context, query: query.join(' | '), liveupdates })
    for await (const rows of printable(changes, isFirst || isGrouped)) {
      for (const { idValues } of rows) lastToken = Math.max(lastToken, Number(String(idValues[0])))
      yield table.format(rows)
      if (rows.length === USUAL_LIMIT && limit.length === 0)
        warn(`These are the last ${USUAL_LIMIT} rows; --limit shows more.`)
      if (rows.length === 0 && !given.has('follow')) warn(`Nothing is found in context ${context}.`)
    }
    // The server ends every search after some minutes.
    if (liveupdates === 'true') await delay(REOPEN_DELAY_MS)
  }
}

function queryOf(given: GivenOptions): Record<'stages' | 'limit', string[]> {
  const stages = given.operands.filter(query => query.trim() !== '')
  const aggregate = given.text('aggregate')
  // The line break keeps a backslash at the end of the id from hiding the closing quote.
  if (aggregate !== undefined) stages.unshift(`aggregateIdentifier = "${aggregate.replaceAll('"', '\\"')}"\n`)
  const count = given.text('limit')
  if (count !== undefined && !/^[1-9]\d*$/.test(count))
    throw new Error(`--limit is "${count}": write a number above 0`)
  return { stages, limit: count === undefined ? [] : [`limit(${count})`] }
}

async function* search(
  call: AdminCall,
  parameters: Record<string, string>
): AsyncGenerator<SearchRow | 'done'> {
  for await (const { event: name, data } of call.stream(`/v1/search?${new URLSearchParams(parameters)}`)) {
    if (name === 'error') throw new Error(data)
    if (name === 'row') yield parseRow(data)
    if (name === 'done') yield 'done'
  }
}

/** Each row as it comes. With `isCollecting`, those of the stored events come together and sorted, when they no longer change. */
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
