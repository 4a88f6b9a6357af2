import type { Processor } from '../../state.js'
import { Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatCount, formatDuration, formatNames, formatNumber, NO_VALUE } from '../format.js'
import { link } from '../route.js'

export function ProcessorTable({ processors }: { processors: readonly Processor[] }) {
  return (
    <Table
      title="Processors"
      rows={processors}
      textOf={row => `${row.name} ${row.context} ${row.applications} ${row.tokenStoreIdentifier}`}
      empty="No event processors have been reported. TypeScript projections are listed under Streams."
      columns={[
        {
          title: 'Processor',
          cell: row => (
            <>
              {processorLink(row)}
              <small>{row.mode}</small>
            </>
          )
        },
        {
          title: 'Application',
          cell: row => (
            <>
              {formatNames(row.applications)}
              <small>in {row.context}</small>
            </>
          )
        },
        { title: 'State', cell: renderProcessorStatus },
        { title: 'Segments', cell: row => (row.isStreaming ? <SegmentBar processor={row} /> : NO_VALUE) },
        { title: 'Events behind', value: row => row.lag, format: formatLag },
        { title: 'Time behind', value: row => row.lagMs, format: formatDuration }
      ]}
    />
  )
}

export function formatLag(lag: number | undefined): string {
  return lag === undefined ? 'Unknown' : formatNumber(lag)
}

export function processorLink({ name, context, tokenStoreIdentifier }: Processor) {
  return <a href={link('processors', { name, context, store: tokenStoreIdentifier })}>{name}</a>
}

export function renderProcessorStatus(processor: Processor) {
  const { isInError, isStreaming, canPause, canPlay, warnings, segments } = processor
  if (isInError) return <Status is="broken">Error</Status>
  if (processor.isStalled) return <Status is="broken">Stalled</Status>
  if (isStreaming && canPlay) return <Status is="degraded">{canPause ? 'Partially paused' : 'Paused'}</Status>
  if (warnings.length > 0) return <Status is="degraded">{formatCount(warnings.length, 'warning')}</Status>
  return <Status is="works">{segments.some(row => row.replaying) ? 'Replaying' : 'Running'}</Status>
}

/** Draws each claimed segment with a width proportional to its share of the events. The unclaimed share is hatched. */
export function SegmentBar({ processor: { segments } }: { processor: Processor }) {
  const distinct = [...new Map(segments.map(segment => [segment.segmentId, segment])).values()]
  return (
    <div class="segments" role="img" aria-label={`${formatCount(distinct.length, 'segment')} claimed`}>
      {distinct.map(({ segmentId, clientId, onePartOf, errorState }) => (
        <span
          key={segmentId}
          class={errorState ? 'broken' : 'works'}
          style={{ width: `${100 / Math.max(1, onePartOf)}%` }}
          title={`Segment ${segmentId} on ${clientId}`}
        >
          {onePartOf <= 8 && segmentId}
        </span>
      ))}
    </div>
  )
}
