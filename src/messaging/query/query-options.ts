import { defaultNumber } from '../../kernel/index.js'

export interface QueryOptions {
  /** Limit of queries in progress on this node. Further queries get AXONIQ-1900. */
  readonly activeMax: number
  /** Queries in progress in one context. */
  readonly activePerContextMax: number
  /** Bytes of the queries in progress on this node. Subscription queries may take as many. */
  readonly heldBytesMax: number
  /** Messages that wait for one handler stream, see PermitQueue. */
  readonly waitingMax: number
  /** Age at which a query that is not streaming fails; checked at every scan. */
  readonly timeoutMs: number
  readonly scanIntervalMs: number
  /** How long a query may wait for its handler if its request sets no timeout. */
  readonly waitMs: number
  /** Unsent bytes in the transport of one stream at which the stream is ended. */
  readonly unsentBytesMax: number
  /** Query names that one handler stream may register. */
  readonly registrationsMax: number
  /** Subscription queries in progress on this node. */
  readonly subscriptionsMax: number
  readonly selector: 'round-robin' | 'metrics'
  /** Queries that every instance must have answered before `metrics` takes their speed into account. */
  readonly selectorRequestsMin: number
}

export const DEFAULT_QUERY_OPTIONS: QueryOptions = {
  activeMax: 25_000,
  activePerContextMax: Number.POSITIVE_INFINITY,
  heldBytesMax: defaultNumber('myelin.messaging.held-bytes-max'),
  waitingMax: defaultNumber('axoniq.axonserver.query-queue-capacity-per-client'),
  timeoutMs: defaultNumber('axoniq.axonserver.default-query-timeout'),
  scanIntervalMs: defaultNumber('axoniq.axonserver.cache-close-rate'),
  waitMs: 5_000,
  unsentBytesMax: 32 * 1024 * 1024,
  registrationsMax: 10_000,
  subscriptionsMax: 25_000,
  selector: 'round-robin',
  selectorRequestsMin: defaultNumber('axoniq.axonserver.metrics-query-handler-selector.min-requests')
}
