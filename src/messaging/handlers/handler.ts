import type { Reservation } from '../../kernel/index.js'
import type { PermitQueue } from '../flow/permit-queue.js'

const DEFAULT_LOAD_FACTOR = 100

/** Maximum number of result names that are stored for one query of one handler. */
export const RESULT_NAMES_MAX = 100

/** Estimated memory of a registration with its route, or of a stream's identity, without their texts. */
const REGISTRATION_BYTES = 1024
/** A character takes up to two bytes, and some texts are copied into keys. */
const CHARACTER_BYTES = 4
const TAG_BYTES = 128

/** Estimates the memory of a registration, a handler or a client with these texts and tags. */
export function registrationBytes(texts: readonly string[], tags: Iterable<[string, string]> = []): number {
  let bytes = REGISTRATION_BYTES
  for (const { length } of texts) bytes += length * CHARACTER_BYTES
  for (const [key, value] of tags) bytes += TAG_BYTES + (key.length + value.length) * CHARACTER_BYTES
  return bytes
}

export type MessageKind = 'command' | 'query'

/** A client's request to handle a named command or query. It is sent to other nodes as JSON, so its members must not be renamed. */
export interface RegistrationRequest {
  readonly name: string
  /** Commands only: the handler's weight on the hash ring. Defaults to 100 if absent or 0. */
  readonly loadFactor?: number
  /** Queries only: the name of the result type. */
  readonly resultName?: string
}

/** Records that a stream handles a named command or query. */
export interface HandlerRegistration {
  readonly kind: MessageKind
  readonly context: string
  /** The command or query name. */
  readonly name: string
  readonly clientId: string
  readonly clientStreamId: string
  readonly componentName: string
  /** The handler's weight on the hash ring; 0 for queries. */
  readonly loadFactor: number
  /** The result type name from the most recent registration; empty for commands. */
  readonly resultName: string
}

/** Receives registration changes in order. When a load factor changes, the registration is reported as added again. */
export interface RegistrationListener {
  handlerAdded(registration: HandlerRegistration): void
  handlerRemoved(registration: HandlerRegistration): void
}

/** Lists the command registrations or the query registrations. */
export interface HandlerDirectory {
  /** Returns the current registrations of a context, including those on other nodes. */
  registrations(context: string): Iterable<HandlerRegistration>
}

/** The routing state of one context, as seen by its handlers. */
export interface HandlerOwner<H> {
  readonly kind: MessageKind
  /** The context name. */
  readonly name: string
  /** Opens the reservation for a message in the named queue. */
  reserve(queueName: string, caller: string | undefined): Reservation
  /** Called for every registration request, even if the handler has already registered the same name. */
  subscribed(handler: H, registration: HandlerRegistration): void
  unsubscribed(handler: H, registration: HandlerRegistration): void
}

/** A client stream that receives commands or queries. It is connected to this node (`HandlerStream`) or another node (`RemoteHandler`). */
export abstract class Handler {
  abstract readonly clientId: string
  abstract readonly streamId: string
  abstract readonly componentName: string
  /** The identity of the handler's application. Undefined without access control, or if its node does not report it. */
  abstract readonly caller: string | undefined
  /** The client's tags. */
  abstract readonly tags: ReadonlyMap<string, string>
  /** Whether the client was asked to reconnect, and is therefore expected to register again. */
  abstract readonly isMoving: boolean
  /** The node that the client is connected to, or undefined for this node. */
  abstract readonly node: string | undefined
  /** Messages waiting for permits. All handlers on the same remote node share one queue. */
  abstract readonly queue: PermitQueue<unknown>
  protected abstract readonly owner: HandlerOwner<this>
  protected readonly byName = new Map<string, HandlerRegistration>()
  /** Number of commands or queries that were sent to the handler since it last responded. Meaningful only for a local handler. */
  sentSinceResponse = 0
  /** Whether the stream has ended without its client leaving in order, so that messages from the client may be missing. */
  isLost = false
  /** The result names of each registration. A command has one, which is empty. */
  readonly #resultNames = new Map<string, readonly string[]>()
  /** A reservation in the account of the queue. Forking it saves looking up that account for each message. */
  #queueMemory: Reservation | undefined

  get kind(): MessageKind {
    return this.owner.kind
  }

  get context(): string {
    return this.owner.name
  }

  get registrations(): Iterable<HandlerRegistration> {
    return this.byName.values()
  }

  /** Opens the reservation for a message that is queued for this handler or awaits its response. */
  reserve(): Reservation {
    return this.queueMemory.fork()
  }

  /** The reservation for queued instructions that belong to no message. It closes when the handler is gone. */
  get queueMemory(): Reservation {
    this.#queueMemory ??= this.owner.reserve(`${this.streamId} (${this.kind} queue)`, this.caller)
    return this.#queueMemory
  }

  handles(name: string): boolean {
    return this.byName.has(name)
  }

  /** Returns the requests that recreate the registration of a name on another node. */
  requestsOf(name: string): RegistrationRequest[] {
    const { loadFactor } = this.byName.get(name)!
    if (this.kind === 'command') return [{ name, loadFactor }]
    return this.#resultNames.get(name)!.map(resultName => ({ name, resultName }))
  }

  /**
   * Adds or replaces the registration for a message name. A query has a single registration, even if it has several result names. Throws,
   * and changes nothing, if `countEntry` does.
   */
  register({ name, loadFactor, resultName = '' }: RegistrationRequest): void {
    const resultNames = this.#resultNames.get(name) ?? []
    if (!resultNames.includes(resultName) && resultNames.length < RESULT_NAMES_MAX) {
      this.countEntry([name, resultName], 1)
      this.#resultNames.set(name, resultNames.concat(resultName))
    }
    const registration: HandlerRegistration = {
      kind: this.kind,
      context: this.context,
      name,
      clientId: this.clientId,
      clientStreamId: this.streamId,
      componentName: this.componentName,
      loadFactor: this.kind === 'command' ? loadFactor || DEFAULT_LOAD_FACTOR : 0,
      resultName
    }
    this.byName.set(name, registration)
    this.owner.subscribed(this, registration)
  }

  /** Removes the registration for a message name, if there is one. */
  unsubscribe(name: string): void {
    const registration = this.byName.get(name)
    if (registration === undefined) return
    this.byName.delete(name)
    for (const resultName of this.#resultNames.get(name)!) this.countEntry([name, resultName], -1)
    this.#resultNames.delete(name)
    this.owner.unsubscribed(this, registration)
  }

  unsubscribeAll(): void {
    for (const name of [...this.byName.keys()]) this.unsubscribe(name)
  }

  /** Like `unsubscribeAll`, in steps. */
  *unsubscribeInSteps(): Iterable<void> {
    for (const name of this.byName.keys()) yield this.unsubscribe(name)
  }

  /** Lets the account of the queue go, once the handler is gone. */
  releaseAccount(): void {
    this.#queueMemory?.close()
  }

  /** Accounts for a name and result name that are added (1) or removed (-1). */
  protected abstract countEntry(texts: readonly string[], change: 1 | -1): void
}
