import { useState } from 'preact/hooks'
import type { EventPage, State, StoredEvent } from '../../state.js'
import { Field, submittedValues } from '../components/form.js'
import { Button, DemoHint, ErrorMessage, Heading, TypeName } from '../components/layout.js'
import { Table } from '../components/table.js'
import { isUtc, Time, toDateTimeInputValue } from '../components/time.js'
import { formatBytes, NO_VALUE, shorten } from '../format.js'
import { encodeQueryString, link, navigate, route } from '../route.js'
import { useJson } from '../server.js'
import { ContextNotFound, ContextSelect, selectedContext } from './context-select.js'
import { EventDetails, relatedLinks } from './event-details.js'
import { decodeBase64, formatPayload, guessFormat } from './payload-text.js'
import { quote } from './query-text.js'

const COUNT = 25

/** Browses the events of a context, an aggregate or a tag in storage order. */
export function Events({ state }: { state: State }) {
  const context = selectedContext(state)
  const { aggregate, tag, at } = route.value.parameters
  if (context === undefined) return <ContextNotFound />
  const key = encodeQueryString({ context, aggregate, tag })
  if (at !== undefined) return <EventDetails key={key} context={context} aggregate={aggregate} at={at} />
  return (
    <>
      <Heading title="Events" note="Listed in the order in which they were stored." />
      <Filters key={location.hash} state={state} />
      <EventList key={key} context={context} />
    </>
  )
}

function Filters({ state }: { state: State }) {
  const { aggregate = '', tag = '', token = '', since } = route.value.parameters
  return (
    <form class="row panel padded filters" onSubmit={browse}>
      <ContextSelect state={state} />
      <Field label="Aggregate" name="aggregate" defaultValue={aggregate} />
      <Field label="Tag" name="tag" placeholder="key=value" pattern=".*=.*" defaultValue={tag} />
      <Field label="Type contains" name="type" />
      <Field
        label={`Since (${isUtc() ? 'UTC' : 'local time'})`}
        name="time"
        type="datetime-local"
        step="1"
        defaultValue={toDateTimeInputValue(Number(since))}
      />
      <Field label="From token" name="token" type="number" min="0" defaultValue={token} />
      <button type="submit" class="primary">
        Show
      </button>
    </form>
  )
}

/**
 * Applies the filter form. Filtering by only an aggregate, a time or a token uses an index, as does a tag with one of the last two.
 * Any other filter starts a search.
 */
function browse(event: Event): void {
  const { context, aggregate, tag, type, time, token } = submittedValues(event)
  const since = time ? Date.parse(isUtc() ? `${time}Z` : time) : undefined
  const conditions = [
    // Use `in` rather than `=`. With `=`, the search would use the aggregate index, which does not return tokens.
    aggregate && `aggregateIdentifier in [${quote(aggregate)}]`,
    type && `payloadType contains ${quote(type)}`,
    time && `timestamp >= ${since}`,
    token && `token >= ${token}`
  ].filter(Boolean)
  if (type || conditions.length > 1 || (tag && aggregate)) {
    if (tag) conditions.push(`tags contains ${quote(tag)}`)
    navigate('search', { context, query: conditions.join(' | ') })
  } else
    navigate('events', {
      context,
      aggregate: aggregate || undefined,
      tag: tag || undefined,
      since,
      token: token || undefined
    })
}

function EventList({ context }: { context: string }) {
  const { aggregate, tag, token, sequence, since } = route.value.parameters
  const [reloads, setReloads] = useState(0)
  const query = encodeQueryString({
    context,
    aggregate,
    tag,
    from: aggregate ? sequence : token,
    since,
    count: COUNT
  })
  const { value: page, error } = useJson<EventPage>(`internal/dashboard/events?${query}`, reloads)
  if (page === undefined) return error ? <ErrorMessage message={error} /> : <p class="empty">Loading…</p>
  const { events, firstPosition, lastPosition } = page
  const first = events[0]?.position ?? lastPosition + 1
  const { previousPage = first - COUNT, nextPage = first + COUNT } = page
  const showFrom = (position?: number) =>
    navigate('events', { context, aggregate, tag, [aggregate ? 'sequence' : 'token']: position })
  const showNewest = () => {
    showFrom(undefined)
    setReloads(reloads + 1)
  }
  return (
    <Table
      title={`Events of ${tag ?? aggregate ?? context}`}
      rows={events}
      textOf={row => String(row.position)}
      isExcerpt
      empty={
        !aggregate && !tag && lastPosition < 0 ? (
          <DemoHint>This context has no events.</DemoHint>
        ) : (
          'No matching events.'
        )
      }
      columns={[
        {
          title: aggregate ? 'Sequence' : 'Token',
          cell: row => (
            <a href={link('events', { context, aggregate, tag, at: row.position })}>{row.position}</a>
          )
        },
        { title: 'Time', cell: row => <Time ms={row.timestampMs} /> },
        { title: 'Type', cell: row => <TypeName name={row.type} /> },
        {
          title: events.some(row => row.tags.length > 0) ? 'Tags' : 'Aggregate',
          cell: row => relatedLinks(context, row)
        },
        { title: 'Payload', kind: 'code', cell: preview },
        { title: 'Size', kind: 'numeric', cell: row => formatBytes(row.payloadBytes) }
      ]}
    >
      <Button label="Oldest" disabled={first <= firstPosition} onClick={() => showFrom(firstPosition)} />
      <Button
        label="Previous"
        disabled={first <= firstPosition}
        onClick={() => showFrom(Math.max(firstPosition, previousPage))}
      />
      <Button label="Next" disabled={nextPage > lastPosition} onClick={() => showFrom(nextPage)} />
      <Button label="Newest" onClick={showNewest} />
    </Table>
  )
}

function preview({ payloadBase64 }: StoredEvent): string {
  const payload = decodeBase64(payloadBase64)
  return guessFormat(payload) === 'Hex'
    ? '(binary)'
    : shorten(formatPayload(payload, 'Text'), 100) || NO_VALUE
}
