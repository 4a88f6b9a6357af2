import type { PersistentStream, State } from '../../state.js'
import { MISSING, number } from '../format.js'
import { Ask } from '../parts/dialog.js'
import { Facts, Heading, Missing, SilentNodes, Status } from '../parts/layout.js'
import { Table } from '../parts/table.js'
import { link, queryText, route } from '../route.js'
import { change, url } from '../server.js'

/** Shows all persistent streams, or the one named in the URL. */
export function Streams({ state }: { state: State }) {
  const { name, context } = route.value.parameters
  const streams = state.details?.streams
  if (name === undefined || streams === undefined)
    return (
      <>
        <Heading title="Persistent streams" note="Event streams whose progress is tracked by the server." />
        <SilentNodes state={state} />
        <StreamTable streams={streams} />
      </>
    )
  const stream = streams.find(row => row.id === name && row.context === context)
  if (stream === undefined)
    return (
      <Missing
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
      <Facts
        facts={[
          ['State', statusOf(stream)],
          ['Sequencing policy', stream.policy || MISSING],
          ['Filter', stream.filter || 'All events']
        ]}
      />
      <Table
        title="Segments"
        rows={stream.segments}
        textOf={row => `${row.segment} ${row.clientId}`}
        empty="There are too many segments on the leader to show here. Use /v1/persistent-streams to list them."
        columns={[
          { title: 'Segment', cell: row => row.segment },
          { title: 'Client', cell: row => row.clientId || MISSING },
          { title: 'Position', kind: 'figure', cell: row => number(row.position) },
          { title: 'Events behind', figure: row => row.lag },
          stream.isInError && { title: 'Error', cell: row => row.error }
        ]}
      />
    </>
  )
}

function StreamTable({ streams }: { streams: readonly PersistentStream[] | undefined }) {
  return (
    <Table
      title="Streams"
      rows={streams ?? []}
      textOf={row => `${row.id} ${row.name} ${row.context}`}
      empty={streams ? 'No application has created a persistent stream.' : 'Loading…'}
      columns={[
        {
          title: 'Stream',
          cell: ({ id, name, context }) => <a href={link('streams', { name: id, context })}>{name}</a>
        },
        { title: 'Context', cell: row => row.context },
        { title: 'State', cell: statusOf },
        { title: 'Clients', kind: 'figure', cell: row => number(row.clients) },
        { title: 'Segments', kind: 'figure', cell: row => number(row.segmentCount) },
        { title: 'Events behind', figure: row => row.lag }
      ]}
    />
  )
}

function StreamActions({ stream: { id, context, segmentCount } }: { stream: PersistentStream }) {
  const path = url`v1/persistent-streams/${id}`
  return (
    <>
      <Ask
        label="Change segments"
        title={`Segments of ${id}`}
        submit="Save"
        run={({ segments }) => change('PATCH', `${path}?${queryText({ context, segments })}`)}
      >
        <label>
          Number of segments
          <input name="segments" type="number" min="1" required defaultValue={String(segmentCount)} />
        </label>
      </Ask>
      <Ask
        label="Reset"
        title={`Reset ${id}`}
        submit="Reset stream"
        confirm={id}
        run={({ to }) => change('POST', `${path}/reset?${queryText({ context, to })}`)}
      >
        <p>Moving back redelivers events, marked as a replay. Moving forward skips events.</p>
        <label>
          Reset to tail (the first event), head, a token, or a time such as 2026-01-31T12:00:00Z
          <input name="to" required defaultValue="tail" />
        </label>
      </Ask>
      <Ask
        label="Delete"
        title={`Delete ${id}`}
        submit="Delete stream"
        confirm={id}
        run={() => change('DELETE', `${path}?${queryText({ context })}`)}
      >
        <p>
          Its positions will be lost, and its clients will receive no more events. An application recreates
          the stream when it starts.
        </p>
      </Ask>
    </>
  )
}

function statusOf({ isInError, clients }: PersistentStream) {
  if (isInError) return <Status is="broken">Error</Status>
  return clients === 0 ? <Status is="degraded">No client</Status> : <Status is="works">Running</Status>
}
