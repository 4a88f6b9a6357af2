export {
  CALL_LIMITS,
  type CallChannelOptions,
  type CallCounters,
  type CallLimits
} from './calls/call-channel.js'
export { InboundCalls, type InboundCallsOptions } from './calls/inbound-calls.js'
export { OutboundCalls, RejectedCall } from './calls/outbound-calls.js'
export { CallForwarder } from './forwarding/call-forwarder.js'
export { isLeadershipError, noRouteError, toWriteError } from './forwarding/forwarding-errors.js'
export { ObservedStream } from './forwarding/observed-stream.js'
export { ReaderFlusher } from './forwarding/reader-flusher.js'
export type { ForwardingOptions } from './forwarding/target-resolver.js'
export * from './frames/index.js'
export {
  type NodeCallListener,
  type NodeCallRequest,
  NodeCalls,
  type OutgoingCall,
  type PeerAddress,
  type PeerTarget
} from './node-calls.js'
export { PeerConnectivity, type PeerHandshake, type PeerInfo } from './peer-connectivity.js'
export { RefusalLog } from './refusal-log.js'
export {
  callNode,
  defineRpc,
  NodeCallError,
  RAW_BYTES,
  RpcClient,
  type RpcMethod,
  rpcHandler
} from './rpc.js'
export { ClientMethods, NodeService, ServedMethods } from './served-methods.js'
