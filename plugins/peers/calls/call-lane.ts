import {
  type CallChannelOptions,
  FrameKind,
  type NodeCallListener,
  type NodeCallRequest,
  OutboundCalls,
  type OutgoingCall,
  RejectedCall
} from '../../../src/peers/index.js'
import { ServerError } from '../../../src/wire/index.js'
import { ReconnectingConnection, type ReconnectOptions } from '../sockets/reconnecting-connection.js'

export interface CallLaneOptions extends ReconnectOptions {
  readonly calls: CallChannelOptions
  /** Called when `isConnected` may have changed. */
  readonly onChange: () => void
}

/** Makes calls to one node on one lane. Calls are queued while the lane connects, and fail fast once a connection attempt has failed. */
export class CallLane {
  readonly #connection: ReconnectingConnection
  #calls: OutboundCalls | undefined
  /** Why the last connection attempt failed. */
  #failure: string | undefined
  #isOpen = false

  constructor(private readonly options: CallLaneOptions) {
    this.#connection = new ReconnectingConnection(options, {
      onAttempt: () => this.#onAttempt(),
      onOpen: () => {
        this.#failure = undefined
        this.#isOpen = true
        this.#calls?.onDrain()
        options.onChange()
      },
      onFrame: frame => {
        if (frame.kind === FrameKind.gone)
          this.#failure = 'a different node, or a new process of the same node, is listening at its address'
        else this.#calls?.onFrame(frame)
      },
      onDrain: () => this.#calls?.onDrain(),
      onLost: (kind, reason) => this.#onLost(reason ?? this.#failure ?? `connection failure (${kind})`)
    })
  }

  get isConnected(): boolean {
    return this.#isOpen
  }

  /** The calls on the current connection. Undefined between connection attempts. */
  get calls(): OutboundCalls | undefined {
    return this.#calls
  }

  connect(): void {
    this.#connection.connect()
  }

  /** Reconnects immediately because the peer has contacted this node. New calls are queued for that attempt. */
  wake(): void {
    if (this.#connection.state !== 'waiting') return
    this.#failure = undefined
    this.#connection.wake()
  }

  open(request: NodeCallRequest, listener: NodeCallListener): OutgoingCall {
    this.connect()
    const { calls, retryMsMax } = this.options
    const isTrying = this.#failure === undefined || retryMsMax === undefined
    if (this.#calls !== undefined && isTrying) return this.#calls.open(request, listener)
    const message = `Node ${calls.node} is not connected: ${this.#failure ?? 'the connection was closed'}`
    return new RejectedCall(listener, new ServerError('AXONIQ-1500', message))
  }

  close(): void {
    this.#isOpen = false
    this.#connection.close()
    this.#calls?.onBroken('this node closed the connection')
    this.#calls = undefined
  }

  #onAttempt(): void {
    const link = { write: (buffers: readonly Buffer[]) => this.#connection.writeAll(buffers) }
    this.#calls = new OutboundCalls(link, this.options.calls, false)
  }

  #onLost(reason: string): void {
    const calls = this.#calls
    this.#calls = undefined
    // The first reconnection attempt is immediate, so calls are queued for it instead of failing.
    this.#failure = this.#isOpen ? undefined : reason
    this.#isOpen = false
    calls?.onBroken(reason)
    this.options.onChange()
  }
}
