/** Runs a process without a server, for `given`. It takes the same steps as in production, on a clock that only the test advances. */

import type { TaggedEvent } from '../../wire/generated/dcb.js'
import type { Decider, ScheduleOptions } from '../api.js'
import { checkDuration } from '../check.js'
import { encodeCriteria, matches } from '../events/criteria.js'
import { delayAfter } from '../events/retry-policy.js'
import { fromSequenced } from '../events/stored-events.js'
import { checkComplete } from '../model/handlers.js'
import { resolveOptions } from '../options.js'
import type { RunnableProcess } from '../projections/definition.js'
import type { Criteria, Duration, Message, NewEvent, StoredEvent } from '../types.js'
import { recordTypesOf } from './records.js'
import { EffectFailure, type Host } from './steps.js'

/** The most steps while no time passes. It ends a process that keeps reacting to its own events. */
const STEPS_MAX = 500

interface Delivery {
  readonly event: StoredEvent & { attempts?: number }
  /** The event's sequence key. */
  readonly key: string | undefined
  dueMs: number
}

export class Simulation {
  /** The commands that the process has dispatched. They all succeed. */
  readonly commands: Message[] = []
  readonly #schedules = new Map<string, { readonly event: NewEvent; readonly dueMs: number }>()
  readonly #deliveries: Delivery[] = []
  readonly #host: Host
  #nowMs = Date.now()
  /** How many events of the log have become deliveries. */
  #seen = 0

  constructor(
    private readonly process: RunnableProcess,
    private readonly log: readonly TaggedEvent[],
    decider: Decider,
    private readonly append: (event: NewEvent) => Promise<unknown>
  ) {
    checkComplete(process.name, process.handlers)
    const schedule = async (event: unknown, { key, at, after }: ScheduleOptions) => {
      const dueMs = at === undefined ? this.#nowMs + checkDuration('after', after) : Number(at)
      this.#schedules.set(key!, { event: event as NewEvent, dueMs })
      return { token: key! }
    }
    const cancelSchedule = async (which: object) =>
      void this.#schedules.delete((which as { key: string }).key)
    async function* source(criteria: Criteria, { from = 0 }) {
      const encoded = encodeCriteria(criteria)
      for (const [i, { event, tag }] of log.slice(from).entries())
        if (matches(encoded, event!.name, tag)) yield fromSequenced({ sequence: from + i, event })
    }
    const { clock } = resolveOptions({})
    this.#host = {
      events: { ...decider, source: source as never, schedule, cancelSchedule },
      commands: { dispatch: async command => this.commands.push(command) as never },
      clock: { now: () => this.#nowMs, after: (delayMs, task) => clock.after(delayMs, task) },
      closing: new AbortController().signal,
      report() {}
    }
  }

  /** Returns whether an event is one in which the process stores its own work. */
  isRecord({ event }: TaggedEvent): boolean {
    return Object.values(recordTypesOf(this.process.name)).includes(event!.name)
  }

  /** Handles the new events, and then each deadline and retry that falls due within the duration, at its time. */
  async advance(duration: Duration = 0): Promise<void> {
    const endMs = this.#nowMs + checkDuration('duration', duration)
    for (let steps = 0; ;) {
      const heads = this.#heads()
      const nextMs = Math.min(...[...heads, ...this.#schedules.values()].map(({ dueMs }) => dueMs))
      if (nextMs > endMs) break
      steps = nextMs > this.#nowMs ? 0 : steps + 1
      if (steps > STEPS_MAX) throw new Error(`${this.process.name} is still busy after ${STEPS_MAX} steps`)
      this.#nowMs = Math.max(this.#nowMs, nextMs)
      const delivery = heads.find(({ dueMs }) => dueMs <= this.#nowMs)
      await (delivery === undefined ? this.#publish(nextMs) : this.#deliver(delivery))
    }
    this.#nowMs = endMs
  }

  /** Returns the first unhandled event of each sequence key. */
  #heads(): Delivery[] {
    const { tag: key } = this.process.options.policy as { readonly tag: string }
    for (; this.#seen < this.log.length; this.#seen++) {
      const { event, tag } = this.log[this.#seen]!
      if (!this.process.handlers.has(event!.name)) continue
      const [lowest] = tag.flatMap(each => (`${each.key}` === key ? `${each.value}` : [])).sort()
      this.#deliveries.push({
        event: fromSequenced({ sequence: this.#seen, event }),
        key: lowest,
        dueMs: this.#nowMs
      })
    }
    return this.#deliveries.filter(each => this.#deliveries.find(({ key }) => key === each.key) === each)
  }

  /** A failed attempt of an effect is part of the story, unless it looks like a bug. Any other error fails the test. */
  async #deliver(delivery: Delivery): Promise<void> {
    const { event } = delivery
    const { event: reader, handle } = this.process.handlers.get(event.type)!
    const context = { event, context: 'default', signal: new AbortController().signal, host: this.#host }
    try {
      await handle(await reader.parse(event), context)
      this.#deliveries.splice(this.#deliveries.indexOf(delivery), 1)
    } catch (error) {
      if (!(error instanceof EffectFailure) || looksLikeBug(error.cause)) throw error
      event.attempts = (event.attempts ?? 0) + 1
      delivery.dueMs = this.#nowMs + delayAfter(event.attempts, this.process.effects.get(event.type)!)!
    }
  }

  #publish(dueMs: number): Promise<unknown> {
    const [key, { event }] = [...this.#schedules].find(([, schedule]) => schedule.dueMs === dueMs)!
    this.#schedules.delete(key)
    return this.append({ ...event, timestamp: this.#nowMs })
  }
}

/** `fetch` reports an outage with a `TypeError`. */
function looksLikeBug(error: unknown): boolean {
  const { name, message } = Object(error)
  return ['TypeError', 'ReferenceError'].includes(name) && message !== 'fetch failed'
}
