// Turns what Axon Framework reports into positions. test/compat/processor-progress.slow.test.ts checks these conventions.

import type { ProcessorStatus, SegmentStatus } from '../processor/processor-status.js'
import type { OpenStreams } from './open-streams.js'

export interface ProcessorPosition {
  /** The position of the slowest claimed segment, or undefined if none is claimed. */
  readonly position: number | undefined
  /** Whether the claimed segments cover all events. */
  readonly isComplete: boolean
  /** Whether it is taken to read a DCB stream, and so to receive only the events that it handles. */
  readonly isFiltered: boolean
  /** Whether each instance with segments has a DCB stream that selects exactly the expected event names. */
  readonly readsExpectedEvents: boolean
}

/**
 * Returns how far a processor has come. A report does not say which API the processor reads. In a DCB context, it therefore counts as a DCB
 * reader, which gives the lower position, unless its clients use only the classic API. `namesDigest` stands for the expected event names.
 */
export function processorPosition(
  { mode, instances }: ProcessorStatus,
  isDcb: boolean,
  streams: OpenStreams,
  namesDigest: string
): ProcessorPosition {
  const active = instances.filter(({ segments }) => segments.length > 0)
  // Only Axon Framework 4 has tracking processors.
  const isFiltered =
    isDcb && mode !== 'Tracking' && active.some(({ client }) => !streams.isClassicReader(client))
  const segments = active.flatMap(instance => instance.segments)
  const slowest = segments.reduce(
    (min, segment) => Math.min(min, segmentPosition(segment, isFiltered)),
    Number.POSITIVE_INFINITY
  )
  return {
    position: segments.length > 0 ? slowest : undefined,
    isComplete: coversAllEvents(segments),
    isFiltered,
    readsExpectedEvents:
      isFiltered && active.every(({ client }) => streams.dcbOf(client)?.namesDigests.has(namesDigest))
  }
}

/** A DCB reader reports its position, and a classic reader the last token that it has handled. Both report 0 before their first event. */
export function segmentPosition({ tokenPosition }: SegmentStatus, isFiltered: boolean): number {
  return Math.max(0, isFiltered || tokenPosition === 0 ? tokenPosition : tokenPosition + 1)
}

/** Returns whether a processor may have handled the only event of its context, which its report cannot show. */
export function mayHaveHandledOnlyEvent(
  { position, isFiltered }: Pick<ProcessorPosition, 'position' | 'isFiltered'>,
  head: number
): boolean {
  return head === 1 && position === 0 && !isFiltered
}

/** Adding up the shares would not do: around a split or a merge, the reports can hold both a segment and its halves. */
function coversAllEvents(segments: readonly SegmentStatus[]): boolean {
  const claimed = new Set(segments.map(({ segmentId, onePartOf }) => `${segmentId}/${onePartOf}`))
  const isCovered = (id: number, parts: number): boolean =>
    claimed.has(`${id}/${parts}`) ||
    (parts < 2 ** 30 && isCovered(id, 2 * parts) && isCovered(id + parts, 2 * parts))
  return isCovered(0, 1)
}
