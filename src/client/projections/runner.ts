import { isTransient } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { abortable, onAbort, sleep } from '../calls/waiting.js'
import { checkDuration, checkInteger, checkOptions } from '../check.js'
import { HandlerError, MyelinError, reasonOf, UnavailableError } from '../errors.js'
import type { Reader } from '../events/reader.js'
import { handling } from '../middleware/chain.js'
import type { StoredEvent } from '../types.js'
import type { Processor, ReachedOptions, RunningProcessor } from './definition.js'

const POLL_MS_MAX = 100
const TIMER_MS_MAX = 2 ** 31 - 1

/** An error of a handler or of an event's schema, which is its `cause`. Nothing else can park an event. */
export class EventFailure extends HandlerError {}

/** The position before which all events have been handled, and a sentence about what keeps it there. */
export interface Status {
  readonly marker: number
  readonly reason: string
  /** The first event that has been passed over and waits for a retry. */
  readonly waiting?: Status | undefined
}

/** What all kinds of processor share: their lifetime, the call of a handler, and `reached`. */
export abstract class Runner {
  #polling: Promise<Status> | undefined

  constructor(
    protected readonly session: Session,
    protected readonly reader: Reader,
    protected readonly definition: Processor
  ) {}

  /** Handles events until the signal is aborted. Calls `onStarted` once it is clear that the definition can be run. */
  protected abstract run(signal: AbortSignal, onStarted: () => void): Promise<void>
  /** With a marker, only the events of the append that has returned it count as waiting. */
  protected abstract status(marker?: number): Promise<Status>

  /** Implements `Events.start`. */
  async start(signal: AbortSignal | undefined): Promise<RunningProcessor> {
    const { session } = this
    const stop = new AbortController()
    const failed = new AbortController()
    const stopListening = onAbort([signal, session.closing], reason => stop.abort(reason))
    stop.signal.throwIfAborted()
    let running!: Promise<void>
    const started = new Promise<void>((resolve, reject) => {
      running = session.track(this.run(stop.signal, resolve)).finally(stopListening)
      running.catch(reject)
    })
    await abortable(started, [stop.signal])
    const stopped = running.catch(cause => {
      if (stop.signal.aborted) return
      const code = cause instanceof MyelinError ? cause.code : 'AXONIQ-2311'
      const message = `${this.definition.name} has stopped: ${reasonOf(cause)}`
      failed.abort(new HandlerError(message, { code, cause }))
      session.report(failed.signal.reason)
    })
    return {
      reached: (marker, options) => this.reached(marker, options, failed.signal),
      stop() {
        stop.abort()
        return stopped
      }
    }
  }

  /** Implements `RunningProcessor.reached`. It polls, like a consistent query (ADR 60), and concurrent calls share their polls. */
  async reached(
    marker: number | undefined,
    options: ReachedOptions = {},
    failed?: AbortSignal
  ): Promise<void> {
    const { clock } = this.session.options
    const { signal, timeout = '20s' } = checkOptions(options, 'timeout')
    const timeoutMs = Math.min(checkDuration('timeout', timeout), TIMER_MS_MAX)
    let target = marker === undefined ? undefined : checkInteger('marker', marker)
    let status: Status = { marker: 0, reason: 'The server or the store has not responded' }
    const expired = new AbortController()
    const signals = [signal, failed, expired.signal, this.session.closed]
    const timer = clock.after(timeoutMs, () => {
      // The poll may be hanging on a dead connection.
      this.#polling = undefined
      const message = `${this.definition.name} did not reach ${target ?? 'the head'} within ${timeoutMs} ms`
      expired.abort(new UnavailableError(`${message}. ${status.reason}`, { code: 'AXONIQ-5006' }))
    })
    try {
      target ??= await abortable(this.reader.head(expired.signal), signals)
      for (let delayMs = 1; ; delayMs = Math.min(1.5 * delayMs, POLL_MS_MAX)) {
        this.#polling ??= this.#poll()
        status = await abortable(this.#polling, signals)
        // The failure of one entity must not hold up the readers of all others.
        if (marker !== undefined && status.marker >= target && status.waiting)
          status = await abortable(this.#read(marker), signals)
        if (status.waiting && status.waiting.marker < target) status = status.waiting
        if (status.marker >= target) return
        await sleep(clock, delayMs, signals)
      }
    } finally {
      timer.cancel()
    }
  }

  #poll(): Promise<Status> {
    return this.#read().finally(() => {
      this.#polling = undefined
    })
  }

  async #read(marker?: number): Promise<Status> {
    try {
      return await this.status(marker)
    } catch (error) {
      if (error instanceof MyelinError && !isTransient(error)) throw error
      return { marker: -1, reason: `Its progress could not be read: ${reasonOf(error)}` }
    }
  }

  /** Calls the handler of an event, if it has one. Throws an `EventFailure`. */
  protected async handle(event: StoredEvent, signal: AbortSignal, context?: object): Promise<void> {
    const { name, handlers } = this.definition
    const handler = handlers.get(event.type)
    if (handler === undefined) return
    try {
      await handling(this.session, { kind: 'event', message: event, consumer: name }, async () =>
        handler.handle(await handler.event.parse(event), { ...context, event, signal })
      )
    } catch (cause) {
      const message = `${name} failed on ${event.type} at position ${event.position}: ${reasonOf(cause)}`
      throw new EventFailure(message, { cause })
    }
  }
}
