import { type Clock, defaultNumber, extensionPoint, type Reservation } from '../../../kernel/index.js'
import type { EventRun } from '../../../storage/index.js'

export interface StreamOptions {
  /** myelin.streams.streams-max */
  readonly streamsMax: number
  /** myelin.streams.segments-max */
  readonly segmentsMax: number
  /** myelin.streams.clients-max */
  readonly clientsMax: number
  /** axoniq.axonserver.streams.segment-close-seconds */
  readonly closeMs: number
  /** myelin.streams.lost-client-wait */
  readonly lostClientMs: number
  /** myelin.streams.stall-timeout */
  readonly stallMs: number
  /** myelin.streams.parked-max */
  readonly parkedMax: number
  /** How long acknowledgements are batched before they are written as one log entry. */
  readonly bufferMs: number
  /** Evaluates payload paths, and filters other than lists of types. Without it, streams that use them are rejected. */
  readonly selector?: EventSelector | undefined
  /** The time that retries follow, if it is not the node's. */
  readonly scheduleClock?: Pick<Clock, 'now'> | undefined
}

export const DEFAULT_STREAM_OPTIONS: StreamOptions = {
  streamsMax: defaultNumber('myelin.streams.streams-max'),
  segmentsMax: defaultNumber('myelin.streams.segments-max'),
  clientsMax: defaultNumber('myelin.streams.clients-max'),
  closeMs: defaultNumber('axoniq.axonserver.streams.segment-close-seconds'),
  lostClientMs: defaultNumber('myelin.streams.lost-client-wait'),
  stallMs: defaultNumber('myelin.streams.stall-timeout'),
  parkedMax: defaultNumber('myelin.streams.parked-max'),
  bufferMs: 0
}

/** Returns how often the leader samples the progress of its streams. */
export function sampleIntervalMs({ stallMs }: StreamOptions): number {
  return Math.ceil(stallMs / 6)
}

/** The location of the sequence key in payloads of one type. */
export interface PayloadPath {
  readonly format: 'JSON' | 'XML'
  readonly payloadType: string
  readonly path: string
}

/** The filter and payload paths that a persistent stream evaluates for each event. */
export interface Selection {
  /** Conditions separated by `|`. An empty filter matches all events. */
  readonly filter: string
  readonly paths: readonly PayloadPath[]
}

/** The result for one event: the CRC-32 of its sequence key, true if it matches but has no key, or false if it is filtered out. */
export type SelectionResult = boolean | number

/** A selection, and the context and caller whose share of the evaluators it uses. A stream always passes the same `selection` object. */
export interface SelectionRequest {
  readonly selection: Selection
  readonly context: string
  /** The caller's identity id. */
  readonly caller: string
  /** The memory of the client's call, if there is one. Whatever is held for the request is charged to its owner. */
  readonly memory?: Reservation | undefined
  /** Aborted when the result is no longer needed. */
  readonly signal?: AbortSignal | undefined
}

/** Events, and the results for a prefix of them. `undecided` means that evaluating the event exceeded the time or memory limit. */
export interface SelectedRun {
  readonly run: EventRun
  /** Has at least one result, unless the run is empty. */
  readonly results: readonly (SelectionResult | 'undecided')[]
}

/** Evaluates filters and payload paths off the main thread, because clients control both the expressions and the payloads. */
export interface EventSelector {
  /** Rejects with AXONIQ-2511 if the selection cannot be parsed, and with AXONIQ-1900 if the caller has no memory left for waiting. */
  check(request: Omit<SelectionRequest, 'signal'>): Promise<void>
  /** Waits for the request's turn, and then evaluates the events that `read` returns. It calls `read` again for each retry. */
  select(request: SelectionRequest, read: () => Promise<EventRun>): Promise<SelectedRun>
}

export const EventSelector = extensionPoint<EventSelector>('eventstore/EventSelector@2')
