import { choice, dataSize, duration, flag, group, int, lenientFlag, list, text } from '../property.js'

const CLIENT_SIDE = { noEffect: 'Clients configure their own permits.' }
const THREADS = { noEffect: 'Myelin does not use this thread pool.' }

export const MESSAGING_PROPERTIES = group('Messaging', 'axoniq.axonserver', [
  dataSize(
    '.max-message-size',
    '4MB',
    'Maximum size of a gRPC message that the server accepts. `0` means 4MB.',
    {
      min: 0,
      max: 2_147_483_647
    }
  ),
  int('.initial-nr-of-permits', 1000, 'Initial number of permits of a client.', CLIENT_SIDE),
  int('.nr-of-new-permits', 500, 'Number of permits that a client grants in each refill.', CLIENT_SIDE),
  int(
    '.new-permits-threshold',
    500,
    'Number of remaining permits at which a client grants more.',
    CLIENT_SIDE
  ),
  duration(
    '.instruction.result.timeout',
    10,
    'How long the server waits for a client to report the result of an instruction.',
    {
      unit: 's'
    }
  ),
  int(
    '.instruction-cache-capacity',
    1000,
    'Maximum number of pending instructions to the clients of one context.',
    { min: 1 }
  ),
  duration('.instruction-cache-timeout', 10_000, 'Time after which a pending instruction fails.'),
  duration('.default-command-timeout', 300_000, 'Time after which a command fails if it has no response.'),
  duration('.default-query-timeout', 300_000, 'Time after which a query fails if it has no response.'),
  duration(
    '.cache-close-rate',
    5000,
    'Interval between checks for commands, queries and instructions that have timed out.',
    {
      min: 1
    }
  ),
  int(
    '.command-cache-capacity',
    0,
    'Maximum number of commands in progress on this node. `0` means 25,000 per GiB of memory, and at least 25,000.',
    {
      min: 0
    }
  ),
  int(
    '.query-cache-capacity',
    0,
    'Maximum number of queries in progress on this node. `0` means 25,000 per GiB of memory, and at least 25,000.',
    {
      min: 0
    }
  ),
  int(
    '.messages.context-buffer-limit',
    -1,
    'Maximum number of commands in progress in one context. The same limit applies separately to queries. A negative value means no limit.'
  ),
  int(
    '.command-queue-capacity-per-client',
    10_000,
    'Maximum number of commands queued for a client that has run out of permits.',
    {
      min: 1
    }
  ),
  int(
    '.query-queue-capacity-per-client',
    10_000,
    'Maximum number of queries queued for a client that has run out of permits.',
    {
      min: 1
    }
  ),
  choice(
    '.query-handler-selector',
    ['metrics', 'round-robin'],
    'metrics',
    'How to choose among the instances of an application that can handle a query: by load, errors and latency (`metrics`), or each in rotation (`round-robin`).'
  ),
  int(
    '.metrics-query-handler-selector.min-requests',
    20,
    'Number of queries that the instances must each have responded to, on average, before the `metrics` selector starts to prefer the fastest.',
    { min: 0 }
  ),
  duration(
    '.processor-info-timeout',
    30_000,
    'Time after which the status of an event processor expires if its client has not sent an update.'
  )
])

export const KEEP_ALIVE_PROPERTIES = group('Keep-alive', 'axoniq.axonserver', [
  duration(
    '.keep-alive-time',
    '2500ms',
    'Interval between keep-alive pings on a connection. `0` disables them.'
  ),
  duration(
    '.keep-alive-timeout',
    '5000ms',
    'A connection is closed if a ping is not acknowledged within this time.',
    { min: 1 }
  ),
  duration('.min-keep-alive-time', '1000ms', 'Minimum interval that clients must leave between pings.', {
    noEffect: 'Myelin does not limit how often clients ping.'
  }),
  lenientFlag(
    '.heartbeat.enabled',
    false,
    'Send heartbeats to clients, and disconnect clients whose heartbeats stop.'
  ),
  duration(
    '.client-heartbeat-timeout',
    5000,
    'How long the server waits for the next heartbeat before it disconnects a client. Applies only to clients that send heartbeats.',
    {
      min: 1
    }
  ),
  duration(
    '.client-heartbeat-check-initial-delay',
    10_000,
    'Delay after startup before the first check for missed client heartbeats.'
  ),
  duration('.client-heartbeat-check-rate', 1000, 'Interval between checks for missed client heartbeats.', {
    min: 1
  }),
  duration('.client-heartbeat-frequency', 500, 'Interval between heartbeats sent to clients.', { min: 1 }),
  duration(
    '.client-heartbeat-initial-delay',
    5000,
    'Delay after startup before the server starts sending heartbeats.'
  )
])

const DASHBOARD = { noEffect: 'The dashboard is updated once per second.' }

export const THREAD_AND_METRICS_PROPERTIES = group('Metrics', 'axoniq.axonserver', [
  int('.executor-thread-count', 4, 'Number of threads that handle calls from clients.', THREADS),
  int('.cluster-executor-thread-count', 4, 'Number of threads that handle calls from other nodes.', THREADS),
  int('.command-threads', 1, 'Number of threads that send commands to a client.', {
    aliases: ['.command-thread'],
    ...THREADS
  }),
  int('.query-threads', 1, 'Number of threads that send queries to a client.', {
    aliases: ['.query-thread'],
    ...THREADS
  }),
  int('.data-fetcher-threads', 24, 'Number of threads that read events.', THREADS),
  int('.data-writer-threads', 8, 'Number of threads that write events.', THREADS),
  int(
    '.event-store-background-thread-count',
    8,
    'Number of threads for background work in the event store.',
    THREADS
  ),
  int('.event-store-processors-thread-count', 8, 'Number of threads that process events.', THREADS),
  int('.grpc-buffered-messages', 500, 'Number of messages that a gRPC stream buffers.', {
    noEffect: 'Stream buffers are limited by size in bytes; see myelin.grpc.stream-buffer-bytes.'
  }),
  duration('.websocket-update.rate', 1000, 'Interval between updates to the dashboard.', {
    min: 1,
    ...DASHBOARD
  }),
  duration(
    '.websocket-update.initial-delay',
    10_000,
    'Delay after startup before the first update to the dashboard.',
    DASHBOARD
  ),
  duration(
    '.metrics-interval',
    '15m',
    'Length of the sliding window over which percentiles and maximums are computed.',
    {
      min: 1,
      max: 7 * 24 * 3_600_000
    }
  ),
  int('.metrics-synchronization-rate', 0, 'Rate at which metrics are synchronized.', {
    noEffect: 'Metrics are computed when they are read.'
  }),
  flag(
    '.legacy-metrics-enabled',
    true,
    'Also publish metrics under the names that Axon Server used before 2023.2.'
  )
])

const ALWAYS = { noEffect: 'gRPC metrics are always published with the other metrics.' }
const TRACING = { noEffect: 'Myelin does not export traces to Jaeger.' }
const PAGES = { noEffect: 'Myelin has no zPages.' }

export const GRPC_METRICS_PROPERTIES = group('gRPC metrics', 'axoniq.axonserver.metrics.grpc', [
  flag('.enabled', false, 'Collect gRPC metrics.', ALWAYS),
  flag('.prometheus-enabled', false, 'Expose gRPC metrics to Prometheus.', ALWAYS),
  flag('.jaeger-enabled', false, 'Send traces to Jaeger.', TRACING),
  text('.jaeger-endpoint', null, 'URL of the Jaeger endpoint.', TRACING),
  text('.jaeger-service-name', null, 'Name of this service in Jaeger.', TRACING),
  flag('.z-paged-enabled', false, 'Serve zPages.', { aliases: ['.z-pages-enabled'], ...PAGES }),
  int('.z-pages-port', 8888, 'Port for zPages.', PAGES)
])

const ENDPOINT_ACCESS = ['none', 'read-only', 'unrestricted']

export const MANAGEMENT_PROPERTIES = group('Actuator', 'management', [
  list(
    '.endpoints.web.exposure.include',
    'metrics,info,health,loggers,prometheus,env',
    'Actuator endpoints to expose under `/actuator`, or `*` for all.'
  ),
  list('.endpoints.web.exposure.exclude', null, 'Actuator endpoints not to expose.'),
  flag('.endpoints.web.discovery.enabled', true, 'List the available endpoints at `/actuator`.'),
  flag(
    '.endpoints.enabled-by-default',
    true,
    'Enable exposed endpoints that have no `enabled` setting of their own.'
  ),
  flag('.endpoint.<id>.enabled', null, 'Enable this endpoint. It must also be exposed.'),
  choice(
    '.endpoints.access.default',
    ENDPOINT_ACCESS,
    null,
    'Access level of endpoints that have no `access` setting of their own.'
  ),
  choice(
    '.endpoints.access.max-permitted',
    ENDPOINT_ACCESS,
    'unrestricted',
    'Maximum access level of any endpoint.'
  ),
  choice(
    '.endpoint.<id>.access',
    ENDPOINT_ACCESS,
    null,
    'Access level of this endpoint. `read-only` disables the `loggers` endpoint entirely.'
  ),
  text(
    '.endpoints.web.base-path',
    '/actuator',
    'Base path of the actuator endpoints, such as health and metrics.'
  ),
  choice(
    '.endpoint.health.show-details',
    ['always', 'never', 'when-authorized'],
    'always',
    'Controls when `/actuator/health` shows the details of each component.'
  ),
  int(
    '.endpoint.health.status.http-mapping.<status>',
    null,
    'HTTP status that `/actuator/health` returns for `DOWN`, `OUT_OF_SERVICE`, `WARN`, `UP` or `UNKNOWN`.',
    { defaultText: '503 for `DOWN` and `OUT_OF_SERVICE`, otherwise 200', min: 200, max: 599 }
  ),
  flag(
    '.endpoint.health.probes.enabled',
    null,
    'Serve `/actuator/health/liveness` and `/actuator/health/readiness`.',
    { defaultText: '`true`' }
  ),
  flag('.health.livenessstate.enabled', true, 'Include `livenessState` in the health components.'),
  flag('.health.readinessstate.enabled', true, 'Include `readinessState` in the health components.'),
  dataSize(
    '.health.diskspace.threshold',
    '256MB',
    'Free disk space below which the health status is `WARN`.',
    { min: 0 }
  ),
  flag('.info.env.enabled', true, 'Include the `info.*` properties in `/actuator/info`.'),
  int(
    '.server.port',
    null,
    'Port for the actuator. Set it to serve the actuator separately from the rest of HTTP.',
    {
      inherits: 'server.port',
      min: 0,
      max: 65535
    }
  ),
  text(
    '.server.address',
    null,
    'Address that the actuator port binds to. Requires `management.server.port`.',
    { inherits: 'server.address' }
  ),
  flag(
    '.security.enabled',
    false,
    'Legacy flag that requires a login for the actuator. The server refuses to start if it is `true`.',
    {
      noEffect: 'Access control is configured under axoniq.axonserver.accesscontrol.'
    }
  ),
  text('info.app.name', null, 'Product name shown in `/actuator/info`.', {
    inherits: 'spring.application.name'
  }),
  text('info.app.description', 'AxonIQ', 'Description shown in `/actuator/info`.'),
  text('info.app.version', null, 'Version shown in `/actuator/info`.', {
    defaultText: 'the version of Myelin'
  })
])
