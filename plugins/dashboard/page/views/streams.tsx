import type { PersistentStreamSummary, State } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { Field } from '../components/form.js'
import {
  DemoHint,
  DescriptionList,
  Heading,
  NotFound,
  Status,
  UnresponsiveNodesWarning
} from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatNumber, NO_VALUE } from '../format.js'
import { encodeQueryString, link, route } from '../route.js'
import { sendMutation, url } from '../server.js'

/** Shows all persistent streams, or the one named in the URL. */
export function Streams({ state }: { state: State }) {
  const { name, context } = route.value.parameters
  const streams = state.details?.streams
  if (name === undefined || streams === undefined)
    return (
      <>
        <Heading title="Persistent streams" note="Event streams whose progress is tracked by the server." />
        <UnresponsiveNodesWarning state={state} />
        <StreamTable streams={streams} />
      </>
    )
  const stream = streams.find(row => row.id === name && row.context === context)
  if (stream === undefined)
    return (
      <NotFound
        what={`Persistent stream ${name}`}
        why="It was deleted, or its context currently has no leader."
        back="streams"
      />
    )
  return (
    <>
      <Heading title={stream.name} note={`Persistent stream ${stream.id} in ${stream.context}`}>
        {state.contexts.some(row => row.name === context && row.maySteer) && (
          <StreamActions stream={stream} />
        )}
      </Heading>
      <DescriptionList
        items={[
          ['State', statusOf(stream)],
          ['Sequencing policy', stream.policy || NO_VALUE],
          ['Filter', stream.filter || 'All events']
        ]}
      />
      <Table
        title="Segments"
        rows={stream.segments}
        textOf={row => `${row.segment} ${row.clientId}`}
        empty="The leader has too many segments to show here. Use /v1/persistent-streams to list them."
        columns={[
          { title: 'Segment', cell: row => row.segment },
          { title: 'Client', cell: row => row.clientId || NO_VALUE },
          { title: 'Position', kind: 'numeric', cell: row => formatNumber(row.position) },
          { title: 'Events behind', value: row => row.lag },
          stream.isInError && { title: 'Error', cell: row => row.error }
        ]}
      />
    </>
  )
}

function StreamTable({ streams }: { streams: readonly PersistentStreamSummary[] | undefined }) {
  return (
    <Table
      title="Streams"
      rows={streams ?? []}
      textOf={row => `${row.id} ${row.name} ${row.context}`}
      empty={streams ? <DemoHint>No application has created a persistent stream.</DemoHint> : 'Loading…'}
      columns={[
        {
          title: 'Stream',
          cell: ({ id, name, context }) => <a href={link('streams', { name: id, context })}>{name}</a>
        },
        { title: 'Context', cell: row => row.context },
        { title: 'State', cell: statusOf },
        { title: 'Clients', kind: 'numeric', cell: row => formatNumber(row.clients) },
        { title: 'Segments', kind: 'numeric', cell: row => formatNumber(row.segmentCount) },
        { title: 'Events behind', value: row => row.lag }
      ]}
    />
  )
}

function StreamActions({ stream: { id, context, segmentCount } }: { stream: PersistentStreamSummary }) {
  const path = url`v1/persistent-streams/${id}`
  return (
    <>
      <DialogButton
        label="Change segments"
        title={`Segments of ${id}`}
        submit="Save"
        run={({ segments }) => sendMutation('PATCH', `${path}?${encodeQueryString({ context, segments })}`)}
      >
        <Field
          label="Number of segments"
          name="segments"
          type="number"
          min="1"
          required
          defaultValue={String(segmentCount)}
        />
      </DialogButton>
      <DialogButton
        label="Reset"
        title={`Reset ${id}`}
        submit="Reset stream"
        confirm={id}
        run={({ to }) => sendMutation('POST', `${path}/reset?${encodeQueryString({ context, to })}`)}
      >
        <p>Resetting to an earlier position replays events. Resetting to a later one skips events.</p>
        <Field
          label="Reset to tail (the first event), head, a token, or a time such as 2026-01-31T12:00:00Z"
          name="to"
          required
          defaultValue="tail"
        />
      </DialogButton>
      <DialogButton
        label="Delete"
        title={`Delete ${id}`}
        submit="Delete stream"
        confirm={id}
        run={() => sendMutation('DELETE', `${path}?${encodeQueryString({ context })}`)}
      >
        <p>
          The stream's positions will be lost, and its clients will receive no more events. An application
          that uses the stream will recreate it at startup.
        </p>
      </DialogButton>
    </>
  )
}

function statusOf({ isInError, clients }: PersistentStreamSummary) {
  if (isInError) return <Status is="broken">Error</Status>
  return clients === 0 ? <Status is="degraded">No client</Status> : <Status is="works">Running</Status>
}
