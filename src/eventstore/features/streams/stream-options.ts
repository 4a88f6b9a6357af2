import { defaultNumber, token } from '../../../kernel/index.js'
import type { Selection, SelectionResult } from '../../../search/index.js'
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
  /** How long acknowledgements are batched before they are written as one log entry. */
  readonly bufferMs: number
  /** Evaluates filters and payload paths. Without it, streams that use them are rejected. */
  readonly selector?: EventSelector | undefined
}

export const DEFAULT_STREAM_OPTIONS: StreamOptions = {
  streamsMax: defaultNumber('myelin.streams.streams-max'),
  segmentsMax: defaultNumber('myelin.streams.segments-max'),
  clientsMax: defaultNumber('myelin.streams.clients-max'),
  closeMs: defaultNumber('axoniq.axonserver.streams.segment-close-seconds'),
  lostClientMs: defaultNumber('myelin.streams.lost-client-wait'),
  bufferMs: 0
}

/** Evaluates filters and payload paths off the main thread, because clients control both the expressions and the payloads. */
export interface EventSelector {
  /**
   * Returns the results for a prefix of the run. The prefix has at least one event, unless the run is empty. `undecided` means that
   * evaluating the event exceeded the time or memory limit. Rejects with AXONIQ-2511 if the selection cannot be parsed. A stream always
   * passes the same `selection` object.
   */
  select(selection: Selection, run: EventRun): Promise<readonly (SelectionResult | 'undecided')[]>
}

export const EventSelector = token<EventSelector>('eventstore/EventSelector@1')
