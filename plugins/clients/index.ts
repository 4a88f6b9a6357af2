import { Admission, Clock, definePlugin, Logger, provide } from '../../src/kernel/index.js'
import { Clients, LocalClients, LocalTransport, LocalTransportToken } from '../../src/local-client/index.js'

/** Lets plugins call this node like a client. The `grpc` plugin serves their calls. */
export default definePlugin({
  name: 'clients',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(LocalTransportToken, Clock, clock => new LocalTransport(clock)),
    provide(
      LocalClients,
      { transport: LocalTransportToken, admission: Admission, clock: Clock, log: Logger },
      deps => new LocalClients(deps)
    ),
    provide(Clients, LocalClients)
  ],
  inject: { transport: LocalTransportToken, clients: LocalClients },
  stop({ transport, clients }) {
    transport.close()
    return clients.close()
  }
})
