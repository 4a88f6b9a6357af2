// Turns what Axon Framework reports into positions. test/compat/processor-progress.slow.test.ts checks these conventions.

import { isSharedStore } from '../processor/processor-identity.js'
import type { ProcessorStatus } from '../processor/processor-status.js'
import { isHealthy, nestedAmong, provenTokenPosition, type SegmentStatus } from '../processor/segments.js'
import type { OpenStreams } from './open-streams.js'

export interface ProcessorPosition {
  /** The position of the slowest segment whose position is known, or undefined if there is none. */
  readonly position: number | undefined
  /** Whether those segments cover all events. */
  readonly isComplete: boolean
  /** Whether it is taken to read a DCB stream, and so to receive only the events that it handles. */
  readonly isFiltered: boolean
  /** Whether each instance with segments has a DCB stream that selects exactly the expected event names. */
  readonly readsExpectedEvents: boolean
}

/**
 * Returns how far a processor has come. A report does not say which API the processor reads. In a DCB context, it therefore counts as a DCB
 * reader, which gives the lower position, unless its clients use only the classic API. `namesDigest` stands for the expected event names,
 * and `earlier` has reports that fill in for segments which are unclaimed or in error.
 */
export function processorPosition(
  status: ProcessorStatus,
  isDcb: boolean,
  streams: OpenStreams,
  namesDigest: string,
  earlier: readonly SegmentStatus[]
): ProcessorPosition {
  const { mode, instances } = status
  const active = instances.filter(({ segments }) => segments.length > 0)
  const readers = active.length > 0 || earlier.length === 0 ? active : instances
  // Only Axon Framework 4 has tracking processors.
  const isFiltered =
    isDcb && mode !== 'Tracking' && readers.some(({ client }) => !streams.isClassicReader(client))
  const segments = active.flatMap(instance => instance.segments)
  const healthy = segments.filter(isHealthy)
  // Of two claims in one token store, the one that is behind has expired, unless it replays after a reset.
  const proven = isSharedStore(status) ? provenTokenPosition([...healthy, ...earlier]) : undefined
  const binding =
    proven === undefined
      ? segments
      : [...healthy.filter(({ replaying }) => replaying), ...nestedAmong(healthy)]
  const slowest = binding.reduce(
    (min, one) => Math.min(min, one.tokenPosition),
    proven ?? Number.POSITIVE_INFINITY
  )
  return {
    position: Number.isFinite(slowest) ? positionOfToken(slowest, isFiltered) : undefined,
    isComplete: (proven ?? provenTokenPosition(segments)) !== undefined,
    isFiltered,
    readsExpectedEvents:
      isFiltered && readers.every(({ client }) => streams.dcbOf(client)?.namesDigests.has(namesDigest))
  }
}

/** A DCB reader reports its position, and a classic reader the last token that it has handled. Both report 0 before their first event. */
export function positionOfToken(tokenPosition: number, isFiltered: boolean): number {
  return Math.max(0, isFiltered || tokenPosition === 0 ? tokenPosition : tokenPosition + 1)
}

/** Returns whether a processor may have handled the only event of its context, which its report cannot show. */
export function mayHaveHandledOnlyEvent(
  { position, isFiltered }: Pick<ProcessorPosition, 'position' | 'isFiltered'>,
  head: number
): boolean {
  return head === 1 && position === 0 && !isFiltered
}
