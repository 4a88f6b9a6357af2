import { type Clock, formatAddress, systemClock } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { NodeCallRequest, NodeCalls, PeerTarget } from '../node-calls.js'

export interface CallNodeOptions {
  readonly timeoutMs: number
  readonly clock?: Clock
}

/** A failed call to another node. Carries the remote service's code and message, or AXONIQ-1500 if the node did not respond. */
export class NodeCallError extends ServerError {
  constructor(
    error: ServerError,
    /** Whether the request is guaranteed to have had no effect. See `NodeCallListener.onFail`. */
    readonly isUnprocessed: boolean
  ) {
    const { status } = error
    super(error.code, error.message, status === undefined ? { cause: error } : { cause: error, status })
  }
}

/** Sends one request to another node and resolves with its response. Rejects with a `NodeCallError`. */
export function callNode(
  calls: NodeCalls,
  target: PeerTarget,
  request: NodeCallRequest,
  message: Buffer,
  { timeoutMs, clock = systemClock }: CallNodeOptions
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let response: Buffer | undefined
    const fail = (error: ServerError, isUnprocessed = false) => {
      timer.cancel()
      reject(new NodeCallError(error, isUnprocessed))
    }
    const call = calls.open(target, request, {
      onMessage: received => {
        response = received
      },
      onEnd: () => {
        timer.cancel()
        if (response !== undefined) resolve(response)
        else fail(new ServerError('AXONIQ-0001', 'The peer ended the call without a response'))
      },
      onFail: fail
    })
    const timer = clock.after(timeoutMs, () => {
      call.cancel()
      const node = typeof target === 'string' ? target : formatAddress(target.host, target.port)
      fail(new ServerError('AXONIQ-1500', `Node ${node} did not respond within ${timeoutMs} ms`))
    })
    call.write(message)
    call.end()
  })
}
