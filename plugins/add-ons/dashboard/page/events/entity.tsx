import type { SchedulesJson } from '../../../../../src/api/index.js'
import type { EventPage, State, StoredEvent, UnhandledEvent } from '../../state.js'
import { Button, ErrorMessage, TypeName } from '../components/layout.js'
import { Loaded } from '../components/loaded.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatCount, formatDuration } from '../format.js'
import { encodeQueryString, link, route, updateParameters } from '../route.js'
import { usePolledJson } from '../server.js'
import { UnhandledStatus, UnhandledTable } from '../views/stream-events.js'
import { tagLinks } from './event-details.js'
import { PageButtons, pagePath } from './paging.js'
import { previewOf } from './payload-text.js'

const DEADLINES_PER_PAGE = 25
/** Finding an entity's deadlines searches those of its whole context. */
const DEADLINES_REFRESH_MS = 10_000
/** A shorter pause between two events is not worth a mention. */
const PAUSE_MS_MIN = 1000
const PREVIEW_LENGTH_MAX = 150

interface Props {
  readonly context: string
  readonly state: State
}

/** Tells the story of the tag or the aggregate in the URL: which of its events are unhandled, what is due, and what has happened. */
export function Entity({ context, state }: Props) {
  return (
    <Loaded<EventPage> path={`${pagePath(context)}&unhandled=true`}>
      {page => (
        <>
          {page.unhandled === undefined ? (
            <p class="callout">
              Unhandled events are not shown while this context is read from a node of release 0.5.
            </p>
          ) : (
            <UnhandledTable
              title="Unhandled events"
              rows={page.unhandled.events.map(event => ({ ...event, context }))}
              count={page.unhandled.count}
              state={state}
            />
          )}
          <Deadlines context={context} state={state} lastPosition={page.lastPosition} />
          <Timeline context={context} page={page} nowMs={state.nowMs} />
        </>
      )}
    </Loaded>
  )
}

/** Lists the entity's pending scheduled events. A new event refreshes them at once, because it may be one of them, or have replaced one. */
function Deadlines({ context, state, lastPosition }: Props & { lastPosition: number }) {
  const { tag, aggregate, after } = route.value.parameters
  const query = encodeQueryString({ context, tag, aggregate, after, limit: DEADLINES_PER_PAGE })
  const { value: page, error } = usePolledJson<SchedulesJson>(`internal/scheduled-events?${query}`, {
    version: lastPosition,
    refreshMs: DEADLINES_REFRESH_MS
  })
  if (page === undefined) return <ErrorMessage message={error} />
  const isComplete = after === undefined && page.next === ''
  if (isComplete && page.events.length === 0) return null
  const isCutShort = page.next !== '' && page.events.length < DEADLINES_PER_PAGE
  const notes = [
    page.mode !== 'armed' && `None is published, because they are ${page.mode}.`,
    isCutShort && `The context has ${formatCount(page.pending, 'deadline')}. Next searches the later ones.`
  ]
  return (
    <Table
      title="Pending deadlines"
      rows={page.events}
      textOf={row => row.token}
      isExcerpt
      status={notes.filter(Boolean).join(' ')}
      empty="None found so far."
      columns={[
        {
          title: 'Due',
          cell: ({ dueMs }) => (
            <>
              {dueMs > state.nowMs ? `In ${formatDuration(dueMs - state.nowMs)}` : 'Now'}
              <small>
                <Time ms={dueMs} isAbsolute />
              </small>
            </>
          )
        },
        { title: 'Type', cell: row => <TypeName name={row.type} /> },
        { title: 'Key or token', kind: 'code', cell: row => row.token.replace(/^key:/, '') },
        { title: 'Payload', kind: 'code', cell: row => row.preview }
      ]}
    >
      {!isComplete && (
        <>
          <Button label="First" disabled={!after} onClick={() => updateParameters({ after: undefined })} />
          <Button
            label="Next"
            disabled={page.next === ''}
            onClick={() => updateParameters({ after: page.next })}
          />
        </>
      )}
    </Table>
  )
}

function Timeline({ context, page, nowMs }: { context: string; page: EventPage; nowMs: number }) {
  const { tag, aggregate } = route.value.parameters
  const { events, unhandled } = page
  // The events of an aggregate have no tokens.
  const isOf = (event: StoredEvent) => (row: UnhandledEvent) =>
    tag ? row.token === event.position : row.id === event.id
  return (
    <div class="block">
      <div class="heading">
        <h2>Timeline</h2>
        <div class="row">
          <PageButtons context={context} page={page} />
        </div>
      </div>
      {events.length === 0 ? (
        <p class="panel empty">No matching events.</p>
      ) : (
        <ol class="panel timeline">
          {events.map((event, i) => {
            const pauseMs = event.timestampMs - (events[i - 1] ?? event).timestampMs
            const waiting = unhandled?.events.filter(isOf(event)) ?? []
            return (
              <li key={event.position} class={waiting.length > 0 ? 'degraded' : 'works'}>
                <div>
                  <Time ms={event.timestampMs} />
                  {pauseMs >= PAUSE_MS_MIN && <small>{formatDuration(pauseMs)} later</small>}
                </div>
                <div>
                  <div class="row">
                    <a href={link('events', { context, aggregate, tag, at: event.position })}>
                      {event.position}
                    </a>
                    <b>
                      <TypeName name={event.type} />
                    </b>
                    {tagLinks(
                      context,
                      event.tags.filter(other => other !== tag)
                    )}
                  </div>
                  <code class="muted">{previewOf(event.payloadBase64, PREVIEW_LENGTH_MAX)}</code>
                  {waiting.map(row => (
                    <p key={`${row.stream} ${row.state}`}>
                      {row.stream}: <UnhandledStatus event={row} nowMs={nowMs} />
                    </p>
                  ))}
                </div>
              </li>
            )
          })}
        </ol>
      )}
    </div>
  )
}
