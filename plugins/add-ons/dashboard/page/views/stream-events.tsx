import type { PersistentStreamSummary, State, UnhandledEvent } from '../../state.js'
import { parkedEvents, stuckEvents } from '../../unhandled-events.js'
import { DialogButton } from '../components/dialog.js'
import { Status, TypeName } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatDuration, NO_VALUE } from '../format.js'
import { sum } from '../history.js'
import { encodeQueryString, link, route } from '../route.js'
import { sendMutation, url } from '../server.js'
import { streamLink } from './stream-table.js'

type Row = UnhandledEvent & { readonly context: string }

const EFFECTS = {
  Skip: 'The event is parked, and its segment continues without it. You can retry it later.',
  Retry:
    'The event is delivered again now, even if later ones have been handled. Any that wait behind it follow once it succeeds.',
  Discard:
    'The stream will never deliver the event, and any that wait behind it go on. It remains in the event store.'
}

/** Shows the events at which a stream is stuck, and some of those that it has parked. */
export function StreamEvents({ stream, state }: { stream: PersistentStreamSummary; state: State }) {
  return (
    <>
      <UnhandledTable title="Stuck at" rows={rowsOf([stream], stuckEvents)} state={state} />
      <UnhandledTable
        title="Parked and waiting events"
        rows={rowsOf([stream], parkedEvents)}
        count={stream.parkedCount}
        state={state}
      />
    </>
  )
}

/** Shows the stuck and the parked events of several streams in one table. */
export function UnhandledEvents({
  streams,
  state
}: {
  streams: readonly PersistentStreamSummary[]
  state: State
}) {
  const stuck = rowsOf(streams, stuckEvents)
  const count = stuck.length + sum(streams, stream => stream.parkedCount)
  return (
    <UnhandledTable
      title="Unhandled events"
      rows={[...stuck, ...rowsOf(streams, parkedEvents)]}
      count={count}
      state={state}
    />
  )
}

function rowsOf(streams: readonly PersistentStreamSummary[], eventsOf: typeof stuckEvents): Row[] {
  return streams.flatMap(stream => eventsOf(stream).map(event => ({ ...event, context: stream.context })))
}

interface UnhandledTableProps {
  readonly title: string
  readonly rows: readonly Row[]
  /** The number of events, of which `rows` may be only some. */
  readonly count?: number
  readonly state: State
}

/** Lists unhandled events with the actions that the user may take. Shows nothing if there are none. */
export function UnhandledTable({ title, rows, count = rows.length, state }: UnhandledTableProps) {
  if (count === 0) return null
  const maySteer = (row: Row) => state.contexts.some(({ name, maySteer }) => name === row.context && maySteer)
  return (
    <Table
      title={title}
      status={rows.length < count ? `Only some of ${count}. List all with myelin streams.` : ''}
      rows={rows}
      textOf={row => `${row.token} ${row.type} ${row.stream} ${row.context} ${row.state} ${row.segment}`}
      empty="The context has too many to show here."
      columns={[
        {
          title: 'Event',
          cell: ({ context, token }) => <a href={link('events', { context, at: token })}>{token}</a>
        },
        { title: 'Type', cell: row => <TypeName name={row.type} /> },
        route.value.view === 'streams'
          ? { title: 'Segment', cell: row => row.segment }
          : {
              title: 'Stream',
              cell: ({ stream, context }) => (
                <>
                  {streamLink({ id: stream, name: stream, context })}
                  <small>in {context}</small>
                </>
              )
            },
        { title: 'Attempts', cell: row => row.attempts || NO_VALUE },
        {
          title: 'State',
          cell: row => (
            <>
              <UnhandledStatus event={row} nowMs={state.nowMs} />
              {row.state === 'parked' && row.stopsSegment && <small>Its segment waits for it</small>}
            </>
          )
        },
        { title: 'Error', cell: errorOf },
        rows.some(maySteer) && {
          title: 'Actions',
          kind: 'actions',
          cell: row => maySteer(row) && actions(row)
        }
      ]}
    />
  )
}

/** Says what an unhandled event is waiting for. */
export function UnhandledStatus({ event, nowMs }: { event: UnhandledEvent; nowMs: number }) {
  if (event.state === 'stuck')
    return <Status is="broken">{event.isIsolated ? 'Stuck' : 'Stuck here or later in its batch'}</Status>
  const { behind, isRetrying, isRunning, retryAtMs = 0, attempts } = event
  if (behind !== undefined) return <span class="muted">Waits behind {behind}</span>
  if (!isRetrying) return <Status is="broken">Parked</Status>
  if (isRunning)
    return <Status is={attempts > 0 ? 'degraded' : 'works'}>Running, attempt {attempts + 1}</Status>
  const when =
    retryAtMs > nowMs
      ? `Retry in ${formatDuration(Math.ceil((retryAtMs - nowMs) / 1000) * 1000)}`
      : 'Retrying'
  return <Status is="degraded">{attempts > 0 ? `${when}, attempt ${attempts + 1}` : when}</Status>
}

function errorOf(row: Row): string {
  const hasFailed = row.state === 'stuck' || !row.isRetrying || row.attempts > 0
  return row.error || (hasFailed ? "None reported. See the application's log." : NO_VALUE)
}

function actions(row: Row) {
  if (row.state === 'stuck') return row.isIsolated && button('Skip', row)
  return (
    <>
      {(!row.isRetrying || (row.retryAtMs !== undefined && !row.isRunning)) && button('Retry', row)}
      {button('Discard', row)}
    </>
  )
}

function button(action: keyof typeof EFFECTS, { stream, context, token, segment }: Row) {
  const path = url`internal/persistent-streams/${stream}/${action.toLowerCase()}`
  const query = encodeQueryString({ context, event: token, segment: action === 'Skip' ? segment : undefined })
  return (
    <DialogButton
      label={action}
      title={`${action} event ${token} in ${stream}`}
      submit={`${action} event`}
      run={() => sendMutation('POST', `${path}?${query}`)}
    >
      <p>{EFFECTS[action]}</p>
    </DialogButton>
  )
}
