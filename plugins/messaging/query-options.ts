import type { Settings } from '../../src/kernel/index.js'
import { DEFAULT_QUERY_OPTIONS, type QueryOptions } from '../../src/messaging/index.js'
import { contextLimit, inProgressMax } from './options.js'

const PREFIX = 'axoniq.axonserver'

/** Reads the options of queries from the properties. */
export function queryOptions(settings: Settings): QueryOptions {
  return {
    ...DEFAULT_QUERY_OPTIONS,
    activeMax: inProgressMax(settings.number(`${PREFIX}.query-cache-capacity`)),
    activePerContextMax: contextLimit(settings),
    heldBytesMax: settings.number('myelin.messaging.held-bytes-max'),
    waitingMax: settings.number(`${PREFIX}.query-queue-capacity-per-client`),
    timeoutMs: settings.number(`${PREFIX}.default-query-timeout`),
    scanIntervalMs: settings.number(`${PREFIX}.cache-close-rate`),
    selector: settings.string(`${PREFIX}.query-handler-selector`) === 'metrics' ? 'metrics' : 'round-robin',
    selectorRequestsMin: settings.number(`${PREFIX}.metrics-query-handler-selector.min-requests`)
  }
}
