import { choice, dataSize, duration, flag, group, int, list, onUnlessFalse, text } from '../property.js'

const CLIENT_SIDE = { accepted: 'Clients state their own permits.' }
const THREADS = { accepted: 'There are no thread pools of that kind.' }

export const MESSAGING_PROPERTIES = group('Messaging', 'axoniq.axonserver', [
  dataSize('.max-message-size', '4MB', 'Largest gRPC message that the server accepts; 0: 4MB.', {
    min: 0,
    max: 2_147_483_647
  }),
  int('.initial-nr-of-permits', 1000, 'Permits that a client starts with.', CLIENT_SIDE),
  int('.nr-of-new-permits', 500, 'Permits that a client adds.', CLIENT_SIDE),
  int('.new-permits-threshold', 500, 'A client adds permits when it has only this many left.', CLIENT_SIDE),
  duration(
    '.instruction.result.timeout',
    10,
    'How long the server waits for the result of an instruction to a client.',
    {
      unit: 's'
    }
  ),
  int('.instruction-cache-capacity', 1000, 'Instructions to clients that may be in progress.', { min: 1 }),
  duration('.instruction-cache-timeout', 10_000, 'Time after which an instruction without a result fails.'),
  duration('.default-command-timeout', 300_000, 'Time after which an unanswered command fails.'),
  duration('.default-query-timeout', 300_000, 'Time after which an unanswered query fails.'),
  duration(
    '.cache-close-rate',
    5000,
    'How often the server looks for commands, queries and instructions that have timed out.',
    {
      min: 1
    }
  ),
  int(
    '.command-cache-capacity',
    0,
    'Commands that may be in progress on this node; 0: 25000 per GiB of memory, at least 25000.',
    {
      min: 0
    }
  ),
  int(
    '.query-cache-capacity',
    0,
    'Queries that may be in progress on this node; 0: 25000 per GiB of memory, at least 25000.',
    {
      min: 0
    }
  ),
  int(
    '.messages.context-buffer-limit',
    -1,
    'Commands that may be in progress in one context, and as many queries; negative: no limit.'
  ),
  int(
    '.command-queue-capacity-per-client',
    10_000,
    'Commands that may wait for a client that has no permits left.',
    {
      min: 1
    }
  ),
  int(
    '.query-queue-capacity-per-client',
    10_000,
    'Queries that may wait for a client that has no permits left.',
    {
      min: 1
    }
  ),
  choice(
    '.query-handler-selector',
    ['metrics', 'round-robin'],
    'metrics',
    'How an instance of an application is chosen for a query: the fastest (metrics), or in turn (round-robin).'
  ),
  int(
    '.metrics-query-handler-selector.min-requests',
    20,
    'Queries that every instance must have had before the fastest is chosen.',
    { min: 0 }
  ),
  duration(
    '.processor-info-timeout',
    30_000,
    'Time after which the status of an event processor is dropped when its client has not sent a newer one.'
  )
])

export const KEEP_ALIVE_PROPERTIES = group('Keep-alive', 'axoniq.axonserver', [
  duration('.keep-alive-time', '2500ms', 'How often the server pings a connection; 0: never.'),
  duration(
    '.keep-alive-timeout',
    '5000ms',
    'Time after which a connection is closed when a ping gets no answer.',
    { min: 1 }
  ),
  duration('.min-keep-alive-time', '1000ms', 'Shortest time between pings that a client may choose.', {
    accepted: 'Clients may ping as often as they like.'
  }),
  onUnlessFalse(
    '.heartbeat.enabled',
    false,
    'Send heartbeats to clients, and disconnect clients whose heartbeats stop.'
  ),
  duration(
    '.client-heartbeat-timeout',
    5000,
    'Time without a heartbeat after which a client that has sent heartbeats is disconnected.',
    {
      min: 1
    }
  ),
  duration(
    '.client-heartbeat-check-initial-delay',
    10_000,
    'Delay after the start before the server first looks for clients whose heartbeats have stopped.'
  ),
  duration(
    '.client-heartbeat-check-rate',
    1000,
    'How often the server looks for clients whose heartbeats have stopped.',
    { min: 1 }
  ),
  duration('.client-heartbeat-frequency', 500, 'How often heartbeats are sent.', { min: 1 }),
  duration(
    '.client-heartbeat-initial-delay',
    5000,
    'Delay after the start before the server first sends heartbeats.'
  )
])

export const PERFORMANCE_PROPERTIES = group('Threads and metrics', 'axoniq.axonserver', [
  int('.executor-thread-count', 4, 'Threads for calls of clients.', THREADS),
  int('.cluster-executor-thread-count', 4, 'Threads for calls of nodes.', THREADS),
  int('.command-threads', 1, 'Threads that send commands to a client.', {
    aliases: ['.command-thread'],
    ...THREADS
  }),
  int('.query-threads', 1, 'Threads that send queries to a client.', {
    aliases: ['.query-thread'],
    ...THREADS
  }),
  int('.data-fetcher-threads', 24, 'Threads that read events.', THREADS),
  int('.data-writer-threads', 8, 'Threads that write events.', THREADS),
  int('.event-store-background-thread-count', 8, 'Threads for background work of the event store.', THREADS),
  int('.event-store-processors-thread-count', 8, 'Threads that process events.', THREADS),
  int('.grpc-buffered-messages', 500, 'Messages that a stream buffers.', {
    accepted: 'The buffer of a stream is limited in bytes, see myelin.grpc.stream-buffer-bytes.'
  }),
  duration('.websocket-update.rate', 1000, 'How often the dashboard is told what changed.', { min: 1 }),
  duration('.websocket-update.initial-delay', 10_000, 'Pause before the dashboard is first told.'),
  duration(
    '.metrics-interval',
    '15m',
    'Length of the time window from which percentiles and maxima are computed.',
    {
      min: 1,
      max: 7 * 24 * 3_600_000
    }
  ),
  int('.metrics-synchronization-rate', 0, 'Rate at which metrics are synchronised.', {
    accepted: 'Metrics are computed when they are read.'
  }),
  flag('.legacy-metrics-enabled', true, 'Publish metrics under their names before 2023.2 too.')
])

const ALWAYS = { accepted: 'gRPC metrics are part of all other metrics.' }
const TRACING = { accepted: 'Traces are not exported to Jaeger.' }
const PAGES = { accepted: 'There are no zPages.' }

export const GRPC_METRICS_PROPERTIES = group('gRPC metrics', 'axoniq.axonserver.metrics.grpc', [
  flag('.enabled', false, 'Collect gRPC metrics.', ALWAYS),
  flag('.prometheus-enabled', false, 'Offer gRPC metrics to Prometheus.', ALWAYS),
  flag('.jaeger-enabled', false, 'Send traces to Jaeger.', TRACING),
  text('.jaeger-endpoint', null, 'Address of Jaeger.', TRACING),
  text('.jaeger-service-name', null, 'Name of this service in Jaeger.', TRACING),
  flag('.z-paged-enabled', false, 'Serve zPages.', { aliases: ['.z-pages-enabled'], ...PAGES }),
  int('.z-pages-port', 8888, 'Port of zPages.', PAGES)
])

const ENDPOINT_ACCESS = ['none', 'read-only', 'unrestricted']

export const MANAGEMENT_PROPERTIES = group('Management', 'management', [
  list(
    '.endpoints.web.exposure.include',
    'metrics,info,health,loggers,prometheus,env',
    'Endpoints that /actuator offers; *: all.'
  ),
  list('.endpoints.web.exposure.exclude', null, 'Endpoints that /actuator does not offer.'),
  flag('.endpoints.web.discovery.enabled', true, 'List the endpoints at /actuator.'),
  flag(
    '.endpoints.enabled-by-default',
    true,
    'Offer the exposed endpoints that have no switch of their own.'
  ),
  flag('.endpoint.<id>.enabled', null, 'Whether this endpoint is offered, if it is exposed.'),
  choice(
    '.endpoints.access.default',
    ENDPOINT_ACCESS,
    null,
    'Access to the endpoints that have no setting of their own.'
  ),
  choice(
    '.endpoints.access.max-permitted',
    ENDPOINT_ACCESS,
    'unrestricted',
    'Upper limit of the access to every endpoint.'
  ),
  choice(
    '.endpoint.<id>.access',
    ENDPOINT_ACCESS,
    null,
    'Access to this endpoint. With read-only, loggers is not offered.'
  ),
  text(
    '.endpoints.web.base-path',
    '/actuator',
    'Path of the actuator endpoints, such as health and metrics.'
  ),
  choice(
    '.endpoint.health.show-details',
    ['always', 'never', 'when-authorized'],
    'always',
    'Whether /actuator/health shows its components.'
  ),
  int(
    '.endpoint.health.status.http-mapping.<status>',
    null,
    'HTTP status of /actuator/health for DOWN, OUT_OF_SERVICE, WARN, UP or UNKNOWN.',
    { defaultText: '503 for DOWN and OUT_OF_SERVICE, 200 for the others', min: 200, max: 599 }
  ),
  flag('.endpoint.health.probes.enabled', null, 'Offer /actuator/health/liveness and /readiness.', {
    defaultText: 'true in Kubernetes'
  }),
  flag('.health.livenessstate.enabled', true, 'Show livenessState among the components of health.'),
  flag('.health.readinessstate.enabled', true, 'Show readinessState among the components of health.'),
  dataSize('.health.diskspace.threshold', '256MB', 'Free disk space below which health is WARN.', { min: 0 }),
  flag('.info.env.enabled', true, 'Show info.* on /actuator/info.'),
  int('.server.port', null, 'Port for /actuator, if it is to differ from that of the HTTP server.', {
    inherits: 'server.port',
    min: 0,
    max: 65535
  }),
  text(
    '.server.address',
    null,
    'Address that the port of the actuator binds to. Needs management.server.port.',
    { inherits: 'server.address' }
  ),
  flag('.security.enabled', false, 'Old switch for access control of the actuator; true stops the start.', {
    accepted: 'Access control has its own properties.'
  }),
  text('info.app.name', null, 'Name of the product on /actuator/info.', {
    inherits: 'spring.application.name'
  }),
  text('info.app.description', 'AxonIQ', 'Description on /actuator/info.'),
  text('info.app.version', null, 'Version on /actuator/info.', { defaultText: 'version of this release' })
])
