import type { CallFailure, ChannelCall, ChannelListener } from '../channel.js'
import { CONNECTION_FAILED, ConnectionError } from '../errors.js'
import type { ResolvedOptions } from '../options.js'
import {
  type Endpoint,
  type Headers,
  type Status,
  StatusCode,
  type Transport,
  type TransportOptions
} from './transport.js'

export interface ConnectionOptions extends TransportOptions {
  readonly client: ResolvedOptions
  readonly tags: Readonly<Record<string, string>>
  /** Whether to stay with the server that was asked, instead of moving to the node that it assigns. */
  readonly isDirect: boolean
  readonly heartbeatMs: number
  readonly headers: () => Headers | Promise<Headers>
  readonly Transport: new (endpoint: Endpoint, options: TransportOptions) => Transport
}

interface OpenCall {
  readonly listener: ChannelListener
  abort(failure: CallFailure): void
}

/** Matches the texts of Myelin and of both transports. Other causes of RESOURCE_EXHAUSTED say nothing about the outcome of a call. */
const MESSAGE_TOO_LARGE = /message .*(exceeds|larger than max)/
/** Ends the refusal of a node that may not know the cluster's contexts and tokens, such as one that has yet to join. */
const NOT_AUTHORITATIVE = 'Another node may accept the call.'

/** The calls to one node. */
export class NodeConnection {
  /** Names the node in messages. */
  readonly address: string
  readonly #transport: Transport
  readonly #calls = new Set<OpenCall>()
  #isUsable = true
  #onCallEnded = () => {}

  constructor(
    readonly endpoint: Endpoint,
    private readonly options: ConnectionOptions
  ) {
    this.address = endpoint.ip === undefined ? endpoint.address : `${endpoint.address} (${endpoint.ip})`
    this.#transport = new options.Transport(endpoint, options)
  }

  /** Whether the connection takes new calls. */
  get isUsable(): boolean {
    return this.#isUsable
  }

  async open(path: string, listener: ChannelListener): Promise<ChannelCall> {
    const headers = await this.options.headers()
    if (!this.#isUsable) throw new ConnectionError(`The connection to ${this.address} has been closed`)
    const remove = () => {
      const wasOpen = this.#calls.delete(call)
      if (wasOpen) this.#onCallEnded()
      return wasOpen
    }
    const finish = (failure?: CallFailure) => {
      if (this.#calls.has(call)) listener.onEnd(failure)
      remove()
    }
    const stream = this.#transport.start(path, headers, {
      onMessage: listener.onMessage,
      onDrain: listener.onDrain,
      onStatus: status => finish(status.code === StatusCode.OK ? undefined : this.#toFailure(status))
    })
    const call: OpenCall = {
      listener,
      abort(failure) {
        finish(failure)
        stream.cancel()
      }
    }
    this.#calls.add(call)
    return {
      write: message => stream.write(message),
      end: () => stream.end(),
      cancel: () => remove() && stream.cancel(),
      pause: () => stream.pause(),
      resume: () => stream.resume()
    }
  }

  /** Takes no more calls, and asks the open ones to finish. Resolves once at most `remaining` are open. */
  retire(remaining: number): Promise<void> {
    this.#isUsable = false
    return new Promise(resolve => {
      this.#onCallEnded = () => this.#calls.size <= remaining && resolve()
      for (const { listener } of this.#calls) listener.onMove()
      this.#onCallEnded()
    })
  }

  /** Fails the open calls, and closes the connection. */
  close(reason = 'the client has left the node'): void {
    this.#isUsable = false
    for (const call of this.#calls) call.abort(this.#lost(reason))
    this.#transport.close()
  }

  #toFailure({ code, description, errorCode }: Status): CallFailure {
    if (description.endsWith(NOT_AUTHORITATIVE))
      return { errorCode: 'AXONIQ-1400', description: `${this.address} refused: ${description}` }
    if (errorCode !== undefined) return { errorCode, description }
    if (code === StatusCode.UNIMPLEMENTED) return { errorCode: 'AXONIQ-1002', description }
    if (code === StatusCode.RESOURCE_EXHAUSTED && MESSAGE_TOO_LARGE.test(description))
      return { errorCode: 'AXONIQ-2001', description }
    return this.#lost(description)
  }

  #lost(reason: string): CallFailure {
    return {
      errorCode: CONNECTION_FAILED,
      description: `The connection to ${this.address} failed: ${reason}`
    }
  }
}
