import type { ContextStatus, ProcessorJson } from '../../../api/index.js'
import type { AdminClient } from './admin-client.js'
import { autoWidthTable } from './table.js'

type LaggingProcessor = ReturnType<typeof withLag>

/** Adds `lag` to each processor and segment: the number of events after its position, or null if unknown. */
export async function withProcessorLag(
  processors: readonly ProcessorJson[],
  client: AdminClient
): Promise<LaggingProcessor[]> {
  const contexts = [...new Set(processors.map(({ context }) => context))]
  const lastTokens = await Promise.all(
    contexts.map(async context => {
      const status = await client.get<ContextStatus>(`/v1/public/status?${new URLSearchParams({ context })}`)
      return status.eventRate === null ? undefined : status.nrOfEvents
    })
  )
  return processors.map(processor => withLag(processor, lastTokens[contexts.indexOf(processor.context)]))
}

export function processorTable(processors: readonly LaggingProcessor[]): string {
  return autoWidthTable([
    ['Processor', 'Context', 'Application', 'State', 'Segments', 'Lag', 'Warnings'],
    ...processors.map(processor => [
      processor.name,
      processor.context,
      processor.components.join(','),
      stateOf(processor),
      processor.trackers.length,
      processor.lag ?? '-',
      processor.warnings.map(({ message }) => message).join('; ')
    ])
  ])
}

export function segmentTable(processors: readonly LaggingProcessor[]): string {
  return autoWidthTable([
    ['Processor', 'Context', 'Segment', 'Share', 'Client', 'Position', 'Lag', 'State'],
    ...processors.flatMap(({ name, context, trackers }) =>
      trackers.map(segment => [
        name,
        context,
        segment.segmentId,
        `1/${segment.onePartOf}`,
        segment.clientId,
        segment.tokenPosition,
        segment.lag ?? '-',
        segment.errorState || (segment.replaying ? 'replaying' : 'running')
      ])
    )
  ])
}

function withLag(processor: ProcessorJson, lastToken: number | undefined) {
  const trackers = (processor.trackers ?? []).map(segment => ({
    ...segment,
    lag: lastToken === undefined ? null : Math.max(0, lastToken - segment.tokenPosition)
  }))
  const lags = trackers.flatMap(({ lag }) => lag ?? [])
  return { ...processor, trackers, lag: lags.length === 0 ? null : Math.max(...lags) }
}

function stateOf({ mode, canPause, canPlay, trackers }: LaggingProcessor): string {
  if (canPause === undefined) return mode.toLowerCase()
  if (trackers.some(({ errorState }) => errorState !== '')) return 'error'
  if (!canPause) return 'paused'
  return canPlay ? 'partially paused' : 'running'
}
