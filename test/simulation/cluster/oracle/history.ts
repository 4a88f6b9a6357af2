import { reasonOf } from '../../../../src/kernel/index.js'
import { demand } from '../../world/violation.js'
import type { VirtualClock } from '../../world/virtual-clock.js'

/** An event that a client has sent, and what is known about its outcome. Times are true times on the virtual clock. */
export class EventRecord {
  /** The outcome is `unknown` until there is a response, or if the response is inconclusive. */
  outcome: 'unknown' | 'acknowledged' | 'rejected' = 'unknown'
  token: number | undefined
  /** Whether the event was scheduled. Such an event counts as acknowledged once a client has read it. */
  isScheduled = false
  /** For a scheduled event: the stamp that the server takes it to have, which the client does not really add. */
  scheduledStamp = ''
  /** What the plugin of the trigger `plugins` has added to the event. */
  stamp: string | undefined
  /** Whether a fault has destroyed its last copy. */
  isDestroyed = false
  /** Whether an operator has exported it from a quarantine entry, so that the cluster no longer has to retain a copy. */
  isExported = false
  /** Whether the context may lack the event after quorum-loss recovery or a quorum rollback. Its copies must still be retained. */
  isAbandoned = false
  /** How far its transformation has progressed, according to the responses that the operator received. */
  transformation: 'none' | 'ordered' | 'applied' | 'compacted' = 'none'
  /** Whether a DCB snapshot has its content. It is `pending` unless that was acknowledged, and `forbidden` once the event is to be masked. */
  snapshot: 'none' | 'pending' | 'stored' | 'forbidden' = 'none'
  /** The error that has promised the client that the event is not stored. */
  #refusal: string | undefined
  /** Where the event has been seen as a stored event. */
  #storedIn: string | undefined

  constructor(
    readonly id: number,
    readonly history: History,
    /** The aggregate id or the tag of a DCB entity, or an empty string if the event has neither. */
    readonly entity: string,
    readonly sequence: number,
    readonly sentAtMs: number
  ) {}

  /** Whether an operator's command or a retention policy allows the event to be deleted. */
  get isDeletable(): boolean {
    return this.history.isErasureOrdered || this.sentAtMs <= this.history.expiredAtMs
  }

  get needsCopy(): boolean {
    // The journal stores scheduled events in a different form, which the oracle's parser does not recognize.
    return this.entity !== '' && this.#mustExist && !this.isExported
  }

  get mustBeReadable(): boolean {
    return this.#mustExist && !this.isAbandoned
  }

  get #mustExist(): boolean {
    return this.outcome === 'acknowledged' && !this.isDestroyed && !this.isDeletable
  }

  /** Records that the client was told that the event is not stored. */
  refuse(error: unknown): void {
    this.#refusal = reasonOf(error)
    this.#checkRefusal()
    if (this.outcome === 'unknown') this.outcome = 'rejected'
  }

  foundIn(place: string): void {
    this.#storedIn = place
    this.#checkRefusal()
  }

  /** Quorum-loss recovery or a rollback may continue from a log that lacks the entry which overwrote this event's, so it voids a refusal. */
  #checkRefusal(): void {
    demand(
      this.#refusal === undefined || this.#storedIn === undefined || this.isAbandoned,
      'definite refusals',
      () => `${this} is in ${this.#storedIn}, but its append was refused: ${this.#refusal}`
    )
  }

  toString(): string {
    return `event ${this.id} (${this.history.name}, ${this.entity || 'no entity'}/${this.sequence}, token ${this.token ?? 'unknown'})`
  }
}

/** The events of one context, from its creation to its deletion. A preserved context continues its history. */
export class History {
  readonly events: EventRecord[] = []
  /** Whether the operator has requested the deletion or purge of the context. */
  isErasureOrdered = false
  /** Whether a former member may have a replica that erasure cannot reach. */
  hasOrphanedReplicas = false
  /** Incremented whenever events are abandoned. Reads that span an increment are not checked. */
  epoch = 0
  /** The shortest retention time that may be deleting events now. */
  #retentionMs = Number.POSITIVE_INFINITY
  #expiredAtMs = Number.NEGATIVE_INFINITY
  readonly #byToken = new Map<number, EventRecord>()
  readonly #byEntity = new Map<string, EventRecord[]>()

  constructor(
    readonly name: string,
    readonly isDcb: boolean,
    private readonly clock: VirtualClock
  ) {}

  get retentionMs(): number {
    return this.#retentionMs
  }

  set retentionMs(retentionMs: number) {
    this.#expiredAtMs = this.expiredAtMs
    this.#retentionMs = retentionMs
  }

  /** Events sent up to this time have exceeded a retention time while it was in effect. */
  get expiredAtMs(): number {
    return Math.max(this.#expiredAtMs, this.clock.now - this.#retentionMs)
  }

  add(event: EventRecord): void {
    this.events.push(event)
    this.#byEntity.set(event.entity, [...this.eventsOf(event.entity), event])
  }

  eventsOf(entity: string): readonly EventRecord[] {
    return this.#byEntity.get(entity) ?? []
  }

  at(token: number): EventRecord | undefined {
    return this.#byToken.get(token)
  }

  /** Records that a client has learned that the event is stored, either from the append response or by reading it. */
  stored(event: EventRecord, token?: number): void {
    demand(event.history === this, 'complete reads', () => `${this.name} has ${event} from another context`)
    event.foundIn('a response')
    if (event.outcome !== 'acknowledged') this.#checkSequence(event)
    event.outcome = 'acknowledged'
    if (token === undefined || event.isAbandoned) return
    const other = this.#byToken.get(token) ?? event
    demand(
      other === event,
      'token matches position',
      () => `${event} is at token ${token}, which belongs to ${other}`
    )
    demand((event.token ?? token) === token, 'appended once', () => `${event} is also at token ${token}`)
    event.token = token
    this.#byToken.set(token, event)
  }

  abandon(events: readonly EventRecord[]): void {
    this.epoch++
    for (const event of events) {
      event.isAbandoned = true
      if (event.token !== undefined) this.#byToken.delete(event.token)
      event.token = undefined
    }
  }

  #checkSequence(event: EventRecord): void {
    if (event.entity === '' || event.isAbandoned) return
    const rival = this.eventsOf(event.entity).find(
      other => other.sequence === event.sequence && other.mustBeReadable
    )
    demand(
      rival === undefined,
      'gapless sequence numbers',
      () => `${event} has the same sequence number as ${rival}`
    )
  }
}
