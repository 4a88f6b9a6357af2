import type { ServerCall } from '../../wire/grpc/index.js'
import { encodeCaller, overloadError } from '../../wire/index.js'
import { RejectedCall } from '../calls/rejected-call.js'
import type { NodeCallListener, NodeCallRequest, OutgoingCall } from '../node-calls.js'
import type { ForwardingState } from './forwarding-state.js'

/**
 * Opens a call to `node` on behalf of a client's call. The client is charged for the buffered messages, and for one of the node's forwarded
 * calls. If it has used up its share of those, the listener receives AXONIQ-1900.
 */
export function forwardCall(
  { calls, slots, counts, clock }: ForwardingState,
  call: ServerCall,
  { node, lane }: { readonly node: string; readonly lane: NonNullable<NodeCallRequest['lane']> },
  listener: NodeCallListener
): OutgoingCall {
  const { path, context, memory } = call
  const slot = slots.reserve(memory.owner)
  if (!slot.tryCharge(1)) {
    const error = overloadError(slot, 1)
    slot.close()
    return new RejectedCall(listener, error, clock)
  }
  counts.sent++
  const remote = calls.open(
    node,
    { path, context, lane, caller: encodeCaller(call), memory },
    {
      ...listener,
      onEnd() {
        slot.close()
        listener.onEnd()
      },
      onFail(error, isUnprocessed) {
        slot.close()
        listener.onFail(error, isUnprocessed)
      }
    }
  )
  return {
    write: message => remote.write(message),
    end: () => remote.end(),
    pause: () => remote.pause(),
    resume: () => remote.resume(),
    cancel() {
      slot.close()
      remote.cancel()
    }
  }
}
