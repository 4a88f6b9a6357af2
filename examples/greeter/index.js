import { definePlugin, GrpcService, HealthCheck, MetricsSource, token } from 'myelin/plugin'
import { Greeter } from './greeter.js'

/** The token of this plugin's own service. Other plugins can list it in `requires`. */
const GreeterToken = token('example/Greeter@1')

/** Contributes to three extension points, which the gRPC and HTTP plugins collect. */
export default definePlugin({
  name: '@example/greeter',
  version: '1.0.0',
  kernel: '^0.4.0',
  config: [
    { name: 'greeter.phrase', type: 'string', default: 'Hello', doc: 'The first word of the greeting.' }
  ],
  provides: [GreeterToken],
  extends: [GrpcService, HealthCheck, MetricsSource],
  register: ({ services, settings }) => {
    services.bind(GreeterToken, () => new Greeter(settings.string('greeter.phrase')))
    services.add(GrpcService, bound => bound.get(GreeterToken).service())
    services.add(HealthCheck, bound => bound.get(GreeterToken).health())
    services.add(MetricsSource, bound => bound.get(GreeterToken).metrics())
  }
})
