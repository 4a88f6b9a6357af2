import { type GrpcMethod, listMethod } from '../../src/wire/grpc/index.js'
import type { Operation } from '../../src/wire/index.js'

/** Defines a gRPC method that changes the cluster. Its response is a stream that completes without messages once the change is accepted. */
export function changeMethod(
  path: string,
  operation: Operation,
  run: (request: Buffer) => Promise<void>
): GrpcMethod {
  const handle = async (request: Buffer) => {
    await run(request)
    return []
  }
  return listMethod(path, handle, clusterWide(operation))
}

/** Returns the options for a cluster-wide method. The connection's context is irrelevant to it, and may not exist yet. */
export function clusterWide(operation: Operation): {
  readonly anyContext: true
  readonly operation: Operation
} {
  return { anyContext: true, operation }
}
