import {
  type GrpcMethod,
  listStreamMethod,
  type ServerCall,
  type StreamMethod,
  unaryMethod
} from '../../src/wire/grpc/index.js'
import { type Envelope, InterceptedStream, type Interception, type Operation } from '../../src/wire/index.js'
import { FlowControlledStream, type FlowControlOptions, type Messages } from './flow-controlled-stream.js'

type Handler<Result> = (request: Buffer, call: ServerCall) => Result

/** Defines a unary method that is served by the context's leader. Pass `readBytesMax` if it loads stored data; see `unaryMethod`. */
export function leaderMethod(
  path: string,
  operation: Operation,
  handler: Handler<Promise<Buffer>>,
  readBytesMax?: number
): GrpcMethod {
  return unaryMethod(path, handler, { place: 'leader', operation, readBytesMax })
}

/** Defines a unary method that any node with a replica of the context can serve. */
export function replicaMethod(
  path: string,
  operation: Operation,
  handler: Handler<Promise<Buffer>>,
  readBytesMax?: number
): GrpcMethod {
  return unaryMethod(path, handler, { place: 'store', operation, readBytesMax })
}

/** Like `leaderMethod`, but the response is an empty stream, as the protocol requires for some calls. */
export function emptyResponseMethod(
  path: string,
  operation: Operation,
  handler: Handler<Promise<void>>
): GrpcMethod {
  return listStreamMethod(path, (request, call) => handler(request, call).then(() => []), {
    place: 'leader',
    operation
  })
}

/** Like `replicaMethod`, for a response that is streamed in batches, with flow control. */
export function flowControlledMethod(
  path: string,
  operation: Operation,
  options: FlowControlOptions,
  respond: Handler<AsyncIterable<Messages>>
): StreamMethod {
  return {
    path,
    operation,
    kind: 'serverStream',
    place: 'store',
    open: call => new FlowControlledStream(call, options, request => respond(request, call))
  }
}

/** Passes the events or snapshots in a method's responses through the read hooks. Every method that streams them must use this. */
export function withReadHooks(
  interception: Interception,
  envelope: Envelope,
  method: StreamMethod
): StreamMethod {
  const options = { interception, hook: 'read', envelope } as const
  return { ...method, open: call => new InterceptedStream(call, options).serve(method.open) }
}
