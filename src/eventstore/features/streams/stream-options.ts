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
  /** How long acknowledgements are collected for one log entry. */
  readonly bufferMs: number
  /** Undefined: filters and paths into payloads are refused. */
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

/** Evaluates filters and paths into payloads apart from the node, because clients choose both the expressions and the payloads. */
export interface EventSelector {
  /**
   * The verdicts on the first events of the run, at least on one if it has any. `undecided`: the event took too much time or memory.
   * Rejects with AXONIQ-2511 if the selection cannot be read. A stream passes the same `selection` object each time.
   */
  select(selection: Selection, run: EventRun): Promise<readonly (SelectionResult | 'undecided')[]>
}

export const EventSelector = token<EventSelector>('eventstore/EventSelector@1')
