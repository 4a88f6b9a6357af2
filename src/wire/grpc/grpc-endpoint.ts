import { token } from '../../kernel/index.js'

/** The endpoint at which gRPC clients reach this node. */
export interface GrpcEndpoint {
  /** The bound port, even if port 0 was configured. 0 until the server has started. */
  readonly port: number
}

export const GrpcEndpoint = token<GrpcEndpoint>('wire/GrpcEndpoint@1')
