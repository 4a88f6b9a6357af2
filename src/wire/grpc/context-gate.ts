import { token } from '../../kernel/index.js'
import { ServerError } from '../server-error.js'
import type { GrpcMethod } from './service-api.js'

/** The kind of traffic that a call carries. `messages` means commands and queries. By default, backup nodes serve only `events`. */
export type TrafficKind = 'messages' | 'events'

/** Decides which contexts clients may use on this node. If no plugin provides it, all contexts are allowed. */
export interface ContextGate {
  /** Returns the error with which to reject the call, or undefined if this node serves or forwards it. */
  refusal(context: string, use: TrafficKind): ServerError | undefined
  /** How well this node knows the cluster's contexts and tokens. It is `stale` while the node may lag behind the leader of `_admin`. */
  metadataState?(): 'current' | 'stale' | 'missing'
}

export const ContextGate = token<ContextGate>('wire/ContextGate@2')

/** Returns the error with which `gate` rejects a call to the method in `context`, or undefined if the call is allowed. */
export function contextRefusal(
  { anyContext, route }: Pick<GrpcMethod, 'anyContext' | 'route'>,
  context: string,
  gate: ContextGate | undefined
): ServerError | undefined {
  if (anyContext) return undefined
  return gate?.refusal(context, route === undefined ? 'messages' : 'events')
}

/** Creates the AXONIQ-1302 error for a context that does not exist. */
export function unknownContextError(context: string): ServerError {
  return new ServerError(
    'AXONIQ-1302',
    `Context "${context}" does not exist. Create it, or correct the context in the client's configuration.`
  )
}
