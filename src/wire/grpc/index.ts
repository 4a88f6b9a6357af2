export {
  type CallMetadata,
  type FinalAnswers,
  type GrpcMethod,
  GrpcService,
  type Repeatable,
  type ServerCall,
  type StreamCall,
  type StreamListener,
  type StreamMethod,
  type UnaryCall,
  type UnaryMethod
} from './boundary.js'
export { ERROR_CODE_TRAILER, statusOf } from './call-status.js'
export { ContextGate, type ContextUse, refusalOf, unknownContext } from './context-gate.js'
export { type CallPlace, ContextPlaces } from './context-places.js'
export { GrpcEndpoint } from './grpc-endpoint.js'
export { type LocalCaller, LocalCalls } from './local-calls.js'
export { messageBytesMax } from './message-limit.js'
export { listMethod, unaryMethod } from './methods.js'
export { SharedBytes } from './shared-bytes.js'
export { waitForLeaderMs } from './wait-for-leader.js'
