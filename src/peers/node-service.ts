import { token } from '../kernel/index.js'
import type { GrpcMethod } from '../wire/grpc/index.js'

/**
 * A service that only other nodes may call. Its methods are ordinary `GrpcMethod`s, with `call.peer` set to the name of the calling node.
 * All of them are `anyContext`, so the service interprets the context itself. They become available once all plugins have started; until
 * then, calls fail with AXONIQ-1500 and `isUnprocessed`.
 */
export interface NodeService {
  readonly methods: readonly GrpcMethod[]
}

export const NodeService = token<NodeService>('peers/NodeService@1')
