import { type Clock, yieldToEventLoop } from '../../../kernel/index.js'

/** The number of commands whose routing keys are remembered, and the most prefetches that reads can pay for in advance. */
const RECENT_KEYS = 8
const KEY_LENGTH_MAX = 256

/**
 * Loads an aggregate into the caches while a command for it is on its way to the handler. A routing key may name no aggregate, and a handler
 * may have a cache of its own, so each prefetch must be earned by a read of a recent routing key. A context has one prefetch at a time.
 */
export class AggregatePrefetcher {
  readonly #recent = new Array<string | undefined>(RECENT_KEYS).fill(undefined)
  #commands = 0
  #credit = 0
  #running: { readonly aggregateId: string; readonly done: Promise<void> } | undefined

  constructor(
    private readonly clock: Clock,
    private readonly load: (aggregateId: string) => Promise<void>
  ) {}

  commandSent(routingKey: string): void {
    if (routingKey.length > KEY_LENGTH_MAX) return
    this.#recent[this.#commands++ % RECENT_KEYS] = routingKey
    if (this.#credit === 0 || this.#running !== undefined) return
    this.#credit--
    // The command is sent first. The handler's own read reports any error.
    const done = yieldToEventLoop(this.clock)
      .then(() => this.load(routingKey))
      .catch(() => {})
      .then(() => (this.#running = undefined))
    this.#running = { aggregateId: routingKey, done }
  }

  /** Records a read of an aggregate's first events. Returns its prefetch if that is in progress, so that nothing is loaded twice. */
  reading(aggregateId: string): Promise<void> | undefined {
    const at = this.#recent.indexOf(aggregateId)
    if (at >= 0) {
      this.#recent[at] = undefined
      this.#credit = Math.min(RECENT_KEYS, this.#credit + 1)
    }
    return this.#running?.aggregateId === aggregateId ? this.#running.done : undefined
  }
}
