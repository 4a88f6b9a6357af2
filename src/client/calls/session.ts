import type { Rpc } from '../../wire/generated/rpcs.js'
import type { Channel, HeldMemory } from '../channel.js'
import { ClosedError, serverError } from '../errors.js'
import { causation } from '../middleware/causation.js'
import { tracing } from '../middleware/tracing.js'
import type { ResolvedOptions } from '../options.js'
import type { Middleware } from '../types.js'
import { Call } from './call.js'
import { Monitor, within } from './waiting.js'

/** How long `close` waits for the work in progress. */
const CLOSE_TIMEOUT_MS = 5_000

/** What all operations of one client share: its channel, its options and its lifetime. */
export class Session {
  readonly middleware: readonly Middleware[]
  readonly #closing = new AbortController()
  readonly #closed = new AbortController()
  readonly #monitor = new Monitor()
  #tasks = 0
  #closure: Promise<void> | undefined

  constructor(
    readonly channel: Channel,
    readonly options: ResolvedOptions
  ) {
    this.middleware = [
      options.tracing && tracing,
      options.causation && causation,
      ...options.middleware
    ].filter(link => !!link)
  }

  /** Aborted when handlers and subscriptions must stop taking work. The work that they have taken may still make calls. */
  get closing(): AbortSignal {
    return this.#closing.signal
  }

  /** Aborted when all calls must end. */
  get closed(): AbortSignal {
    return this.#closed.signal
  }

  /** Opens a call. A rejection guarantees that nothing was sent. */
  open<Request, Response>(
    rpc: Rpc<Request, Response>,
    signal?: AbortSignal
  ): Promise<Call<Request, Response>> {
    return Call.open(this.channel, rpc, [signal, this.closed])
  }

  /** Opens a call, sends its only request, and half-closes it. */
  async request<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: NoInfer<Request>,
    signal?: AbortSignal
  ): Promise<Call<Request, Response>> {
    const call = await this.open(rpc, signal)
    call.write(request)
    call.end()
    return call
  }

  /** Opens an account, if the channel counts memory. */
  reserve(): HeldMemory | undefined {
    return this.channel.reserve?.()
  }

  /**
   * Charges a received message to an account, by default a new one, until that is closed. Returns undefined unless the channel counts memory.
   * Closes the account and throws AXONIQ-1900 if the message does not fit.
   */
  hold(bytes: number, memory = this.reserve()): HeldMemory | undefined {
    if (memory === undefined || memory.tryCharge(bytes)) return memory
    const reason = memory.refuse(bytes)
    memory.close()
    throw serverError('AXONIQ-1900', reason)
  }

  /** Makes `close` wait for a task. */
  async track<T>(task: Promise<T>): Promise<T> {
    this.#tasks++
    try {
      return await task
    } finally {
      this.#tasks--
      this.#monitor.notify()
    }
  }

  /** Passes an error to the application's `onError`. An exception from that callback must not end the retry loop that reports. */
  report(error: unknown): void {
    try {
      this.options.onError(error)
    } catch (thrown) {
      process.emitWarning(thrown instanceof Error ? thrown : String(thrown))
    }
  }

  /** Returns the text to send for a handler's error. If the application's `describeError` fails, nothing of the error is sent. */
  describe(error: unknown): string {
    try {
      return String(this.options.describeError(error))
    } catch (thrown) {
      this.report(thrown)
      return 'The handler failed'
    }
  }

  close(): Promise<void> {
    this.#closure ??= this.#close()
    return this.#closure
  }

  async #close(): Promise<void> {
    const error = new ClosedError()
    this.#closing.abort(error)
    const idle = this.#monitor.until(() => this.#tasks === 0)
    if (this.#tasks > 0) await within(this.options.clock, CLOSE_TIMEOUT_MS, idle)
    this.#closed.abort(error)
    await this.channel.close()
  }
}
