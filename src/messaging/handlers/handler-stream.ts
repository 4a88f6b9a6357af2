import type { Scheduler } from '../../kernel/index.js'
import { identityOf, overloadError, ServerError } from '../../wire/index.js'
import { checkName, NAME_CHARACTERS_MAX, peekName, truncate } from '../client-text.js'
import { type ClientRegistry, clientStreamId, type Move } from '../clients/client-registry.js'
import { entriesOf } from '../clients/entry-quota.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { invalidResponseFailure, type MessageFailure } from './error-response.js'
import { Handler, type HandlerOwner, type RegistrationRequest, registrationBytes } from './handler.js'

/** Field number of `request_identifier` in `CommandResponse` and `QueryResponse`. */
const REQUEST_IDENTIFIER_FIELD = 7

/** Maximum number of command or query names that one stream may register. */
export const REGISTRATIONS_MAX = 10_000

/** Maximum number of streams of one kind with the same client id. All are advertised again whenever that client connects. */
const STREAMS_PER_CLIENT_MAX = 1000
/** A stream counts as this many registrations, because routing a message considers each stream, with its tags and virtual nodes. */
const STREAM_ENTRIES = 5
/** A stream with more registrations is closed in steps, because each removal is reported to all other nodes. */
const CLOSED_AT_ONCE_MAX = 500

/** A registration request as a client sends it. */
export interface ClientRegistrationRequest extends RegistrationRequest {
  readonly clientId: string
  readonly componentName: string
}

/** The routing state of one context, as seen by its local handlers. */
export interface StreamOwner<S> extends HandlerOwner<S> {
  /** The number of open streams that have identified themselves with each client id. */
  readonly streamsPerClient: Map<string, number>
  readonly shared: { readonly clients: ClientRegistry; readonly scheduler: Scheduler; randomId(): string }
  /** Processes a `CommandResponse` or a `QueryResponse`. */
  responded(stream: S, response: Buffer): void
  /** Fails the message with the id `requestId`, because its handler has sent an invalid response. */
  responseRefused(stream: S, requestId: string, failure: MessageFailure): void
  streamClosed(stream: S, reason: string): void
}

/** The open stream of a handler that is connected to this node. Once it is closed, further input from the client is ignored. */
export abstract class HandlerStream extends Handler {
  readonly node = undefined
  /** The client id and the stream id. Both are empty until the client has identified itself. */
  clientId = ''
  streamId = ''
  /** Number of responses and completions that the client has sent, including late ones. */
  responses = 0
  readonly caller: string | undefined
  protected abstract override readonly owner: StreamOwner<this>
  #componentName: string | undefined
  #isClosed = false
  /** The reconnect request that preceded this stream, if there was one. It was meant for the client's earlier streams. */
  #earlierMove: Move | undefined
  /** What the stream itself counts as. */
  #ownEntries = 0

  constructor(protected readonly out: OutboundStream) {
    super()
    this.caller = identityOf(out.memory.owner)
  }

  get componentName(): string {
    return this.#componentName ?? ''
  }

  get tags(): ReadonlyMap<string, string> {
    // The client id is final only once the stream has an id.
    return this.streamId === '' ? new Map() : this.owner.shared.clients.tagsOf(this)
  }

  get isMoving(): boolean {
    return this.owner.shared.clients.isMoving(this.clientId, this.context)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Registers the stream for a command or query name. Throws AXONIQ-2001 for a name that is too long, and AXONIQ-1900 at a limit. */
  subscribe(request: ClientRegistrationRequest): void {
    if (this.#isClosed) return
    checkName(`${this.kind} name`, request.name)
    checkName('component name', request.componentName)
    this.#identify(request.clientId)
    this.#componentName ??= request.componentName
    if (this.byName.size >= REGISTRATIONS_MAX && !this.handles(request.name)) {
      const message = `Cannot register ${request.name}: ${this.clientId} has reached the limit of ${REGISTRATIONS_MAX} ${this.kind} names on one stream.`
      throw new ServerError('AXONIQ-1900', message)
    }
    // Result names are only displayed, and those of nested generic types can be long.
    const resultName = truncate(request.resultName ?? '', NAME_CHARACTERS_MAX)
    this.register({ ...request, resultName })
  }

  /** Whether the client still has to respond to a message. It must respond to every command, but not to a cancelled query. */
  get hasUnfinishedMessages(): boolean {
    return this.sentSinceResponse > 0
  }

  addPermits(clientId: string, permits: number): void {
    if (this.#isClosed) return
    this.#identify(clientId)
    this.queue.addPermits(permits)
  }

  /** Processes a `CommandResponse` or a `QueryResponse` from the client. */
  respond(response: Buffer): void {
    this.recordResponse()
    if (!this.#isClosed) this.owner.responded(this, response)
  }

  /** Tells the caller that the client's response is invalid. Otherwise the caller would wait until its message times out. */
  refuseResponse(response: Buffer, error: unknown): void {
    if (this.#isClosed) return
    const requestId = peekName(response, REQUEST_IDENTIFIER_FIELD)
    this.owner.responseRefused(this, requestId, invalidResponseFailure(this, error))
  }

  /** Resumes delivery after the transport has drained. */
  resume(): void {
    if (!this.#isClosed) this.queue.resume()
  }

  /** Cleans up after the call has been cancelled or its connection has closed. A client that was asked to reconnect may leave that way. */
  close(reason: string): void {
    if (this.#isClosed) return
    const move = this.owner.shared.clients.moveOf(this.clientId, this.context)
    if (move === undefined || move === this.#earlierMove) this.markLost()
    this.cleanUp(reason)
  }

  /** Closes the stream and ends the call: with `error` if the server cuts the client off, and without if the client has finished. */
  terminate(reason: string, error?: unknown): void {
    if (this.#isClosed) return
    if (error !== undefined) this.markLost()
    this.cleanUp(reason)
    if (error === undefined) this.out.end()
    else this.out.fail(error)
  }

  /** Sets `isLost`, unless the client has unsubscribed from everything. */
  markLost(): void {
    this.isLost ||= this.byName.size > 0
  }

  /** Removes the registrations first, then reroutes or fails the unfinished messages. */
  protected cleanUp(reason: string): void {
    this.#isClosed = true
    if (this.byName.size <= CLOSED_AT_ONCE_MAX) this.#finishClosing(reason)
    else void this.owner.shared.scheduler.forEach(this.context, this.#closeInSteps(reason))
  }

  protected recordResponse(): void {
    this.responses++
    this.sentSinceResponse = 0
  }

  protected countEntry(texts: readonly string[], change: 1 | -1): void {
    const entries = entriesOf(...texts, this.clientId, this.componentName)
    this.#count(change * entries, change * registrationBytes(texts))
  }

  /** Messages that are routed to the stream in the meantime stay in its queue, and are released with the others. */
  *#closeInSteps(reason: string): Iterable<void> {
    this.queue.hold(true)
    yield* this.unsubscribeInSteps()
    this.#finishClosing(reason)
  }

  #finishClosing(reason: string): void {
    this.unsubscribeAll()
    this.#count(-this.#ownEntries, 0)
    this.owner.streamClosed(this, reason)
    this.releaseAccount()
  }

  /** Changes the stream's use of the `EntryQuota` and of memory. Throws AXONIQ-1900, and changes neither, if one has no room. */
  #count(entries: number, bytes: number): void {
    const { memory } = this.out
    if (bytes > 0 && !memory.fits(bytes)) throw overloadError(memory, bytes)
    this.owner.shared.clients.quota.change(this, 'handler registrations', entries)
    memory.charge(bytes)
  }

  /** Sets the client id. The stream keeps the first id that it receives and ignores later ids. */
  #identify(clientId: string): void {
    if (this.streamId !== '') return
    checkName('client id', clientId)
    const streams = this.owner.streamsPerClient.get(clientId) ?? 0
    if (streams >= STREAMS_PER_CLIENT_MAX) {
      const message = `The client id ${clientId} is already used by ${STREAMS_PER_CLIENT_MAX} ${this.kind} streams. Give each client its own id.`
      throw new ServerError('AXONIQ-1900', message)
    }
    const entries = STREAM_ENTRIES - 1 + entriesOf(clientId)
    this.#count(entries, registrationBytes([clientId]))
    this.#ownEntries = entries
    this.clientId = clientId
    this.#earlierMove = this.owner.shared.clients.moveOf(clientId, this.context)
    this.owner.streamsPerClient.set(clientId, streams + 1)
    this.streamId = clientStreamId(clientId, this.owner.shared.randomId())
  }
}
