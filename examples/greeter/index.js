import {
  contribute,
  definePlugin,
  GrpcService,
  HealthCheck,
  MetricsSource,
  provide,
  Settings
} from 'myelin/plugin'
import { Greeter } from './greeter.js'

/** Contributes to three extension points, which the gRPC and HTTP plugins collect. */
export default definePlugin({
  name: '@example/greeter',
  version: '1.0.0',
  kernel: '^1.0.0',
  config: [
    { name: 'greeter.phrase', type: 'string', default: 'Hello', doc: 'The first word of the greeting.' }
  ],
  services: [
    // A class is private to its plugin. To share a service with other plugins, provide it under a token.
    provide(Greeter, Settings, settings => new Greeter(settings.string('greeter.phrase'))),
    contribute(GrpcService, Greeter, greeter => greeter.service()),
    contribute(HealthCheck, Greeter, greeter => greeter.health()),
    contribute(MetricsSource, Greeter, greeter => greeter.metrics())
  ]
})
