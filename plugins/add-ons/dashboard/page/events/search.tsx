import { useLayoutEffect, useState } from 'preact/hooks'
import type { State } from '../../state.js'
import { submittedValues } from '../components/form.js'
import { Button, DescriptionList, ErrorMessage, Heading, TypeName } from '../components/layout.js'
import { type Column, Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatCount, NO_VALUE, shorten } from '../format.js'
import { encodeQueryString, link, navigate, route } from '../route.js'
import { ContextNotFound, ContextSelect, selectedContext } from './context-select.js'
import { tagLinks } from './event-details.js'
import { completions, toQuery } from './query-text.js'
import { type SearchResultRow, useSearch } from './use-search.js'

const EXAMPLES = {
  'Recent events of a type': 'payloadType contains "Order" | last hour',
  'Events by type': 'groupby(payloadType, count())',
  'A value in JSON payloads': 'jsonpath(payloadData, "$.amount") > 100',
  'Selected columns': 'select(token, payloadType, metaData.traceId) | limit(50)'
}
/** Columns that appear in the event details but not in the result list. If a result has all of them, its rows are whole events. */
const MINOR_COLUMNS = ['eventIdentifier', 'aggregateType', 'payloadRevision', 'metaData']
const AGGREGATE_COLUMNS = ['aggregateIdentifier', 'aggregateSequenceNumber']

/** Searches stored and live events, by query or by a pasted identifier. */
export function Search({ state }: { state: State }) {
  const context = selectedContext(state)
  const { query, live } = route.value.parameters
  const [input, setInput] = useState(query ?? '')
  const [repeats, setRepeats] = useState(0)
  useLayoutEffect(() => setInput(query ?? ''), [query])
  if (context === undefined) return <ContextNotFound />
  const start = (event: Event) => {
    const values = submittedValues(event)
    if (values.query === query && values.live === live) setRepeats(repeats + 1)
    else navigate('search', values)
  }
  return (
    <>
      <Heading
        title="Search"
        note="Paste an identifier or write a query. Without limit(…), a search returns only the newest matches."
      />
      <form class="row panel padded filters" onSubmit={start}>
        <ContextSelect state={state} />
        <label class="wide">
          Identifier or query
          <input
            name="query"
            list="completions"
            autocomplete="off"
            spellcheck={false}
            value={input}
            onInput={event => setInput(event.currentTarget.value)}
          />
        </label>
        <datalist id="completions">
          {completions(input).map(text => (
            <option key={text} value={text} />
          ))}
        </datalist>
        <label class="check">
          <input key={live} type="checkbox" name="live" defaultChecked={live !== undefined} />
          Live
        </label>
        <button type="submit" class="primary">
          Search
        </button>
      </form>
      {query === undefined ? (
        <DescriptionList
          items={Object.entries(EXAMPLES).map(([name, query]) => [
            name,
            <a key={name} href={link('search', { context, query })}>
              <code>{query}</code>
            </a>
          ])}
        />
      ) : (
        <Matches
          key={encodeQueryString({ context, query, live, repeats })}
          context={context}
          query={toQuery(query)}
          isLive={live !== undefined}
        />
      )}
    </>
  )
}

function Matches({ context, query, isLive }: { context: string; query: string; isLive: boolean }) {
  const [isStopped, setStopped] = useState(false)
  const { columns, rows, phase, error } = useSearch(encodeQueryString({ context, query }), {
    isLive,
    isStopped
  })
  const areEvents =
    MINOR_COLUMNS.every(name => columns.includes(name)) && !/\b(select|groupby)\s*\(/i.test(query)
  const ended = isStopped || isLive || error ? 'Stopped' : 'Done'
  const progress = { searching: 'Searching…', following: 'Following new events', ended }[phase]
  return (
    <>
      <ErrorMessage message={error} />
      <Table
        title="Matches"
        rows={rows}
        textOf={row => JSON.stringify(row.idValues)}
        isExcerpt
        status={`${formatCount(rows.length, 'row')}. ${progress}`}
        empty={phase === 'searching' ? 'No matches yet.' : 'No matches.'}
        columns={
          areEvents
            ? eventColumns(columns).map(name => columnOf(name, context))
            : columns.map(name => columnOf(name, undefined))
        }
      >
        <Button label="Stop" disabled={phase === 'ended'} onClick={() => setStopped(true)} />
      </Table>
    </>
  )
}

/** Returns the columns to show for whole events, in the same order as in the event browser. */
function eventColumns(columns: readonly string[]): string[] {
  const related = columns.includes('tags') ? ['tags'] : AGGREGATE_COLUMNS
  return ['token', 'timestamp', 'payloadType', ...related, 'payloadData'].filter(name =>
    columns.includes(name)
  )
}

/** Defines a result column. If the rows are whole events, `context` is set so that a cell can link to its event. */
function columnOf(title: string, context: string | undefined): Column<SearchResultRow> {
  const text = ({ value }: SearchResultRow) =>
    shorten(String(value[title] ?? NO_VALUE), context === undefined ? 2000 : 120)
  const inAggregate = (row: SearchResultRow, at?: string) =>
    row.value.aggregateType ? (
      <a href={link('events', { context, aggregate: String(row.value.aggregateIdentifier), at })}>
        {text(row)}
      </a>
    ) : (
      text(row)
    )
  switch (context && title) {
    case 'token':
      return {
        title: 'Token',
        cell: row => <a href={link('events', { context, at: text(row) })}>{text(row)}</a>
      }
    case 'aggregateIdentifier':
      return { title: 'Aggregate', cell: inAggregate }
    case 'aggregateSequenceNumber':
      return { title: 'Sequence', cell: row => inAggregate(row, text(row)) }
    case 'tags':
      return { title: 'Tags', cell: row => tagLinks(context!, tagsOf(row)) }
    case 'payloadType':
      return { title: 'Type', cell: row => <TypeName name={text(row)} /> }
    case 'timestamp':
      return { title: 'Time', cell: row => <Time ms={Date.parse(text(row))} /> }
    case 'payloadData':
      return { title: 'Payload', kind: 'code', cell: text }
    default:
      return { title, cell: text }
  }
}

function tagsOf({ value }: SearchResultRow): string[] {
  try {
    return JSON.parse(String(value.tags))
  } catch {
    // The server truncates the longest strings of a large row, which can leave invalid JSON.
    return []
  }
}
