import {
  type EventSelector,
  EventStoreToken,
  type StreamOptions,
  StreamStatistics
} from '../../../src/eventstore/index.js'
import { contribute, HealthCheck, provide, type Settings } from '../../../src/kernel/index.js'
import { contributeContextMetrics, contributeService } from '../methods.js'
import { streamHealth } from './stream-health.js'
import { streamService } from './stream-service.js'
import { streamMetrics, streamStatistics } from './stream-statistics.js'

const PREFIX = 'axoniq.axonserver'
/** Minimum batching delay for acknowledgements. Without it, a busy stream would fsync the journal for almost every acknowledgement. */
const PROGRESS_DELAY_MS = 10

/** The gRPC service, health check, metrics and dashboard statistics of persistent streams. */
export const STREAM_BINDINGS = [
  contributeService(streamService),
  contribute(HealthCheck, EventStoreToken, streamHealth),
  contributeContextMetrics(streamMetrics),
  provide(StreamStatistics, EventStoreToken, eventStore => () => streamStatistics(eventStore.stores()))
]

export function readStreamOptions(settings: Settings, selector: EventSelector | undefined): StreamOptions {
  const isBuffered = settings.boolean(`${PREFIX}.streams.buffer-progress`)
  return {
    streamsMax: settings.number('myelin.streams.streams-max'),
    segmentsMax: settings.number('myelin.streams.segments-max'),
    clientsMax: settings.number('myelin.streams.clients-max'),
    closeMs: settings.number(`${PREFIX}.streams.segment-close-seconds`),
    lostClientMs: settings.number('myelin.streams.lost-client-wait'),
    stallMs: settings.number('myelin.streams.stall-timeout'),
    parkedMax: settings.number('myelin.streams.parked-max'),
    bufferMs: isBuffered ? settings.number(`${PREFIX}.streams.buffer-time-millis`) : PROGRESS_DELAY_MS,
    selector
  }
}
