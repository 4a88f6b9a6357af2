import type { StreamStatus } from '../../../wire/generated/persistent-streams.js'
import type { ParkedEvent, Suspect } from '../../../wire/generated/stream-control.js'
import { autoWidthTable, timeColumns } from './table.js'

/** Returns the number of events that the slowest segment has not passed. Axon Server reports no `progress`. */
export function lagOf(
  { segments, progress }: Pick<StreamStatus, 'segments'> & Partial<StreamStatus>,
  head: number | undefined
): number | undefined {
  if (progress !== undefined || head === undefined) return progress?.lag
  return Math.max(0, ...segments.map(({ position }) => head - 1 - position))
}

/** Formats one row per stream, followed by a line for each segment that is stuck. */
export function streamTable(found: readonly StreamStatus[], head: number | undefined): string {
  const hasOwners = found.some(({ owner }) => owner !== undefined)
  const rows = found.map(stream => {
    const { streamId, segments, filter, parked, progress = {} } = stream
    return [
      streamId,
      segments.length,
      new Set(segments.map(({ clientId }) => clientId).filter(Boolean)).size,
      lagOf(stream, head) ?? '?',
      ...timeColumns(progress),
      stateOf(stream),
      parked.length,
      ...(hasOwners ? [stream.owner ?? '-'] : []),
      filter
    ]
  })
  const headings = ['ID', 'Segments', 'Clients', 'Lag', 'Behind', 'Advanced', 'State', 'Parked']
  return (
    autoWidthTable([[...headings, ...(hasOwners ? ['Owner'] : []), 'Filter'], ...rows]) + stuckTable(found)
  )
}

/** Formats the segments of a stream, the events at which they are stuck, and the parked events. */
export function streamDetails(stream: StreamStatus, head: number | undefined): string {
  const segments = autoWidthTable([
    ['Segment', 'Position', 'Lag', 'Client', 'Error'],
    ...stream.segments.map(each => [
      each.segment,
      each.position,
      lagOf({ segments: [each] }, head) ?? '?',
      each.clientId || '-',
      each.error
    ])
  ])
  const parked = stream.parked.map(event => [
    event.token,
    event.type,
    event.id,
    new Date(event.parkedAtMs).toISOString(),
    event.attempts || (event.behind === undefined && !event.isRunning ? '?' : 0),
    nextAttemptOf(event),
    event.error
  ])
  return (
    segments +
    stuckTable([stream]) +
    section(['Parked', 'Type', 'Event ID', 'Since', 'Attempts', 'Retry', 'Error'], parked)
  )
}

/** Returns whether a parked event has failed, and is retried by its client's policy. */
export function isFailing({ retryAtMs, isRunning, attempts }: ParkedEvent): boolean {
  return isRunning ? attempts > 0 : retryAtMs !== undefined
}

function nextAttemptOf({ isRetrying, isRunning, behind, retryAtMs }: ParkedEvent): string {
  if (!isRetrying) return 'by hand'
  if (isRunning) return 'running'
  if (behind !== undefined) return `after ${behind}`
  return retryAtMs === undefined ? 'now' : new Date(retryAtMs).toISOString()
}

function stuckTable(found: readonly StreamStatus[]): string {
  const cells = ({ token, type, id, isIsolated, attempts }: Suspect) =>
    isIsolated ? [token, type, id, attempts || '?'] : [`${token} or later`, '?', '?', '?']
  const rows = found.flatMap(({ streamId, segments }) =>
    segments.flatMap(({ segment, suspect, error }) =>
      suspect ? [[streamId, segment, ...cells(suspect), error]] : []
    )
  )
  return section(['Stream', 'Segment', 'Stuck at', 'Type', 'Event ID', 'Attempts', 'Error'], rows)
}

function section(headings: readonly string[], rows: readonly unknown[][]): string {
  return rows.length === 0 ? '' : `\n${autoWidthTable([headings, ...rows])}`
}

function stateOf({ segments, progress, parked }: StreamStatus): string {
  if (progress?.isPaused) return 'paused'
  if (segments.some(({ error }) => error !== '')) return 'failing'
  if (parked.some(event => isFailing(event) || event.stopsSegment)) return 'failing'
  if (segments.every(({ clientId }) => clientId === '')) return 'no client'
  return progress?.isStalled ? 'stalled' : 'running'
}
