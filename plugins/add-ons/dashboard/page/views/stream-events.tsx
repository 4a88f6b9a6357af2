import type { ComponentChildren } from 'preact'
import type { PersistentStreamSummary } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { TypeName } from '../components/layout.js'
import { Table } from '../components/table.js'
import { NO_VALUE } from '../format.js'
import { encodeQueryString, link } from '../route.js'
import { sendMutation, url } from '../server.js'

interface Props {
  readonly stream: PersistentStreamSummary
  readonly maySteer: boolean
}

type Row = Pick<
  NonNullable<Props['stream']['parked']>[number],
  'token' | 'type' | 'segment' | 'attempts' | 'error'
>

const EFFECTS = {
  Skip: 'The event is parked, and its segment continues without it. You can retry it later.',
  Retry: 'The event is delivered again, out of order. If it fails, it stays parked.',
  Discard: 'The stream will never deliver the event. It remains in the event store.'
}

/** Shows the events at which the segments of a stream are stuck, if there are any. */
export function StuckEvents({ stream, maySteer }: Props) {
  const rows = stream.segments.flatMap(row => (row.suspect ? { ...row, ...row.suspect } : []))
  const action = (row: (typeof rows)[number]) =>
    row.isIsolated ? maySteer && button('Skip', stream, row) : 'Or a later event of its batch'
  return rows.length === 0 ? null : eventTable('Stuck at', stream, rows, action)
}

/** Shows the first parked events of a stream, if there are any. */
export function ParkedEvents({ stream, maySteer }: Props) {
  const { parked, parkedCount } = stream
  const title = `Parked events${parked.length < parkedCount ? ` (${parked.length} of ${parkedCount})` : ''}`
  const actions = (row: (typeof parked)[number]) => (
    <div class="row">
      {row.isRetrying ? 'Retrying…' : maySteer && button('Retry', stream, row)}
      {maySteer && button('Discard', stream, row)}
    </div>
  )
  return parkedCount === 0 ? null : eventTable(title, stream, parked, actions)
}

function eventTable<R extends Row>(
  title: string,
  { context }: Props['stream'],
  rows: readonly R[],
  actions: (row: R) => ComponentChildren
) {
  return (
    <Table
      title={title}
      rows={rows}
      textOf={row => `${row.token} ${row.segment} ${row.type}`}
      empty="The context has too many to show here. Use myelin streams to list them."
      columns={[
        { title: 'Event', cell: ({ token }) => <a href={link('events', { context, at: token })}>{token}</a> },
        { title: 'Type', cell: row => <TypeName name={row.type} /> },
        { title: 'Segment', cell: row => row.segment },
        { title: 'Attempts', cell: row => row.attempts || NO_VALUE },
        { title: 'Error', cell: row => row.error || "None reported. See the application's log." },
        { title: 'Actions', cell: actions }
      ]}
    />
  )
}

function button(action: keyof typeof EFFECTS, { id, context }: Props['stream'], { token, segment }: Row) {
  const path = url`internal/persistent-streams/${id}/${action.toLowerCase()}`
  const query = encodeQueryString({ context, event: token, segment: action === 'Skip' ? segment : undefined })
  return (
    <DialogButton
      label={action}
      title={`${action} event ${token}`}
      submit={`${action} event`}
      run={() => sendMutation('POST', `${path}?${query}`)}
    >
      <p>{EFFECTS[action]}</p>
    </DialogButton>
  )
}
