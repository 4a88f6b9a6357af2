import { ServerError } from '../../wire/index.js'
import { peekName } from '../client-text.js'
import { type ClientRegistry, clientStreamId } from '../clients/client-registry.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { invalidResponseFailure, type MessageFailure } from './error-response.js'
import { Handler, type HandlerOwner, type RegistrationRequest } from './handler.js'

/** Field number of `request_identifier` in `CommandResponse` and `QueryResponse`. */
const REQUEST_IDENTIFIER_FIELD = 7

/** Maximum number of command or query names that one stream may register. */
export const REGISTRATIONS_MAX = 10_000

/** A registration request as a client sends it. */
export interface ClientRegistrationRequest extends RegistrationRequest {
  readonly clientId: string
  readonly componentName: string
}

/** The routing state of one context, as seen by its local handlers. */
export interface StreamOwner<S> extends HandlerOwner<S> {
  readonly shared: { readonly clients: ClientRegistry; randomId(): string }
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
  protected abstract override readonly owner: StreamOwner<this>
  #componentName: string | undefined
  #isClosed = false

  constructor(protected readonly out: OutboundStream) {
    super()
  }

  get componentName(): string {
    return this.#componentName ?? ''
  }

  get tags(): ReadonlyMap<string, string> {
    return this.owner.shared.clients.tagsOf(this.context, this.clientId)
  }

  get isMoving(): boolean {
    return this.owner.shared.clients.isMoving(this.clientId)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Registers the stream for a command or query name. Throws AXONIQ-1900 if it already has `REGISTRATIONS_MAX` other names. */
  subscribe(request: ClientRegistrationRequest): void {
    if (this.#isClosed) return
    this.#identify(request.clientId)
    this.#componentName ??= request.componentName
    if (this.byName.size >= REGISTRATIONS_MAX && !this.handles(request.name)) {
      const message = `Cannot register ${request.name}: ${this.clientId} has reached the limit of ${REGISTRATIONS_MAX} ${this.kind} names on one stream.`
      throw new ServerError('AXONIQ-1900', message)
    }
    this.register(request)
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

  /** Cleans up after the call has ended: removes the registrations first, then reroutes or fails the unfinished messages. */
  close(reason: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.unsubscribeAll()
    this.owner.streamClosed(this, reason)
  }

  /** Closes the stream and ends the call, with `error` if one is given. */
  terminate(reason: string, error?: unknown): void {
    if (this.#isClosed) return
    this.close(reason)
    if (error === undefined) this.out.end()
    else this.out.fail(error)
  }

  protected recordResponse(): void {
    this.responses++
    this.sentSinceResponse = 0
  }

  /** Sets the client id. The stream keeps the first id that it receives and ignores later ids. */
  #identify(clientId: string): void {
    if (this.streamId !== '') return
    this.clientId = clientId
    this.streamId = clientStreamId(clientId, this.owner.shared.randomId())
  }
}
