import { DurationWindow } from '../../kernel/index.js'

/** Durations of one message name between one sender and one handler. */
export interface MessageTimer {
  readonly context: string
  readonly request: string
  /** Client id of the sender; `target` is that of the handler. */
  readonly source: string
  readonly target: string
  count: number
  /** Of `count`, the messages that the handler answered with an error. */
  errors: number
  totalMs: number
  /** For percentiles and the maximum of the last window. */
  readonly durations: DurationWindow
}

const TIMERS_MAX = 10_000
/** Callers choose the names, and the table outlives their messages. Longer keys are not counted. */
const KEY_CHARACTERS_MAX = 2048

/**
 * One timer per context, message name, sender and handler. Every new client process has a new client id, so the table is
 * bounded: when it is full, a new timer replaces the oldest one.
 */
export class TimerTable {
  readonly #timers = new Map<string, MessageTimer>()
  #evicted = 0

  constructor(private readonly max = TIMERS_MAX) {}

  get size(): number {
    return this.#timers.size
  }

  /** Timers that were replaced since the start because the table was full. */
  get evicted(): number {
    return this.#evicted
  }

  /** Returns the timer, so that the caller can count an error; undefined if the names are too long to keep. */
  record(
    context: string,
    request: string,
    source: string,
    target: string,
    durationMs: number
  ): MessageTimer | undefined {
    const key = `${context}\n${request}\n${source}\n${target}`
    if (key.length > KEY_CHARACTERS_MAX) return undefined
    const timer = this.#timers.get(key) ?? this.#create(key, context, request, source, target)
    timer.count++
    timer.totalMs += durationMs
    timer.durations.record(durationMs)
    return timer
  }

  /** Called whenever a third of the window has passed, see DurationWindow. */
  advance(): void {
    for (const { durations } of this.#timers.values()) durations.advance()
  }

  removeContext(context: string): void {
    for (const [key, timer] of this.#timers) if (timer.context === context) this.#timers.delete(key)
  }

  /** A client has disconnected: removes the timers of messages that it sent or handled. */
  removeClient(context: string, clientId: string): void {
    for (const [key, timer] of this.#timers) {
      if (timer.context === context && (timer.source === clientId || timer.target === clientId))
        this.#timers.delete(key)
    }
  }

  values(): IterableIterator<MessageTimer> {
    return this.#timers.values()
  }

  #create(key: string, context: string, request: string, source: string, target: string): MessageTimer {
    if (this.#timers.size >= this.max) this.#evictOldest()
    const durations = new DurationWindow()
    const timer: MessageTimer = {
      context,
      request,
      source,
      target,
      count: 0,
      errors: 0,
      totalMs: 0,
      durations
    }
    this.#timers.set(key, timer)
    return timer
  }

  #evictOldest(): void {
    for (const key of this.#timers.keys()) {
      this.#timers.delete(key)
      this.#evicted++
      return
    }
  }
}
