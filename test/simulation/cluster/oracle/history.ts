import { demand } from '../../world/violation.js'
import type { VirtualClock } from '../../world/virtual-clock.js'

/** What a client has sent, and what it was told. Times are true times of the virtual clock. */
export class EventRecord {
  /** `unknown`: there is no answer yet, or the answer leaves it open. */
  outcome: 'unknown' | 'acknowledged' | 'rejected' = 'unknown'
  token: number | undefined
  /** A scheduled event counts as acknowledged once a client has read it. */
  isScheduled = false
  /** A fault has destroyed its last copy. */
  isDestroyed = false
  /** The context may lack it, because of a quorum-loss recovery or a rolled-back quorum. Its copies must still be kept. */
  isAbandoned = false
  /** How far a transformation of it has come, as far as the operator was told. */
  transformation: 'none' | 'ordered' | 'applied' | 'compacted' = 'none'

  constructor(
    readonly id: number,
    readonly history: History,
    /** An aggregate, or the tag of a DCB entity. Empty: none. */
    readonly entity: string,
    readonly sequence: number,
    readonly sentAtMs: number
  ) {}

  /** An operator's order or policy allows that it is deleted. */
  get isDeletable(): boolean {
    return this.history.isErasureOrdered || this.sentAtMs <= this.history.expiredAtMs
  }

  get needsCopy(): boolean {
    // The journal has a scheduled event in another form, which the parser of the oracle does not know.
    return this.entity !== '' && this.#mustExist
  }

  get mustBeReadable(): boolean {
    return this.#mustExist && !this.isAbandoned
  }

  get #mustExist(): boolean {
    return this.outcome === 'acknowledged' && !this.isDestroyed && !this.isDeletable
  }

  toString(): string {
    return `event ${this.id} (${this.history.name}, ${this.entity || 'no entity'}/${this.sequence}, token ${this.token ?? 'unknown'})`
  }
}

/** The events of one context, from its creation to its deletion. A preserved context continues its history. */
export class History {
  readonly events: EventRecord[] = []
  /** The context may be deleted or purged by now. */
  isErasureOrdered = false
  /** A former member may keep a copy that erasure cannot reach. */
  hasDetachedCopies = false
  /** Rises when events are abandoned. Reads that overlap with that are not checked. */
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

  /** Events that were sent up to this time have been older than a retention time while it was set. */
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

  /** A client was told that the event is stored: by the answer to its append, or by reading it. */
  stored(event: EventRecord, token?: number): void {
    demand(event.history === this, 'complete answers', () => `${this.name} has ${event} of another context`)
    demand(event.outcome !== 'rejected', 'appended once', () => `${event} was rejected, and is stored`)
    if (event.outcome !== 'acknowledged') this.#checkSequence(event)
    event.outcome = 'acknowledged'
    if (token === undefined || event.isAbandoned) return
    const other = this.#byToken.get(token) ?? event
    demand(other === event, 'token is place', () => `${event} is at token ${token}, where ${other} was`)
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
    demand(rival === undefined, 'sequence without holes', () => `${event} is stored beside ${rival}`)
  }
}
