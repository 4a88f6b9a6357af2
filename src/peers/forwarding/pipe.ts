import type { StreamCall, StreamListener } from '../../wire/grpc/index.js'
import type { ServerError } from '../../wire/index.js'
import type { NodeCallListener, OutgoingCall } from '../node-calls.js'

export interface PipeEnds {
  readonly call: StreamCall
  open(listener: NodeCallListener): OutgoingCall
  failed(error: ServerError, isCertain: boolean): void
}

/** Proxies a stream to another node, propagating backpressure in both directions. */
export class Pipe implements StreamListener {
  readonly #remote: OutgoingCall
  readonly #call: StreamCall
  /** Whether the peer has sent at least one response. */
  hasAnswered = false

  constructor({ call, open, failed }: PipeEnds) {
    this.#call = call
    this.#remote = open({
      onMessage: message => {
        this.hasAnswered = true
        if (!call.write(message)) this.#remote.pause()
      },
      onEnd: () => call.end(),
      onFail: failed,
      onDrain: () => call.resume()
    })
  }

  onMessage(message: Buffer): void {
    if (!this.#remote.write(message)) this.#call.pause()
  }

  onHalfClose(): void {
    this.#remote.end()
  }

  onCancel(): void {
    this.#remote.cancel()
  }

  onDrain(): void {
    this.#remote.resume()
  }
}
