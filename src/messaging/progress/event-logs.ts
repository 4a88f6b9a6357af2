// What messaging needs to know about stored events. A *position* is the token of the next event: a consumer at position 7 has handled
// the tokens 0 to 6. Nodes exchange these types as JSON.

import type { CallRoute } from '../../wire/grpc/index.js'
import type { ClientKey } from '../clients/client-registry.js'

/** An open event stream. Its request does not say which event processor reads it. */
export interface OpenStream {
  readonly context: string
  /** The `readerKey` of the client that called EventStore.ListEvents. Absent for DcbEventStore.Stream, which names no client. */
  readonly reader?: string | undefined
  /** The connection of a DCB stream; see `ServerCall.peer`. */
  readonly peer?: string | undefined
  /** Set for a DCB stream that selects events by name; see `EventLogs.namesDigest`. */
  readonly namesDigest?: string | undefined
  /** The position after the last event that was sent. */
  readonly position: number
}

export interface LogRequest {
  readonly context: string
  /** Whether the head must include every acknowledged event. Otherwise any replica responds, and also reads timestamps. */
  readonly isLinearizable: boolean
  /** Each asks for the first event at or after `position` that has one of the names in `events`, or any name if there are none. */
  readonly lookups: readonly { readonly position: number; readonly events: readonly string[] }[]
  /** A pattern that selects persistent streams. */
  readonly streams?: string | undefined
}

export interface LogResponse {
  readonly head: number
  /** For each lookup, the position of its event, or `head` if there is none. */
  readonly found: readonly { readonly position: number; readonly timestampMs?: number | undefined }[]
  readonly streams: readonly {
    readonly id: string
    /** -1 if only a database knows it. */
    readonly position: number
    /** Whether its clients keep their positions in a database (ADR 65). */
    readonly hasDatabase?: boolean
    readonly clientIds: readonly string[]
    /** The `readerKey` of each client. Release 0.5 does not send it. */
    readonly readers?: readonly string[]
    /** Set to the owner if that is a mere reader, whose progress no other application can trust. */
    readonly trustedOnlyBy?: string | undefined
  }[]
}

/** The event stores of the cluster, as this node sees them. */
export interface EventLogs {
  nodeFor(context: string, route: CallRoute): string | undefined
  isDcb(context: string): boolean
  /**
   * Lists the streams that this node's replicas serve, in one context or in all. Each that has skipped its last event because of a
   * blacklist also sends that event now, because its processor could not report having passed it otherwise.
   */
  pollStreams(context?: string): OpenStream[]
  /** Hashes a set of event names, ignoring order and duplicates. */
  namesDigest(events: readonly string[]): string
  /** Reads this node's replica. */
  read(request: LogRequest): Promise<LogResponse>
}

/** Identifies a client across its streams. Anyone can claim any client id, so the key includes the caller. */
export function readerKey({ caller = '', clientId }: Omit<ClientKey, 'context'>): string {
  return `${caller}\n${clientId}`
}
