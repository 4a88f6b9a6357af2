import type { GrpcStatus } from '../../grpc-status.js'

/** An error in the gRPC layer rather than in a service. It ends the call with a gRPC status but no AXONIQ code. */
export class CallFault extends Error {
  override readonly name = 'CallFault'

  constructor(
    readonly status: GrpcStatus,
    message: string
  ) {
    super(message)
  }
}
