import { checkEvents, ServerError, scanEvent } from '../../../wire/index.js'
import { checkAggregate, checkSize } from '../../append/append-limits.js'
import type { ContextStore } from '../../context-store.js'
import { encodeEntry } from '../../entry.js'
import { throwIfRefused } from '../../storage-error.js'
import { encodeScheduleBody, encodeTokenBody, ScheduleEntry } from './schedule-entries.js'

/** Schedule tokens are never longer. A longer one is treated like any unknown token, which is no error. */
const TOKEN_CHARACTERS_MAX = 255

/** The operations of the service EventScheduler. */
export class ScheduleCalls {
  constructor(private readonly store: ContextStore) {}

  /** EventScheduler.ScheduleEvent and RescheduleEvent; returns the token of the new entry. */
  async schedule(dueMs: number, event: Buffer, replaces = ''): Promise<string> {
    const { isDomainEvent, aggregateIdentifier, sequenceNumber } = scanEvent(event)
    checkEvents([event])
    throwIfRefused(checkSize(1, event.length, this.store.limits))
    if (isDomainEvent) throwIfRefused(checkAggregate(aggregateIdentifier, sequenceNumber))
    const token = this.store.options.randomId()
    const known = replaces.length > TOKEN_CHARACTERS_MAX ? '' : replaces
    await this.#propose(
      ScheduleEntry.schedule,
      ...encodeScheduleBody({ token, replaces: known, dueMs, event })
    )
    return token
  }

  /** EventScheduler.CancelScheduledEvent: an unknown token is no error. */
  async cancel(token: string): Promise<void> {
    await this.#propose(ScheduleEntry.cancel, encodeTokenBody(token))
  }

  /** Publishes a due event now. Resolves with the reason when it can never be published. */
  async fire(token: string): Promise<ServerError | undefined> {
    const result = await this.#propose(ScheduleEntry.fire, encodeTokenBody(token))
    if (result instanceof ServerError) return result
    this.store.stats.appends.rate.mark()
    return undefined
  }

  #propose(kind: number, ...body: Buffer[]): Promise<unknown> {
    return this.store.propose(encodeEntry(this.store.header(kind), ...body))
  }
}
