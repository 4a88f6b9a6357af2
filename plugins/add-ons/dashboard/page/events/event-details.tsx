import { useMemo, useState } from 'preact/hooks'
import { originOf } from '../../origin.js'
import type { EventPage, StoredEvent } from '../../state.js'
import { Button, DescriptionList, ErrorMessage, Heading, TypeName } from '../components/layout.js'
import { ScrollPanel, Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatBytes, NO_VALUE } from '../format.js'
import { encodeQueryString, link, navigate, route, updateParameters } from '../route.js'
import { useJson } from '../server.js'
import { decodeBase64, FORMATS, formatPayload, guessFormat } from './payload-text.js'
import { quote } from './query-text.js'

/** Number of payload bytes shown initially. A browser needs seconds to lay out a megabyte of text. */
const FIRST_BYTES = 32 * 1024

interface EventDetailsProps {
  readonly context: string
  readonly aggregate: string | undefined
  readonly at: string
}

/** Shows a single event. `at` is its token, or its sequence number if `aggregate` is set. */
export function EventDetails({ context, aggregate, at }: EventDetailsProps) {
  const { tag } = route.value.parameters
  const { value: page, error } = useJson<EventPage>(
    `internal/dashboard/events?${encodeQueryString({ context, aggregate, tag, from: at, count: 1 })}`
  )
  const event = page?.events[0]
  const position = Number(at)
  const show = (next: number) => navigate('events', { ...route.value.parameters, at: next })
  return (
    <>
      <Heading
        title={`Event ${event?.position ?? at}`}
        note={
          aggregate
            ? `Aggregate ${aggregate} in ${context}`
            : tag
              ? `Tag ${tag} in ${context}`
              : `Context ${context}`
        }
      >
        <a
          class="button"
          href={link('events', { context, aggregate, tag, [aggregate ? 'sequence' : 'token']: at })}
        >
          Show in list
        </a>
        <Button
          label="Previous"
          disabled={!page || position <= page.firstPosition}
          onClick={() => show(page?.previousPage ?? position - 1)}
        />
        <Button
          label="Next"
          disabled={!page || position >= page.lastPosition}
          onClick={() => show(page?.nextPage ?? position + 1)}
        />
      </Heading>
      <ErrorMessage
        message={
          error ??
          (page && !event ? 'Event not found. It has not been stored yet, or it was deleted.' : undefined)
        }
      />
      {event && (
        <>
          <DescriptionList
            items={[
              ['Type', event.revision ? `${event.type}, revision ${event.revision}` : event.type],
              ['Time', <Time key="time" ms={event.timestampMs} />],
              [event.tags.length > 0 ? 'Tags' : 'Aggregate', relatedLinks(context, event)],
              ['Identifier', event.id]
            ]}
          />
          <Payload key={event.position} event={event} />
          <Table
            title="Metadata"
            rows={event.metaData}
            textOf={String}
            columns={[
              { title: 'Key', cell: ([key]) => key },
              { title: 'Value', kind: 'code', cell: ([, value]) => value }
            ]}
          />
          <RelatedEvents
            key={`related ${event.position}`}
            context={context}
            aggregate={aggregate}
            event={event}
          />
        </>
      )}
    </>
  )
}

/** Lists the nearby events that have caused an event, follow from it, or belong to its request. */
function RelatedEvents({
  context,
  aggregate,
  event
}: Omit<EventDetailsProps, 'at'> & { event: StoredEvent }) {
  const parameters = encodeQueryString({ context, aggregate, from: event.position, related: 'true' })
  const { value: page, error } = useJson<EventPage>(`internal/dashboard/events?${parameters}`)
  const ids = [...new Set(Object.values(originOf(event.id, new Map(event.metaData))))].flatMap(id =>
    id ? quote(id) : []
  )
  const query = ['eventIdentifier', 'metaData.causationId', 'metaData.correlationId', 'metaData.traceId']
    .map(column => `${column} in [${ids.join(', ')}]`)
    .join(' or ')
  return (
    <Table
      title="Related events"
      rows={page?.events ?? []}
      textOf={row => String(row.position)}
      isExcerpt
      status={page ? `Up to 25 on each side, among tokens ${page.firstPosition} to ${page.lastPosition}` : ''}
      empty={
        error ??
        (page ? 'None found. Commands are not stored, so they do not appear as causes.' : 'Searching…')
      }
      columns={[
        {
          title: 'Token',
          cell: row => <a href={link('events', { context, at: row.position })}>{row.position}</a>
        },
        { title: 'Relation', cell: row => row.relation },
        { title: 'Time', cell: row => <Time ms={row.timestampMs} /> },
        { title: 'Type', cell: row => <TypeName name={row.type} /> },
        { title: 'Entity', cell: row => relatedLinks(context, row) }
      ]}
    >
      <a class="button" href={link('search', { context, query })}>
        Search the whole context
      </a>
    </Table>
  )
}

/** Renders links to the other events with the same aggregate or tags. */
export function relatedLinks(context: string, { aggregate, aggregateType, sequence, tags }: StoredEvent) {
  if (tags.length > 0) return tagLinks(context, tags)
  if (aggregateType === '' || aggregate === '') return aggregate || NO_VALUE
  return (
    <>
      <a href={link('events', { context, aggregate })}>{aggregate}</a>
      <small>
        {aggregateType}, sequence {sequence}
      </small>
    </>
  )
}

export function tagLinks(context: string, tags: readonly string[]) {
  return tags.map(tag => (
    <a key={tag} class="chip" href={link('events', { context, tag })}>
      {tag}
    </a>
  ))
}

function Payload({ event }: { event: StoredEvent }) {
  const [showsAll, setShowsAll] = useState(false)
  const payload = useMemo(() => decodeBase64(event.payloadBase64), [event])
  const shown = useMemo(() => (showsAll ? payload : payload.subarray(0, FIRST_BYTES)), [payload, showsAll])
  const format =
    FORMATS.find(name => name === route.value.parameters.as) ?? guessFormat(payload.subarray(0, FIRST_BYTES))
  const text = useMemo(() => formatPayload(shown, format), [shown, format])
  return (
    <div class="block">
      <div class="heading">
        <h2>
          Payload{' '}
          <span class="muted">
            {shown.length < event.payloadBytes && `first ${formatBytes(shown.length)} of `}
            {formatBytes(event.payloadBytes)}
          </span>
        </h2>
        <div class="row">
          {shown.length < payload.length && (
            <Button label={`Show ${formatBytes(payload.length)}`} onClick={() => setShowsAll(true)} />
          )}
          {FORMATS.map(name => (
            <button
              key={name}
              type="button"
              aria-pressed={name === format}
              onClick={() => updateParameters({ as: name })}
            >
              {name}
            </button>
          ))}
        </div>
      </div>
      <ScrollPanel label="Payload">
        <pre class={format === 'Hex' ? 'payload hex' : 'payload'}>{text}</pre>
      </ScrollPanel>
    </div>
  )
}
