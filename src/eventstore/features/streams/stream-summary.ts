// The dashboard also compiles this file, so it may import only the types of `src/api`.
import type { Progress } from '../../../api/index.js'

/** Identifies an event to an operator. The texts may be truncated. */
export interface EventLabel {
  readonly token: number
  readonly type: string
  readonly id: string
}

/** The first event that a segment's client has received and not handled. Without a type and an id, the token is only a lower bound. */
export interface Suspect extends EventLabel {
  /** Whether the handler has received this event alone. Otherwise, the cause may be a later event of its batch. */
  readonly isIsolated: boolean
  /** How many failures of the isolated event clients have reported. Axon Framework reports none. */
  readonly attempts: number
}

/** An event that a segment has skipped, and that can be retried or discarded. */
export interface ParkedEvent extends EventLabel {
  readonly segment: number
  readonly attempts: number
  readonly error: string
  readonly parkedAtMs: number
  /** Whether it is delivered again, as soon as `retryAtMs` and the earlier events of its sequence key allow. */
  readonly isRetrying: boolean
  /** In milliseconds since the epoch. */
  readonly retryAtMs?: number | undefined
  /** The hash of its sequence key. Set if the later events of that key wait behind it. */
  readonly keyHash?: number | undefined
  /** Whether all later events of its segment wait for it, and not only those of its sequence key. */
  readonly stopsSegment?: boolean | undefined
  /** Whether a client is working on it without a lease, or has yet to report the outcome. `attempts` does not include that attempt. */
  readonly isRunning?: boolean | undefined
}

export interface ParkedStatus extends Omit<ParkedEvent, 'keyHash'> {
  /** The token of the first parked event of its sequence key, if that is another one. */
  readonly behind?: number | undefined
}

/** The progress of a stream's slowest segment. */
export interface StreamProgress extends Progress {
  readonly lag: number
  readonly isPaused: boolean
}

export interface SegmentStatus {
  readonly segment: number
  /** The stored position. The segment's events have been handled up to this token. */
  readonly position: number
  /** How many events the segment is behind the head. Events that belong to other segments count too. */
  readonly lag: number
  /** The client that holds the segment, or an empty string if it is unassigned. */
  readonly clientId: string
  readonly error: string
  /** Set while the segment is failing or making no progress. */
  readonly suspect: Suspect | undefined
}

/** A summary of a persistent stream for operators. Nodes exchange it as JSON. */
export interface PersistentStreamSummary extends StreamProgress {
  readonly context: string
  readonly id: string
  readonly name: string
  /** The sequencing policy, followed by its parameters. */
  readonly policy: string
  readonly filter: string
  readonly owner?: string | undefined
  readonly clients: number
  /** The ids of the first few clients. Absent in release 0.5. */
  readonly clientIds?: readonly string[]
  /** How many errors the clients have reported since the stream last had none connected. Absent in release 0.5. */
  readonly errorCount?: number
  readonly segmentCount: number
  readonly isInError: boolean
  /** Per-segment details. Empty if the leader has too many segments to send. */
  readonly segments: readonly SegmentStatus[]
  readonly parkedCount: number
  /** How many of the parked events have failed and will be retried at a set time. Absent in release 0.5. */
  readonly retryCount?: number
  /** How many of the parked events have not failed, but wait behind another or for a slow first attempt. Absent in release 0.5. */
  readonly waitingCount?: number
  /** A few of the parked events, by token. Those that wait behind another are the first to be left out. */
  readonly parked: readonly ParkedStatus[]
}
