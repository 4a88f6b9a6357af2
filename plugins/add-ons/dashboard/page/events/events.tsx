import { useState } from 'preact/hooks'
import type { EventPage, State } from '../../state.js'
import { Field, submittedValues } from '../components/form.js'
import { DemoHint, ErrorMessage, Heading, TypeName } from '../components/layout.js'
import { Table } from '../components/table.js'
import { isUtc, Time, toDateTimeInputValue } from '../components/time.js'
import { formatBytes } from '../format.js'
import { encodeQueryString, link, navigate, route } from '../route.js'
import { useJson } from '../server.js'
import { ContextNotFound, ContextSelect, selectedContext } from './context-select.js'
import { Entity } from './entity.js'
import { EventDetails, relatedLinks } from './event-details.js'
import { PageButtons, pagePath } from './paging.js'
import { previewOf } from './payload-text.js'
import { quote } from './query-text.js'

/** Browses the events of a context, an aggregate or a tag in storage order. */
export function Events({ state }: { state: State }) {
  const context = selectedContext(state)
  const { aggregate, tag, at } = route.value.parameters
  if (context === undefined) return <ContextNotFound />
  const key = encodeQueryString({ context, aggregate, tag })
  if (at !== undefined) return <EventDetails key={key} context={context} aggregate={aggregate} at={at} />
  // In a DCB context, an aggregate is only a view of tagged events, and the entity is the tag.
  const isDcb = state.contexts.some(row => row.name === context && row.dcbContext)
  const entity = tag ?? (isDcb ? undefined : aggregate)
  if (entity)
    return (
      <>
        <Heading title={entity} note={`${tag ? 'Tag' : 'Aggregate'} in ${context}`} />
        <details key={location.hash}>
          <summary>Find other events</summary>
          <Filters state={state} />
        </details>
        <Entity key={key} context={context} state={state} />
      </>
    )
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
  const { aggregate } = route.value.parameters
  const [reloads, setReloads] = useState(0)
  const { value: page, error } = useJson<EventPage>(pagePath(context), reloads)
  if (page === undefined) return error ? <ErrorMessage message={error} /> : <p class="empty">Loading…</p>
  const { events, lastPosition } = page
  return (
    <Table
      title={`Events of ${aggregate ?? context}`}
      rows={events}
      textOf={row => String(row.position)}
      isExcerpt
      empty={
        !aggregate && lastPosition < 0 ? (
          <DemoHint>This context has no events.</DemoHint>
        ) : (
          'No matching events.'
        )
      }
      columns={[
        {
          title: aggregate ? 'Sequence' : 'Token',
          cell: row => <a href={link('events', { context, aggregate, at: row.position })}>{row.position}</a>
        },
        { title: 'Time', cell: row => <Time ms={row.timestampMs} /> },
        { title: 'Type', cell: row => <TypeName name={row.type} /> },
        {
          title: events.some(row => row.tags.length > 0) ? 'Tags' : 'Aggregate',
          cell: row => relatedLinks(context, row)
        },
        { title: 'Payload', kind: 'code', cell: row => previewOf(row.payloadBase64, 100) },
        { title: 'Size', kind: 'numeric', cell: row => formatBytes(row.payloadBytes) }
      ]}
    >
      <PageButtons context={context} page={page} onNewest={() => setReloads(reloads + 1)} />
    </Table>
  )
}
