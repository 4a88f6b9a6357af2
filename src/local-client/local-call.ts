import type { CallFailure, ChannelCall, ChannelListener } from '../client/index.js'
import type { Clock, Reservation } from '../kernel/index.js'
import {
  type CallListener,
  type CallMetadata,
  contentErasedError,
  type TransportCall
} from '../wire/grpc/index.js'
import { type CallRights, GrpcStatus, ServerError, unknownOutcomeError } from '../wire/index.js'
import type { Caller } from './clients.js'

export type CallOrigin = Omit<Caller, 'signal'>

export interface LocalCallOptions {
  readonly clock: Pick<Clock, 'defer'>
  readonly messageBytesMax: number
  onClosed(): void
}

/** Each direction applies backpressure once this many bytes are queued. */
const QUEUED_BYTES_MAX = 64 * 1024
/** Counted for each message, so that the number of empty messages is bounded too. */
const MESSAGE_OVERHEAD_BYTES = 64

/**
 * One in-process call. The server sees a `TransportCall`, and the client sees `clientSide`. A request is charged to the caller until the
 * service gets it, and a response until the client asks for the next one.
 *
 * Requests and drains reach the service in a later turn of the event loop, as they would from a socket.
 * Otherwise, a plugin that makes one call after another would starve all other work.
 */
export class LocalCall implements TransportCall {
  readonly metadata: CallMetadata
  readonly peer: string
  readonly rights: CallRights
  readonly from: string | undefined
  readonly memory: Reservation
  isAborted = false
  unsentBytes = 0
  readonly #callerMemory: Reservation
  #messageBytesMax: number
  #service: CallListener | undefined
  /** Undefined once the call is closed. */
  #client: ChannelListener | undefined
  readonly #requests: (Buffer | 'halfClose')[] = []
  #requestBytes = 0
  readonly #responses: Buffer[] = []
  /** The size of the response that the client is working on. */
  #lentBytes = 0
  /** The number of responses that the client has finished with. */
  #doneCount = 0
  #outcome: { readonly failure: CallFailure | undefined } | undefined
  /** Whether the call is a write that the service has completed. */
  #hasWritten = false
  #isPulling = false
  #isPaused = false
  #isScheduled = false
  #clientAwaitsDrain = false
  #serviceAwaitsDrain = false

  readonly clientSide: ChannelCall = {
    write: message => this.#enqueue(message),
    end: () => void this.#enqueue('halfClose'),
    cancel: () => this.#close(),
    pull: () => {
      if (this.#lentBytes > 0) this.#doneCount++
      this.memory.release(this.#lentBytes)
      this.#lentBytes = 0
      this.#isPulling = true
      this.#respond()
    },
    // The client never has more than the response that it has pulled.
    pause() {},
    resume() {}
  }

  constructor(
    { context, rights, from, memory }: CallOrigin,
    client: ChannelListener,
    private readonly options: LocalCallOptions
  ) {
    this.metadata = { get: name => (name === 'axoniq-context' ? context : undefined) }
    this.peer = memory.owner.client
    this.rights = rights
    this.from = from
    this.memory = memory.fork()
    this.#callerMemory = memory
    this.#messageBytesMax = options.messageBytesMax
    this.#client = client
  }

  start(service: CallListener, _kind: unknown, messageBytesMax = this.#messageBytesMax): void {
    this.#messageBytesMax = Math.min(this.#messageBytesMax, messageBytesMax)
    this.#service = service
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#schedule()
  }

  write(message: Buffer): boolean {
    if (this.#client === undefined) return true
    this.#responses.push(message)
    this.unsentBytes += sizeOf(message)
    this.memory.charge(sizeOf(message))
    this.#serviceAwaitsDrain ||= this.unsentBytes >= QUEUED_BYTES_MAX
    this.#respond()
    return !this.#serviceAwaitsDrain
  }

  finish(status: GrpcStatus, description: string, errorCode = 'AXONIQ-0001'): void {
    this.#hasWritten = status === GrpcStatus.OK && this.#service?.mayHaveWritten === true
    this.#service = undefined
    this.#outcome = { failure: status === GrpcStatus.OK ? undefined : { errorCode, description } }
    this.#requests.length = 0
    this.memory.release(this.#requestBytes)
    this.#requestBytes = 0
    this.#client?.onDrain()
    this.#respond()
  }

  evict(): void {
    const reason = 'The responses were not read, and the node needs their memory'
    this.#dropResponses(this.#outcome?.failure ?? this.#interruption('AXONIQ-1900', reason))
  }

  *whileHolding(): Iterable<void> {
    // An HTTP route sends the response that it has taken piece by piece. Any other plugin has received it.
    const isSendingLent = this.#lentBytes > 0 && this.#callerMemory.holder !== undefined
    const endCount = this.#doneCount + this.#responses.length + Number(isSendingLent)
    while (this.#client !== undefined && this.#doneCount < endCount) yield
  }

  discard(): void {
    const { code, message } = contentErasedError()
    this.#dropResponses({ errorCode: code, description: message })
  }

  announceClosure(): void {
    this.#client?.onMove()
  }

  /** Ends the call as a lost connection would. */
  disconnect(): void {
    if (this.#outcome === undefined) this.#end(this.#interruption('AXONIQ-3001', 'The node is stopping'))
  }

  /** The client may be stuck on a response that it has received, so the HTTP request that it serves ends too. */
  #dropResponses(failure: CallFailure): void {
    const isHolding = this.#lentBytes > 0
    this.#end(failure)
    if (isHolding) this.#callerMemory.evict(failure.description)
  }

  #interruption(errorCode: string, description: string): CallFailure {
    if (!(this.#hasWritten || this.#service?.mayHaveWritten)) return { errorCode, description }
    const { code, message } = unknownOutcomeError('the call was interrupted', description)
    return { errorCode: code, description: message }
  }

  #enqueue(request: Buffer | 'halfClose'): boolean {
    if (this.#service === undefined) return true
    this.#requests.push(request)
    this.#requestBytes += sizeOf(request)
    this.memory.charge(sizeOf(request))
    this.#clientAwaitsDrain ||= this.#requestBytes >= QUEUED_BYTES_MAX
    this.#schedule()
    return !this.#clientAwaitsDrain
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.options.clock.defer(() => {
      this.#isScheduled = false
      this.#serve()
    })
  }

  #serve(): void {
    if (this.#serviceAwaitsDrain && this.#responses.length === 0) {
      this.#serviceAwaitsDrain = false
      this.#service?.onDrain()
    }
    let servedBytes = 0
    while (this.#service !== undefined && !this.#isPaused && this.#requests.length > 0) {
      if (servedBytes >= QUEUED_BYTES_MAX) {
        this.#schedule()
        return
      }
      const request = this.#requests.shift()!
      servedBytes += sizeOf(request)
      this.#requestBytes -= sizeOf(request)
      this.memory.release(sizeOf(request))
      this.#deliver(this.#service, request)
    }
    if (!this.#clientAwaitsDrain || this.#requests.length > 0) return
    this.#clientAwaitsDrain = false
    this.#client?.onDrain()
  }

  #deliver(service: CallListener, request: Buffer | 'halfClose'): void {
    if (request === 'halfClose') service.onEnd()
    else if (request.length <= this.#messageBytesMax) service.onMessage(request)
    else this.#deliverOversize(service, request)
  }

  #deliverOversize(service: CallListener, request: Buffer): void {
    const error = new ServerError(
      'AXONIQ-2001',
      `The message exceeds the maximum of ${this.#messageBytesMax} bytes (axoniq.axonserver.max-message-size)`
    )
    const reader = service.onOversize?.(error)
    if (reader === undefined) service.onError(error)
    reader?.push(request)
    reader?.end()
  }

  #respond(): void {
    if (this.#isPulling && this.#responses.length > 0) {
      const response = this.#responses.shift()!
      this.#isPulling = false
      this.#lentBytes = sizeOf(response)
      this.unsentBytes -= this.#lentBytes
      if (this.#serviceAwaitsDrain && this.#responses.length === 0) this.#schedule()
      this.#client?.onMessage(response)
    } else if (this.#outcome !== undefined && this.#responses.length === 0 && this.#lentBytes === 0)
      this.#end(this.#outcome.failure)
  }

  #end(failure: CallFailure | undefined): void {
    const client = this.#client
    this.#close()
    client?.onEnd(failure)
  }

  #close(): void {
    if (this.#client === undefined) return
    const service = this.#service
    this.#client = undefined
    this.#service = undefined
    this.isAborted = this.#outcome === undefined
    this.#requests.length = 0
    this.#responses.length = 0
    service?.onAbort()
    this.memory.close()
    this.options.onClosed()
  }
}

function sizeOf(message: Buffer | 'halfClose'): number {
  return message.length + MESSAGE_OVERHEAD_BYTES
}
