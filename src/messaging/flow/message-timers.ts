import { DurationWindow } from '../../kernel/index.js'

/** Latency statistics for one message name between one caller and one handler. */
export interface MessageTimer {
  readonly context: string
  readonly request: string
  /** The caller's client id. `target` is the handler's client id. */
  readonly source: string
  readonly target: string
  count: number
  /** Number of messages to which the handler responded with an error. These are included in `count`. */
  errors: number
  totalMs: number
  /** Recent latencies, for percentiles and the maximum. */
  readonly durations: DurationWindow
}

const TIMERS_MAX = 10_000
/** Maximum length of a timer's key. It bounds memory, because callers choose the message names and a timer outlives its messages. */
const KEY_CHARACTERS_MAX = 2048

/**
 * Holds one timer per context, message name, caller and handler. Every new client process has a new client id, so the table is bounded:
 * when it is full, the context with the most timers loses its oldest, so that no context can evict the timers of a smaller one.
 */
export class MessageTimers {
  readonly #timers = new Map<string, MessageTimer>()
  /** The keys of each context's timers, oldest first. */
  readonly #keys = new Map<string, Set<string>>()
  /** The most recently used timer of each message name. Building and hashing a key takes about 5% of the CPU time of a command. */
  readonly #recent = new Map<string, MessageTimer>()
  #evicted = 0

  constructor(private readonly max = TIMERS_MAX) {}

  /** Total number of timers evicted because the table was full. */
  get evicted(): number {
    return this.#evicted
  }

  /** Records a latency. Returns the timer so that the caller can count an error, or undefined if the key is too long. */
  record(
    context: string,
    request: string,
    source: string,
    target: string,
    durationMs: number
  ): MessageTimer | undefined {
    let timer = this.#recent.get(request)
    if (timer?.context !== context || timer.target !== target || timer.source !== source) {
      const key = `${context}\n${request}\n${source}\n${target}`
      if (key.length > KEY_CHARACTERS_MAX) return undefined
      timer = this.#timers.get(key) ?? this.#create(key, context, request, source, target)
      this.#recent.set(timer.request, timer)
    }
    timer.count++
    timer.totalMs += durationMs
    timer.durations.record(durationMs)
    return timer
  }

  /** Advances the sliding windows. Must be called three times per window; see `DurationWindow`. */
  advance(): void {
    for (const { durations } of this.#timers.values()) durations.advance()
  }

  removeContext(context: string): void {
    const keys = this.#keys.get(context) ?? new Set<string>()
    for (const key of keys) this.#remove(keys, key)
    this.#keys.delete(context)
  }

  /** Removes the timers in which a client is the caller or the handler. */
  removeClient(context: string, clientId: string): void {
    const keys = this.#keys.get(context) ?? new Set<string>()
    for (const key of keys) {
      const { source, target } = this.#timers.get(key)!
      if (source === clientId || target === clientId) this.#remove(keys, key)
    }
  }

  values(): IterableIterator<MessageTimer> {
    return this.#timers.values()
  }

  #create(key: string, context: string, request: string, source: string, target: string): MessageTimer {
    if (this.#timers.size >= this.max) this.#evictOldest()
    const durations = new DurationWindow()
    const timer = { context, request, source, target, count: 0, errors: 0, totalMs: 0, durations }
    this.#timers.set(key, timer)
    this.#keys.set(context, (this.#keys.get(context) ?? new Set<string>()).add(key))
    return timer
  }

  #evictOldest(): void {
    let largest = new Set<string>()
    for (const keys of this.#keys.values()) if (keys.size > largest.size) largest = keys
    const [oldest] = largest
    this.#remove(largest, oldest!)
    this.#evicted++
  }

  #remove(keys: Set<string>, key: string): void {
    this.#recent.delete(this.#timers.get(key)!.request)
    keys.delete(key)
    this.#timers.delete(key)
  }
}
