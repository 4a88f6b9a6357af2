import type { HandleOptions, Handler, Registration } from '../api.js'
import { EndlessRetry, MovedError, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { abortable, onAbort } from '../calls/waiting.js'
import { checkFunction, checkName, checkOptions } from '../check.js'
import { detached } from '../middleware/chain.js'
import { type HandlerProtocol, HandlerStream } from './handler-stream.js'
import { DEFAULT_RESULT_TYPE } from './replies.js'

export interface RegisteredHandler {
  readonly handler: Handler
  readonly resultType: string
}

/**
 * Keeps a client's command handlers, or its query handlers, registered. They share one stream, because the server hashes routing keys by
 * stream: with several, the commands for one aggregate would reach different instances.
 */
export class HandlerRegistry<Out, In> {
  readonly #handlers = new Map<string, RegisteredHandler>()
  /** Handlers that are being unregistered. They still get the messages that are under way. */
  readonly #leaving = new Map<string, RegisteredHandler>()
  #stream: HandlerStream<Out, In> | undefined
  #opening: Promise<HandlerStream<Out, In>> | undefined
  #isSupervised = false

  constructor(
    private readonly session: Session,
    private readonly protocol: HandlerProtocol<Out, In>
  ) {}

  find(type: string): RegisteredHandler | undefined {
    return this.#handlers.get(type) ?? this.#leaving.get(type)
  }

  /** Waits while this client's handler for `type` registers again, so that the client's own message does not overtake it. Never rejects. */
  async ready(type: string, signal: AbortSignal | undefined): Promise<void> {
    if (this.#handlers.has(type)) await abortable(this.#activeStream(), [signal]).catch(() => {})
  }

  async register(
    type: string,
    handler: Handler,
    options: HandleOptions
  ): Promise<Registration & RegisteredHandler> {
    const { signal, resultType = DEFAULT_RESULT_TYPE } = checkOptions(options, 'resultType')
    const registered = {
      handler: checkFunction('handler', handler),
      resultType: checkName('resultType', resultType)
    }
    if (this.#handlers.has(checkName('type', type)))
      throw new TypeError(`This client already has a handler for ${type}. Close its registration first`)
    const signals = [signal, this.session.closing]
    for (const signal of signals) signal?.throwIfAborted()
    this.#handlers.set(type, registered)
    try {
      await retrying(new TimedRetry(this.session, signal), () => abortable(this.#subscribe(type), signals))
    } catch (error) {
      void this.#unregister(type, registered)
      throw error
    }
    if (!this.#isSupervised) void detached(() => this.#supervise())
    let closure: Promise<void> | undefined
    const close = (): Promise<void> => {
      closure ??= this.#unregister(type, registered).then(() => stopListening())
      return closure
    }
    const stopListening = onAbort(signals, close)
    return { ...registered, close }
  }

  async #subscribe(type: string): Promise<void> {
    const stream = await this.#activeStream()
    if (this.#handlers.has(type)) await stream.subscribe(type)
  }

  async #unregister(type: string, registered: RegisteredHandler): Promise<void> {
    const stream = this.#stream
    this.#handlers.delete(type)
    this.#leaving.set(type, registered)
    await stream?.unsubscribe(type)
    if (this.#leaving.get(type) === registered) this.#leaving.delete(type)
    this.#drainIfUnused()
  }

  #drainIfUnused(): void {
    if (this.#handlers.size === 0 && this.#leaving.size === 0) this.#stream?.drain(new MovedError())
  }

  /** Replaces the stream whenever it is lost or has to move. No caller could catch an error here, so every error is retried. */
  async #supervise(): Promise<void> {
    const retry = new EndlessRetry(this.session, this.session.closing, () => true)
    this.#isSupervised = true
    while (this.#handlers.size > 0 && !this.session.closing.aborted) {
      const reason = await this.#activeStream().then(
        stream => stream.retired(),
        (error: unknown) => error
      )
      if (this.#handlers.size > 0) await retry.after(reason).catch(() => {})
    }
    this.#isSupervised = false
  }

  async #activeStream(): Promise<HandlerStream<Out, In>> {
    if (this.#opening === undefined && this.#stream?.isActive) return this.#stream
    this.#opening ??= detached(() => this.#open()).finally(() => {
      this.#opening = undefined
    })
    return this.#opening
  }

  async #open(): Promise<HandlerStream<Out, In>> {
    const stream = new HandlerStream(this.session, this.protocol, await this.session.open(this.protocol.rpc))
    this.#stream = stream
    try {
      await Promise.all(Array.from(this.#handlers.keys(), type => stream.subscribe(type)))
    } catch (error) {
      stream.drain(error)
      throw error
    }
    this.#drainIfUnused()
    return stream
  }
}
