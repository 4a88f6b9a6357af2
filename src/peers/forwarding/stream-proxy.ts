import type { StreamCall, StreamListener } from '../../wire/grpc/index.js'
import type { ServerError } from '../../wire/index.js'
import type { NodeCallListener, OutgoingCall } from '../node-calls.js'

export interface StreamProxyOptions {
  readonly call: StreamCall
  open(listener: NodeCallListener): OutgoingCall
  failed(error: ServerError, isUnprocessed: boolean): void
}

/** Proxies a stream to another node, propagating backpressure in both directions. */
export class StreamProxy implements StreamListener {
  readonly #remote: OutgoingCall
  readonly #call: StreamCall
  /** Whether the peer has sent at least one response. */
  hasResponded = false

  constructor({ call, open, failed }: StreamProxyOptions) {
    this.#call = call
    this.#remote = open({
      onMessage: message => {
        this.hasResponded = true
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

/** Tracks the streams that this node proxies to peers. No local service owns them, so this class ends them on shutdown. */
export class ProxiedStreams {
  readonly #ends = new Set<() => void>()
  #isStopping = false

  /** Registers `end` to run on shutdown. Returns a function that unregisters it. */
  add(end: () => void): () => void {
    this.#ends.add(end)
    // Deferred, because the stream is still being opened.
    if (this.#isStopping) setImmediate(() => this.#endAll())
    return () => this.#ends.delete(end)
  }

  stop(): void {
    this.#isStopping = true
    this.#endAll()
  }

  #endAll(): void {
    const ends = [...this.#ends]
    this.#ends.clear()
    for (const end of ends) end()
  }
}
