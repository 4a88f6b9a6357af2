// The dashboard also compiles this file, so it must not import anything.

export interface SegmentStatus {
  readonly segment: number
  /** The stored position. The segment's events have been handled up to this token. */
  readonly position: number
  /** How many events the segment is behind the head. Events that belong to other segments count too. */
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
