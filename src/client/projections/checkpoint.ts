/** The record of which events a read model contains, and the rules for changing it. Nothing here does I/O. */
import type { EventLink, GetProgressResponse } from '../../wire/generated/stream-control.js'

/** Stored as JSON in the application's database. */
export interface Checkpoint {
  /** Random. It tells this database from another one, and from itself before it was emptied. */
  readonly storeId: string
  /** The filter and the sequencing policy, without which the markers mean nothing. Absent until the server has accepted them. */
  selection?: string
  /** A history of the context that includes the events before all markers. */
  history: string
  /**
   * For each segment, the position before which its events have been applied or skipped. After a resize, the list for the previous number
   * of segments is kept until the new one has passed it.
   */
  markers: number[][]
  /** The hashes of the events that were skipped because they were parked, by position. */
  readonly skipped: Record<number, number>
  /** How many transactions have applied events. Absent until one has. */
  commits?: number
  /** The first position of a batch whose writes may have been committed without this checkpoint. Nothing is applied any more. */
  inDoubtFrom?: number
}

export interface LinkedEvent {
  readonly position: number
  readonly isRetry?: boolean
  readonly link: EventLink
}

/** Records a batch of a segment, and returns the events that have to be applied. Returns undefined if earlier events are missing. */
export function addBatch<Event extends LinkedEvent>(
  checkpoint: Checkpoint,
  batch: readonly Event[],
  history: string
): Event[] | undefined {
  const { skipped } = checkpoint
  const due: Event[] = []
  for (const event of batch) {
    const { position, isRetry, link } = event
    const segment = link.hash % link.segments
    // A retry arrives out of order. If the read model has not passed the event yet, the segment will deliver it again, in order.
    const isNew = !isRetry && checkpoint.markers.every(list => list[link.hash % list.length]! <= position)
    if (!isRetry) {
      if (markerOf(checkpoint, segment, link.segments) < link.idleFrom) return undefined
      forgetErased(checkpoint, { ...link, segment, marker: position })
      advance(checkpoint, { segment, segments: link.segments, marker: position + 1, history })
    }
    if (!isNew && !(position in skipped)) continue
    if (link.isSkipped) skipped[position] = link.hash
    else {
      delete skipped[position]
      due.push(event)
    }
  }
  return due
}

/** Returns the positions of the skipped events that precede one of these in its sequence key. */
export function overtakenBy({ skipped }: Checkpoint, events: readonly LinkedEvent[]): number[] {
  const latest = new Map(events.map(({ link, position }) => [link.hash, position]))
  return Object.keys(skipped)
    .map(Number)
    .filter(position => position < (latest.get(skipped[position]!) ?? 0))
}

/** Moves the segments past events that are not theirs, and forgets discarded events. Returns false if acknowledged events are missing. */
export function addProgress(checkpoint: Checkpoint, progress: GetProgressResponse, history: string): boolean {
  const segments = progress.segments.length
  let isComplete = true
  for (const { token, isDiscarded } of progress.skipped) if (isDiscarded) delete checkpoint.skipped[token]
  for (const [segment, { idleFrom, marker }] of progress.segments.entries()) {
    if (idleFrom === undefined) continue
    forgetErased(checkpoint, { segment, segments, idleFrom, marker })
    if (startOf(checkpoint, segment, progress) < idleFrom) isComplete = false
    else advance(checkpoint, { segment, segments, marker, history })
  }
  return isComplete
}

/** Returns where a segment has to continue. A skipped event that the server no longer knows of, as after a reset, is due again. */
export function startOf(checkpoint: Checkpoint, segment: number, progress: GetProgressResponse): number {
  const { segments, skipped } = progress
  const forgotten = Object.entries(checkpoint.skipped)
    .flatMap(([position, hash]) => (hash % segments.length === segment ? Number(position) : []))
    .filter(position => !skipped.some(({ token }) => token === position))
  return Math.min(markerOf(checkpoint, segment, segments.length), ...forgotten)
}

/** Forgets the skipped events in a range where their segment has none. They have been erased, and would otherwise be due forever. */
function forgetErased(
  { skipped }: Checkpoint,
  range: Record<'segment' | 'segments' | 'idleFrom' | 'marker', number>
): void {
  for (const position in skipped)
    if (
      +position >= range.idleFrom &&
      +position < range.marker &&
      skipped[position]! % range.segments === range.segment
    )
      delete skipped[position]
}

function markerOf({ markers }: Checkpoint, segment: number, segments: number): number {
  return Math.max(...markers.map(list => (list.length === segments ? list[segment]! : Math.min(...list))))
}

function advance(
  checkpoint: Checkpoint,
  to: { segment: number; segments: number; marker: number; history: string }
): void {
  const { markers } = checkpoint
  const previous = markerOf(checkpoint, to.segment, to.segments)
  if (to.marker <= previous) return
  if (markers.every(list => Math.max(...list) < to.marker)) checkpoint.history = to.history
  const current = markers.find(list => list.length === to.segments) ?? Array(to.segments).fill(previous)
  current[to.segment] = to.marker
  const ahead = markers.filter(list => list !== current && Math.max(...list) > Math.min(...current))
  checkpoint.markers = [current, ...ahead]
}
