import { Client, Clock, ContextConfig, ContextInfo, definePlugin } from '../../../src/plugin-api.js'
import { deliverTo, EventRefusedError } from './delivery.js'
import { PROPERTIES, readOptions } from './options.js'
import { parseSecrets, Receiver } from './receiver.js'

/** The persistent stream that holds the position. It outlives the activation, so a pause or a new configuration skips nothing. */
const STREAM = 'myelin-webhook'
/** Keeps the events in order even if an operator adds segments to the stream. */
const POLICY = { name: 'SequentialPolicy' }

/** Sends a context's events to a URL: signed, in order, and at least once. */
export default definePlugin({
  name: 'webhook',
  version: '1.0.0',
  kernel: '*',
  perContext: {
    config: PROPERTIES,
    roles: ['READ_EVENTS'],
    inject: { client: Client, config: ContextConfig, context: ContextInfo, clock: Clock },
    validate: config => void readOptions(config),
    preflight: config => void parseSecrets(readOptions(config)),
    lead({ client, config, context, clock }, signal) {
      const options = readOptions(config)
      const { from, batchSize, parkAfter = Number.POSITIVE_INFINITY } = options
      const handle = deliverTo(new Receiver(options, clock), context.name, options)
      return client.events.subscribe(STREAM, handle, {
        from,
        batchSize,
        policy: POLICY,
        // A new configuration keeps the position, whatever its `from` says.
        strict: false,
        signal,
        parkWhen: ({ error }) => error instanceof EventRefusedError && error.refusals >= parkAfter
      })
    }
  }
})
