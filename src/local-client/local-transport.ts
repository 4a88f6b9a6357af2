import { type ChannelCall, type ChannelListener, ConnectionError, MyelinError } from '../client/index.js'
import { type Clock, token, withTimeout } from '../kernel/index.js'
import type { TransportCall } from '../wire/grpc/index.js'
import { type CallOrigin, LocalCall } from './local-call.js'

/** The gRPC methods of a node. */
export interface LocalServer {
  readonly messageBytesMax: number
  /** Hands a call to its method. Returns false if there is none. */
  dispatch(path: string, call: TransportCall): boolean
}

/** How long a call waits for the node to finish starting, before the client's retries take over. */
const START_TIMEOUT_MS = 3000

/**
 * Carries calls from plugins to this node's gRPC methods. It exists before those methods, because the gRPC port starts after the plugins that
 * extend it, and they may need a client themselves.
 */
export class LocalTransport {
  #server: LocalServer | undefined
  #phase: 'starting' | 'serving' | 'draining' | 'closed' = 'starting'
  #onStarted = () => {}
  readonly #started = new Promise<void>(resolve => (this.#onStarted = resolve))
  readonly #calls = new Set<LocalCall>()

  constructor(private readonly clock: Clock) {}

  get isStopping(): boolean {
    return this.#phase === 'draining' || this.#phase === 'closed'
  }

  serve(server: LocalServer): void {
    this.#server = server
    this.#phase = 'serving'
    this.#onStarted()
  }

  /** Asks the long-running calls to finish. New calls are still served, because the work in progress may need them. */
  drain(): void {
    this.#phase = 'draining'
    for (const call of this.#calls) call.announceClosure()
  }

  /** Ends the open calls, and rejects later ones. */
  close(): void {
    this.#server = undefined
    this.#phase = 'closed'
    this.#onStarted()
    for (const call of this.#calls) call.disconnect()
  }

  /** Implements `Channel.open`. */
  async open(path: string, origin: CallOrigin, listener: ChannelListener): Promise<ChannelCall> {
    if (this.#phase === 'starting')
      await withTimeout({ clock: this.clock, timeoutMs: START_TIMEOUT_MS }, () => this.#started)
    const server = this.#server
    if (this.#phase === 'closed') throw new ConnectionError('The node is stopping')
    if (server === undefined)
      throw new MyelinError(
        'AXONIQ-1500',
        'The node does not serve clients yet. It needs the plugin grpc, which waits for every plugin that adds an interceptor, a gRPC service or a health check. Such a plugin must not await a call in its start'
      )
    const call: LocalCall = new LocalCall(origin, listener, {
      clock: this.clock,
      messageBytesMax: server.messageBytesMax,
      onClosed: () => this.#calls.delete(call)
    })
    this.#calls.add(call)
    if (server.dispatch(path, call)) return call.clientSide
    call.clientSide.cancel()
    throw new MyelinError(
      'AXONIQ-1002',
      `This node does not serve ${path}. Add the plugin that provides it to myelin.plugins`
    )
  }
}

export const LocalTransportToken = token<LocalTransport>('local-client/LocalTransport@1')
