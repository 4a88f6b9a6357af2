import { type Clock, formatAddress, systemClock, type Timer } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { NodeCallListener, NodeCallRequest, NodeCalls, OutgoingCall, PeerTarget } from '../node-calls.js'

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
  options: CallNodeOptions
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const response = new PendingResponse(resolve, reject)
    const call = calls.open(target, request, response)
    response.wait(call, target, options)
    call.write(message)
    call.end()
  })
}

class PendingResponse implements NodeCallListener {
  #message: Buffer | undefined
  #timer: Timer | undefined

  constructor(
    private readonly resolve: (message: Buffer) => void,
    private readonly reject: (error: NodeCallError) => void
  ) {}

  wait(call: OutgoingCall, target: PeerTarget, { timeoutMs, clock = systemClock }: CallNodeOptions): void {
    this.#timer = clock.after(timeoutMs, () => {
      call.cancel()
      const node = typeof target === 'string' ? target : formatAddress(target.host, target.port)
      this.#fail('AXONIQ-1500', `Node ${node} did not respond within ${timeoutMs} ms`)
    })
  }

  onMessage(message: Buffer): void {
    this.#message = message
  }

  onEnd(): void {
    this.#timer?.cancel()
    if (this.#message === undefined) this.#fail('AXONIQ-0001', 'The peer ended the call without a response')
    else this.resolve(this.#message)
  }

  onFail(error: ServerError, isUnprocessed: boolean): void {
    this.#timer?.cancel()
    this.reject(new NodeCallError(error, isUnprocessed))
  }

  #fail(code: 'AXONIQ-0001' | 'AXONIQ-1500', message: string): void {
    this.reject(new NodeCallError(new ServerError(code, message), false))
  }
}
