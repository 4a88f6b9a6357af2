import type { GrpcStatus } from '../../grpc-status.js'

/** An error in the gRPC layer rather than in a service. It ends the call with a gRPC status but no AXONIQ code. */
export class GrpcStatusError extends Error {
  override readonly name = 'GrpcStatusError'

  constructor(
    readonly status: GrpcStatus,
    message: string
  ) {
    super(message)
  }
}
