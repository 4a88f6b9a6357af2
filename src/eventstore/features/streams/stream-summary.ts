// The dashboard's page compiles this file too, so it imports nothing.

export interface SegmentStatus {
  readonly segment: number
  /** Stored token up to which its events are handled. */
  readonly position: number
  /** Events of the context that it has not passed yet, those of other segments included. */
  readonly lag: number
  /** Empty: no client has it. */
  readonly clientId: string
  readonly error: string
}

/** A persistent stream as operators see it. Nodes exchange it as JSON. */
export interface PersistentStream {
  readonly context: string
  readonly id: string
  readonly name: string
  /** With its parameters. */
  readonly policy: string
  readonly filter: string
  readonly clients: number
  readonly segmentCount: number
  /** Events that its slowest segment has not passed. */
  readonly lag: number
  readonly isInError: boolean
  /** Empty when the leader has too many to send. */
  readonly segments: readonly SegmentStatus[]
}
