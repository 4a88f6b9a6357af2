// The dashboard also compiles this file, so it must not import anything.

export interface SegmentStatus {
  readonly segment: number
  /** The stored position: the token up to which the segment's events have been handled. */
  readonly position: number
  /** Number of events in the context that the segment has not passed yet, including those that belong to other segments. */
  readonly lag: number
  /** The client that holds the segment, or an empty string if it is unassigned. */
  readonly clientId: string
  readonly error: string
}

/** A summary of a persistent stream for operators. Nodes exchange it as JSON. */
export interface PersistentStreamSummary {
  readonly context: string
  readonly id: string
  readonly name: string
  /** The sequencing policy, followed by its parameters. */
  readonly policy: string
  readonly filter: string
  readonly clients: number
  readonly segmentCount: number
  /** The lag of the slowest segment, in events. */
  readonly lag: number
  readonly isInError: boolean
  /** Per-segment details. Empty if the leader has too many segments to send. */
  readonly segments: readonly SegmentStatus[]
}
