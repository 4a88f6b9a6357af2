import type { GrpcStatus } from '../grpc-status.js'

/** One entry of the error table, from which docs/reference/errors.md and the OpenAPI responses are generated. */
export interface ErrorDescription {
  readonly name: string
  readonly grpcStatus: GrpcStatus
  readonly httpStatus: number
  /** What went wrong. */
  readonly summary: string
  /** What the operator or the client should do. */
  readonly remedy: string
}

export const UNUSED_CODE_REMEDY =
  'Not applicable. Myelin never raises this error; the code is reserved for compatibility with Axon Server.'
