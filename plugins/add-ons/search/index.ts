import { EventSelector, type EventStore, EventStoreToken } from '../../../src/eventstore/index.js'
import {
  Admission,
  Clock,
  contribute,
  definePlugin,
  MetricsSource,
  provide,
  Settings,
  type Token
} from '../../../src/kernel/index.js'
import { GrpcService, messageBytesMax } from '../../../src/wire/grpc/index.js'
import { type Interception, InterceptionToken } from '../../../src/wire/index.js'
import { MemoryMonitor } from './memory-monitor.js'
import { PooledEventSelector } from './pooled-event-selector.js'
import PROPERTIES, { type SearchSettings } from './properties.js'
import { decodeSearchRequest, SearchCall } from './search-call.js'
import { type SearchLimits, SearchManager } from './search-manager.js'

const SETTINGS = Settings as Token<SearchSettings>

/** Provides event and snapshot search (EventStore.QueryEvents), and evaluates the filters of persistent streams. */
export default definePlugin({
  name: 'search',
  version: '1.0.0',
  kernel: '*',
  config: PROPERTIES,
  services: [
    provide(MemoryMonitor, SETTINGS, settings => new MemoryMonitor(limitsOf(settings).rssBytesMax)),
    provide(
      SearchManager,
      { settings: SETTINGS, clock: Clock, admission: Admission, monitor: MemoryMonitor },
      ({ settings, clock, admission, monitor }) =>
        new SearchManager(limitsOf(settings), clock, admission, monitor)
    ),
    provide(
      PooledEventSelector,
      { settings: SETTINGS, clock: Clock, monitor: MemoryMonitor },
      ({ settings, clock, monitor }) => {
        const evaluatorsMax = settings.number('axoniq.axonserver.streams.thread-count')
        return new PooledEventSelector({ ...limitsOf(settings), evaluatorsMax }, clock, monitor)
      }
    ),
    contribute(
      GrpcService,
      { eventStore: EventStoreToken, searches: SearchManager, interception: InterceptionToken },
      ({ eventStore, searches, interception }) => searchService(eventStore, searches, interception)
    ),
    contribute(EventSelector, PooledEventSelector),
    contribute(MetricsSource, SearchManager),
    contribute(MetricsSource, PooledEventSelector)
  ],
  inject: PooledEventSelector,
  stop: selector => selector.stop()
})

function searchService(
  eventStore: EventStore,
  searches: SearchManager,
  interception: Interception
): GrpcService {
  return {
    methods: [
      {
        path: '/io.axoniq.axonserver.grpc.event.EventStore/QueryEvents',
        operation: 'SEARCH_EVENTS',
        kind: 'bidiStream',
        isEndless: true,
        // A search completes after its last row unless it is live, and the protocol completes any search at its time limit.
        mayComplete: true,
        route: 'store',
        routeOf: first => (decodeSearchRequest(first).forceReadFromLeader ? 'leader' : 'store'),
        contextOf: first => decodeSearchRequest(first).contextName,
        open: call => new SearchCall(call, eventStore.get(call.context), searches, interception)
      }
    ],
    drain: () => searches.stop()
  }
}

function limitsOf(settings: SearchSettings): SearchLimits {
  return {
    defaultLimit: settings.number('axoniq.axonserver.query.limit'),
    timeoutMs: settings.number('axoniq.axonserver.query.timeout'),
    concurrentMax: settings.number('myelin.search.concurrent-max'),
    concurrentPerCallerMax: settings.number('myelin.search.concurrent-per-caller-max'),
    waitingRowsMax: settings.number('myelin.search.waiting-rows-max'),
    rowsMax: settings.number('myelin.search.rows-max'),
    rowBytesMax: Math.min(settings.number('myelin.search.row-size-max'), messageBytesMax(settings)),
    rssBytesMax: settings.number('myelin.search.memory-max'),
    stepTimeoutMs: settings.number('myelin.search.step-timeout')
  }
}
