export { type ConnectionOptions, Http2Connection } from './connection.js'
export { type ConnectionCloseReason, Http2Counters, type RefusalReason } from './counters.js'
export { BufferPool, type ByteSink } from './frame-writer.js'
export type { GrpcCall } from './grpc/grpc-connection.js'
export { GrpcConnection, type GrpcOptions } from './grpc/grpc-connection.js'
export { mayBeNodeJsClient } from './grpc/grpc-headers.js'
export {
  MessageDeframer,
  type MessageSink
} from './grpc/message-deframer.js'
export { DEFAULT_LIMITS, type Http2Limits } from './limits.js'
export type { RequestHead } from './request-head.js'
export type { Http2Stream } from './stream.js'
export type { RequestHandler } from './stream-manager.js'
