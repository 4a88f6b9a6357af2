import type { PersistentStreamSummary, State } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { Field } from '../components/form.js'
import { DescriptionList, Heading, NotFound, UnresponsiveNodesWarning } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatDuration, formatNumber, NO_VALUE } from '../format.js'
import { encodeQueryString, route } from '../route.js'
import { sendMutation, url } from '../server.js'
import { StreamEvents } from './stream-events.js'
import { applicationLinks, StreamStatus, StreamTable } from './stream-table.js'

/** Shows all persistent streams, or the one named in the URL. */
export function Streams({ state }: { state: State }) {
  const { name, context } = route.value.parameters
  if (name === undefined)
    return (
      <>
        <Heading
          title="Persistent streams"
          note="Projections, subscriptions and processes whose progress is tracked by the server."
        />
        <UnresponsiveNodesWarning state={state} />
        <StreamTable streams={state.streams} />
      </>
    )
  if (state.details === undefined) return <p class="empty">Loading…</p>
  const isNamed = (row: { id: string; context: string }) => row.id === name && row.context === context
  const [stream, stats] = [state.details.streams.find(isNamed), state.streams.find(isNamed)]
  if (stream === undefined || stats === undefined)
    return (
      <NotFound
        what={`Persistent stream ${name}`}
        why="It was deleted, or its context currently has no leader."
        back="streams"
      />
    )
  const maySteer = state.contexts.some(row => row.name === context && row.maySteer)
  const { advancedAtMs } = stream
  return (
    <>
      <Heading title={stream.name} note={`Persistent stream ${stream.id} in ${stream.context}`}>
        {maySteer && <StreamActions stream={stream} />}
      </Heading>
      {stream.clients === 0 && !stream.isPaused && (
        <p class="callout degraded">
          No application has this stream open. Start it, or pause the stream if it is stopped on purpose.
        </p>
      )}
      <DescriptionList
        items={[
          ['State', <StreamStatus key="state" stream={stats} />],
          ['Application', applicationLinks(stats)],
          ['Events behind', formatNumber(stream.lag)],
          ['Time behind', formatDuration(stream.lagMs)],
          ['Last advanced', advancedAtMs ? `${formatDuration(state.nowMs - advancedAtMs)} ago` : NO_VALUE],
          ['Owner', stream.owner ?? NO_VALUE],
          ['Sequencing policy', stream.policy || 'Default'],
          ['Filter', stream.filter || 'All events']
        ]}
      />
      <StreamEvents stream={stream} state={state} />
      <Table
        title="Segments"
        rows={stream.segments}
        textOf={row => `${row.segment} ${row.clientId}`}
        empty="The leader has too many segments to show here. List them with myelin streams."
        columns={[
          { title: 'Segment', cell: row => row.segment },
          { title: 'Client', cell: row => row.clientId || NO_VALUE },
          { title: 'Position', kind: 'numeric', cell: row => formatNumber(row.position) },
          { title: 'Events behind', value: row => row.lag },
          stream.segments.some(row => row.error && !row.suspect) && { title: 'Error', cell: row => row.error }
        ]}
      />
    </>
  )
}

function StreamActions({
  stream: { id, context, segmentCount, isPaused }
}: {
  stream: PersistentStreamSummary
}) {
  const path = url`internal/persistent-streams/${id}`
  const toggle = isPaused ? 'Resume' : 'Pause'
  return (
    <>
      <DialogButton
        label={toggle}
        title={`${toggle} ${id}`}
        submit={`${toggle} stream`}
        run={() => sendMutation('POST', `${path}/${toggle.toLowerCase()}?${encodeQueryString({ context })}`)}
      >
        <p>
          A paused stream delivers no events and raises no findings. A plugin's stream is also paused while
          the plugin is.
        </p>
      </DialogButton>
      <DialogButton
        label="Change segments"
        title={`Segments of ${id}`}
        submit="Save"
        run={({ segments, policy }) =>
          sendMutation('PATCH', `${path}?${encodeQueryString({ context, segments, policy })}`)
        }
      >
        <Field
          label="Number of segments"
          name="segments"
          type="number"
          min="1"
          required
          defaultValue={String(segmentCount)}
        />
        {segmentCount === 1 && (
          <Field label="New sequencing policy, such as TagSequencingPolicy,order" name="policy" />
        )}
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
