import { rpcs } from '../../wire/generated/rpcs.js'
import type { GetProgressResponse } from '../../wire/generated/stream-control.js'
import { isTransient, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { abortable, onAbort, type Signals, sleep } from '../calls/waiting.js'
import { checkDuration, checkInteger, checkOptions } from '../check.js'
import { HandlerError, hasCode, MyelinError, reasonOf, UnavailableError } from '../errors.js'
import type { Reader } from '../events/reader.js'
import { handling } from '../middleware/chain.js'
import type { Abortable, StoredEvent } from '../types.js'
import type { Processor, ReachedOptions, RunningProcessor } from './definition.js'

const POLL_MS_MAX = 100
const TIMER_MS_MAX = 2 ** 31 - 1

/** An error of a handler, of what it has written, or of an event's schema, which is its `cause`. Nothing else can park an event. */
export class EventFailure extends HandlerError {}

/** The position before which all events have been handled, and a sentence about what keeps it there. */
export interface Status {
  readonly marker: number
  readonly reason: string
  /** The first event that has been passed over and waits for a retry. */
  readonly waiting?: Status | undefined
}

/** What all kinds of processor share: their lifetime, the call of a handler, `reached` and `commits`. */
export abstract class Runner {
  /** The name of the context, which only the server knows for sure. `progress` sets it. */
  protected context = ''
  #polling: Promise<Status> | undefined
  /** The loops over `commits` share their pause and their poll, so their number makes no difference to the database. */
  #pause: Promise<void> | undefined
  #revision: Promise<string | undefined> | undefined

  constructor(
    protected readonly session: Session,
    protected readonly reader: Reader,
    protected readonly definition: Processor
  ) {}

  /** Handles events until the signal is aborted. Calls `onStarted` once it is clear that the definition can be run. */
  protected abstract run(signal: AbortSignal, onStarted: () => void): Promise<void>
  /** With a marker, only the events of the append that has returned it count as waiting. */
  protected abstract status(marker?: number): Promise<Status>
  /** Returns a text that changes with each commit, or undefined if there is nothing to read yet. */
  protected abstract revision(): Promise<string | undefined>

  /** Implements `Events.start`. */
  async start(signal: AbortSignal | undefined): Promise<RunningProcessor> {
    const { session } = this
    const stop = new AbortController()
    const failed = new AbortController()
    const stopListening = onAbort([signal, session.closing], reason => stop.abort(reason))
    stop.signal.throwIfAborted()
    let running!: Promise<void>
    const started = new Promise<void>((resolve, reject) => {
      const run = this.#checkContext(stop.signal).then(() => this.run(stop.signal, resolve))
      running = session.track(run).finally(stopListening)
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
      commits: (options: Abortable = {}) => {
        const ends = [checkOptions(options).signal, stop.signal]
        return { [Symbol.asyncIterator]: () => this.#commits(ends, failed.signal) }
      },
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
        let polled = await abortable(this.#polling, signals)
        // The failure of one entity must not hold up the readers of all others.
        if (marker !== undefined && polled.marker >= target && polled.waiting)
          polled = await abortable(this.#read(marker), signals)
        status = polled.waiting && polled.waiting.marker < target ? polled.waiting : polled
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

  /** Implements `RunningProcessor.commits`. It polls, because the commit may happen on any instance. */
  async *#commits(ends: Signals, failed: AbortSignal): AsyncGenerator<void> {
    const signals = [...ends, failed]
    let seen: string | undefined
    try {
      for (;;) {
        // The processor reports an outage itself.
        this.#revision ??= this.revision()
          .catch(() => undefined)
          .finally(() => (this.#revision = undefined))
        const revision = (await abortable(this.#revision, signals)) ?? seen
        if (revision !== seen) yield
        seen = revision
        this.#pause ??= sleep(this.session.options.clock, POLL_MS_MAX, []).finally(
          () => (this.#pause = undefined)
        )
        await abortable(this.#pause, signals)
      }
    } catch (error) {
      if (!ends.some(signal => signal?.aborted)) throw error
    }
  }

  /** Fails if the context is missing, or is of the wrong kind. */
  async #checkContext(signal: AbortSignal): Promise<void> {
    const { session, definition } = this
    await this.progress(signal)
    const reason = whyDcbIsNeeded(definition)
    if (reason === undefined) return
    await retrying(new TimedRetry(session, signal), async () => {
      const call = await session.open(rpcs.DcbEventStore.GetHead, signal)
      call.write({})
      await call.response()
    }).catch(cause => {
      if (!hasCode(cause, 'AXONIQ-2311')) throw cause
      throw new MyelinError(
        cause.code,
        `${definition.name} cannot start, because ${reason}. ${cause.message}`,
        { cause }
      )
    })
  }

  /** Fails unless all nodes support projections. */
  protected async progress(signal?: AbortSignal, marker?: number): Promise<GetProgressResponse> {
    const progress = await retrying(new TimedRetry(this.session, signal), async () => {
      const call = await this.session.open(rpcs.StreamControl.GetProgress, signal)
      call.write({ streamId: this.definition.name, marker })
      return call.response()
    })
    this.context = progress.context
    return progress
  }

  /** Calls the handler of an event, if it has one. Throws an `EventFailure`. */
  protected async handle(event: StoredEvent, signal: AbortSignal, members?: object): Promise<void> {
    const { name, handlers } = this.definition
    const handler = handlers.get(event.type)
    if (handler === undefined) return
    try {
      await handling(this.session, { kind: 'event', message: event, consumer: name }, async () =>
        handler.handle(await handler.event.parse(event), { ...members, event, context: this.context, signal })
      )
    } catch (cause) {
      throw this.failure([event], cause)
    }
  }

  protected failure(events: readonly StoredEvent[], cause: unknown): EventFailure {
    const { type, position } = events[0]!
    const which = `${type} at position ${position}${events.length > 1 ? ' or a later event' : ''}`
    return new EventFailure(`${this.definition.name} failed on ${which}: ${reasonOf(cause)}`, { cause })
  }
}

/** Returns what in a definition makes sense only in a DCB context, if anything. */
function whyDcbIsNeeded({ options: { policy }, handlers }: Processor): string | undefined {
  const { tag } = Object(policy)
  if (tag !== undefined) return `its policy is the tag "${tag}"`
  const tagged = [...handlers.values()].find(({ event }) => Object(event).tags !== undefined)
  return tagged && `its event ${tagged.event.type} has tags`
}
