export { CallDecorator } from './call-decorator.js'
export {
  contentErasedError,
  ERROR_CODE_TRAILER,
  GrpcStatusError,
  streamClosedError,
  toCallStatus
} from './call-status.js'
export { ContextGate, contextRefusal, type TrafficKind, unknownContextError } from './context-gate.js'
export { MESSAGE_PREFIX_BYTES, releaseBatch, splitBatch, writeBatch, writeEach } from './message-batch.js'
export {
  type AuditTable,
  HANDLER_BYTES,
  isWrite,
  listStreamMethod,
  unaryMethod,
  withAudit
} from './methods.js'
export { type CallRoute, RouteResolver } from './route-resolver.js'
export {
  type CallAudit,
  type CallHost,
  type CallObserver,
  MethodCounters,
  type ServedMethod,
  type ServerCallBase,
  serveCall
} from './server-call.js'
export {
  type CallMetadata,
  type FinalResponseTracker,
  GrpcEndpoint,
  type GrpcMethod,
  GrpcService,
  type IdempotentRetry,
  type MessageBatch,
  type OversizeReader,
  type ServerCall,
  type StreamCall,
  type StreamListener,
  type StreamMethod,
  type UnaryCall,
  type UnaryMethod
} from './service-api.js'
export { messageBytesMax, waitForLeaderMs } from './settings.js'
export type { CallListener, TransportCall } from './transport-call.js'
