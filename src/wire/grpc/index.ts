export { CallDecorator } from './call-decorator.js'
export { ERROR_CODE_TRAILER, streamClosedError, toCallStatus } from './call-status.js'
export { ContextGate, contextRefusal, type TrafficKind, unknownContextError } from './context-gate.js'
export { HANDLER_BYTES, listStreamMethod, unaryMethod } from './methods.js'
export { type CallRoute, RouteResolver } from './route-resolver.js'
export {
  type CallMetadata,
  type FinalResponseTracker,
  GrpcEndpoint,
  type GrpcMethod,
  GrpcService,
  type IdempotentRetry,
  type OversizeReader,
  type ServerCall,
  type StreamCall,
  type StreamListener,
  type StreamMethod,
  type UnaryCall,
  type UnaryMethod
} from './service-api.js'
export { messageBytesMax, waitForLeaderMs } from './settings.js'
