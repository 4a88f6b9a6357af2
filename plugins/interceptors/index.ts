import {
  all,
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  Logger,
  lazy,
  MetricsSource,
  provide,
  SchedulerToken,
  Settings
} from '../../src/kernel/index.js'
import { messageBytesMax } from '../../src/wire/grpc/index.js'
import { Interception, InterceptionToken, Interceptor, InterceptorStats } from '../../src/wire/index.js'

/** Runs the hooks of interceptors for the event store and the message routers. */
export default definePlugin({
  name: 'interceptors',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(
      InterceptorStats,
      { clock: Clock, log: Logger },
      ({ clock, log }) =>
        new InterceptorStats(clock, log.child({ logger: 'io.axoniq.axonserver.interceptor' }))
    ),
    provide(
      InterceptionToken,
      // The plugins that contribute interceptors may depend on the services that are intercepted.
      {
        nodeWide: lazy(all(Interceptor)),
        stats: InterceptorStats,
        settings: Settings,
        clock: Clock,
        scheduler: SchedulerToken
      },
      ({ nodeWide, stats, settings, clock, scheduler }) =>
        new Interception(nodeWide(), {
          messageBytesMax: messageBytesMax(settings),
          timeoutMs: settings.number('myelin.interceptor.timeout'),
          clock,
          scheduler,
          idleMs: () => performance.nodeTiming.idleTime,
          stats
        })
    ),
    contribute(MetricsSource, InterceptorStats),
    contribute(HealthCheck, InterceptorStats)
  ]
})
