import type { Processor, State, StreamStats } from '../../state.js'
import { DemoHint, Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatDuration, formatNumber, NO_VALUE } from '../format.js'
import { link } from '../route.js'
import { ProcessorTable } from './processor-table.js'

/** Lists the persistent streams and the event processors of an application or a context. It leaves out an empty table. */
export function Consumers({
  state,
  isOwn
}: {
  state: State
  isOwn: (row: StreamStats | Processor) => boolean
}) {
  const [streams, processors] = [state.streams.filter(isOwn), state.processors.filter(isOwn)]
  return (
    <>
      {streams.length > 0 && (
        <StreamTable streams={streams} note="Projections, subscriptions and processes" />
      )}
      {processors.length > 0 && <ProcessorTable processors={processors} />}
    </>
  )
}

export function StreamTable({ streams, note = '' }: { streams: readonly StreamStats[]; note?: string }) {
  return (
    <Table
      title="Streams"
      status={note}
      rows={streams}
      textOf={row => `${row.id} ${row.name} ${row.context} ${row.applications}`}
      empty={<DemoHint>No application has created a persistent stream.</DemoHint>}
      columns={[
        { title: 'Stream', cell: streamLink },
        {
          title: 'Application',
          cell: row => (
            <>
              {applicationLinks(row)}
              <small>in {row.context}</small>
            </>
          )
        },
        { title: 'State', cell: row => <StreamStatus stream={row} /> },
        { title: 'Clients', kind: 'numeric', cell: row => formatNumber(row.clients) },
        { title: 'Segments', kind: 'numeric', cell: row => formatNumber(row.segmentCount) },
        { title: 'Events behind', value: row => row.lag },
        { title: 'Time behind', kind: 'numeric', cell: row => formatDuration(row.lagMs) },
        { title: 'Failed events', value: row => row.failedEvents },
        streams.some(row => row.waitingCount) && {
          title: 'Waiting events',
          value: row => row.waitingCount
        }
      ]}
    />
  )
}

export function streamLink({ id, name, context }: Pick<StreamStats, 'id' | 'name' | 'context'>) {
  return <a href={link('streams', { name: id, context })}>{name}</a>
}

export function applicationLinks({ applications }: StreamStats) {
  if (applications.length === 0) return NO_VALUE
  return applications.map((name, i) => (
    <span key={name}>
      {i > 0 && ', '}
      <a href={link('applications', { name })}>{name || '(no name)'}</a>
    </span>
  ))
}

export function StreamStatus({ stream }: { stream: StreamStats }) {
  const { isInError, isPaused, isStalled, clients, parkedCount, retryCount, waitingCount = 0 } = stream
  if (isPaused) return <span class="muted">Paused</span>
  if (isInError) return <Status is="broken">Error</Status>
  if (clients === 0) return <Status is="degraded">No client</Status>
  // A segment that waits for a retry is stalled too.
  if (retryCount) return <Status is="degraded">Retrying</Status>
  if (isStalled) return <Status is="broken">Stalled</Status>
  return parkedCount > waitingCount ? (
    <Status is="broken">Parked events</Status>
  ) : (
    <Status is="works">Running</Status>
  )
}
