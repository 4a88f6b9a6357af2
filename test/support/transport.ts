import type { TransportName } from '../../plugins/grpc/grpc-port.js'

/**
 * The gRPC transport that tests use: the built-in one, unless MYELIN_GRPC_TRANSPORT is `grpc-js`. Server processes read the variable too.
 */
export const testTransport: TransportName =
  process.env.MYELIN_GRPC_TRANSPORT === 'grpc-js' ? 'grpc-js' : 'own'
