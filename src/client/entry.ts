/** `myelin/client`: the client, and its gRPC transport. */
export { connect } from './grpc/connect.js'
export type { ConnectOptions, TlsOptions } from './grpc/connect-options.js'
export * from './index.js'
