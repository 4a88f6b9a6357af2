export { type Caller, Client, Clients } from './clients.js'
export { isHandlerBug, LocalClients, retryLogger } from './local-clients.js'
export { LocalTransport, LocalTransportToken } from './local-transport.js'
