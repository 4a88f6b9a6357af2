import { type GrpcMethod, listMethod } from '../../src/wire/grpc/index.js'
import type { Operation } from '../../src/wire/index.js'

/** A change of the cluster. In the protocol its answer is a stream, which ends without a message when the change is accepted. */
export function changeMethod(
  path: string,
  operation: Operation,
  run: (request: Buffer) => Promise<void>
): GrpcMethod {
  const answer = async (request: Buffer) => {
    await run(request)
    return []
  }
  return listMethod(path, answer, about(operation))
}

/** These calls are about the cluster: the context of the connection does not matter, and may not exist yet. */
export function about(operation: Operation): { readonly anyContext: true; readonly operation: Operation } {
  return { anyContext: true, operation }
}
