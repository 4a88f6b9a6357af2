import {
  type ContentHolder,
  type Logger,
  type Reservation,
  retainableSlice,
  SlicePacker,
  withoutMessage
} from '../../kernel/index.js'
import { type CallRights, NO_RIGHTS } from '../access/call-rights.js'
import { readsContent } from '../access/operation.js'
import { admit, overloadError } from '../admission.js'
import { GrpcStatus } from '../grpc-status.js'
import { MalformedMessageError } from '../malformed-message-error.js'
import { ServerError, unknownOutcomeError } from '../server-error.js'
import { GrpcStatusError, streamClosedError, toCallStatus } from './call-status.js'
import { writeBatch } from './message-batch.js'
import { isWrite } from './methods.js'
import type {
  CallMetadata,
  GrpcMethod,
  MessageBatch,
  OversizeReader,
  ServerCall,
  StreamCall,
  StreamListener,
  StreamMethod,
  UnaryCall,
  UnaryMethod
} from './service-api.js'
import type { CallListener, TransportCall } from './transport-call.js'

export class MethodCounters {
  calls = 0
  active = 0
  /** Calls that the server ended with a status other than OK. */
  errors = 0
  /** Calls cancelled by the client or by a lost connection. */
  cancelled = 0
  messagesReceived = 0
  messagesSent = 0
}

export interface ServedMethod {
  readonly method: GrpcMethod
  readonly counters: MethodCounters
  /** The maximum size of a request message, if it is lower than the transport's. */
  readonly requestBytesMax?: number | undefined
  /** Set where the calls arrive, and not on a node that they are forwarded to, so that each is recorded once. */
  readonly isAudited?: boolean
}

/** Follows the calls of one connection. */
export interface CallObserver {
  opened(method: GrpcMethod): void
  /** Called when a stream has sent or received messages. */
  progressed(): void
  closed(method: GrpcMethod): void
}

/** Follows one audited call. Only the first outcome counts. */
export interface CallAudit {
  /** Called with each request message, before the service gets it. */
  received(message: Buffer): void
  succeeded(): void
  failed(error: unknown): void
  /** Called if the caller has gone, and the service will not report an outcome. */
  abandoned(): void
}

/** The port on which a call has arrived. */
export interface CallHost {
  readonly log: Logger
  /** Decides whether the call may reach its service, before any message is read. Throws or rejects to refuse it. */
  authorize(call: ServerCallBase): Promise<void> | void
  /** Returns the error to send for a call that has failed with `error`. */
  explain?(call: ServerCall, error: unknown): unknown
  observerOf?(peer: string, method: GrpcMethod): CallObserver | undefined
  auditOf?(call: ServerCallBase): CallAudit
}

/** Serves a call from a client, a peer or a plugin. */
export function serveCall(transport: TransportCall, served: ServedMethod, host: CallHost): void {
  const { method, counters } = served
  const call =
    method.kind === 'unary'
      ? new UnaryServerCall(transport, method, counters, host)
      : new StreamingServerCall(transport, method, counters, host)
  call.open(served)
}

/** The state machine of a call, between its transport and its service. It ends exactly once: either with a status, or by an abort. */
export abstract class ServerCallBase<Method extends GrpcMethod = GrpcMethod>
  implements ServerCall, CallListener, ContentHolder
{
  readonly path: string
  readonly context: string
  readonly metadata: CallMetadata
  readonly peer: string
  readonly memory: Reservation
  /** `CallHost.authorize` sets them, unless the transport knows them. */
  rights: CallRights
  /** Whether the call has failed for a reason other than its service's answer. */
  isBrokenOff = false
  protected readonly observer: CallObserver | undefined
  protected audit: CallAudit | undefined
  protected isPaused = false
  /** Whether the service has received the whole request. */
  protected hasRequest = false
  #isEnded = false
  #isAborted = false
  #unwatch: (() => void) | undefined

  constructor(
    readonly transport: TransportCall,
    readonly method: Method,
    protected readonly counters: MethodCounters,
    private readonly host: CallHost
  ) {
    this.path = method.path
    this.context = readContext(transport.metadata)
    this.metadata = transport.metadata
    this.peer = transport.peer
    this.memory = transport.memory
    this.rights = transport.rights ?? NO_RIGHTS
    counters.calls++
    counters.active++
    this.observer = host.observerOf?.(this.peer, method)
    this.observer?.opened(method)
  }

  get cancelled(): boolean {
    return this.#isAborted || (!this.#isEnded && this.transport.isAborted)
  }

  /** Whether either side has ended the call. */
  get isEnded(): boolean {
    return this.#isEnded
  }

  get mayHaveWritten(): boolean {
    return this.hasRequest && isWrite(this.method)
  }

  /** Authorizes the call before any message is read, then hands it to the service. */
  open({ requestBytesMax, isAudited }: ServedMethod): void {
    if (isAudited) this.audit = this.host.auditOf?.(this)
    this.memory.onEvict(reason => this.#evict(reason))
    if (readsContent(this.method.operation)) this.memory.holder = this
    try {
      const authorized = this.host.authorize(this)
      if (authorized === undefined) this.#admit()
      else this.#admitLater(authorized)
    } catch (error) {
      this.fail(error)
    }
    if (!this.#isEnded) this.transport.start(this, this.method.kind, requestBytesMax)
  }

  /** Interrupts the call if the caller's authorization for `context` is revoked. */
  watchRights(context: string | undefined): void {
    this.#unwatch = this.rights.hold(context, error => this.#interrupt(error))
  }

  fail(error: unknown): void {
    if (this.#isEnded) return
    if (error instanceof GrpcStatusError) {
      this.finish(error.status, error.message, undefined, error)
      return
    }
    if (!(error instanceof ServerError || error instanceof MalformedMessageError)) this.#report(error)
    const { status, description, errorCode } = toCallStatus(this.host.explain?.(this, error) ?? error)
    this.finish(status, description, errorCode, error)
  }

  *whileHolding(): Iterable<void> {
    yield* this.whileServiceHolds()
    yield* this.transport.whileHolding()
  }

  discard(): void {
    this.transport.discard()
  }

  abstract onMessage(message: Buffer): void
  abstract onEnd(): void
  abstract onDrain(): void
  /** Called when the call has passed all checks, before its messages are delivered. */
  protected abstract onAdmitted(): void
  /** Notifies the service, at most once, that the call was aborted. Returns true if the service is still working and will end the call. */
  protected abstract release(): boolean
  protected abstract whileServiceHolds(): Iterable<void>

  onError(error: Error): void {
    this.abort(error)
  }

  onAbort(): boolean {
    if (this.#isEnded) return false
    this.#isAborted = true
    this.#close()
    this.counters.cancelled++
    const isWorking = this.#release()
    if (!isWorking) this.audit?.abandoned()
    return isWorking
  }

  protected finish(status: GrpcStatus, description: string, errorCode?: string, cause?: unknown): void {
    if (this.#isEnded) return
    this.#close()
    if (status !== GrpcStatus.OK) this.counters.errors++
    if (status === GrpcStatus.OK) this.audit?.succeeded()
    else this.audit?.failed(cause)
    this.transport.finish(status, description, errorCode, cause)
    if (!this.memory.isClosed) detachFromService(this.transport)
  }

  /** Fails the call for a reason that did not originate in the service, then notifies the service. */
  protected abort(error: unknown): void {
    if (this.#isEnded) return
    this.isBrokenOff = true
    this.fail(error)
    this.#release()
  }

  /** Stops watching the caller's authorization. A later revocation no longer terminates the call. */
  protected unwatchRights(): void {
    this.#unwatch?.()
    this.#unwatch = undefined
  }

  /**
   * Aborts a call that may be at any stage, because its memory is needed or its caller's rights have been revoked. That does not undo a
   * write which the service has begun, whereas a refusal would imply that nothing was changed.
   */
  #interrupt(error: ServerError): void {
    this.abort(this.mayHaveWritten ? unknownOutcomeError('the call was interrupted', error) : error)
  }

  #evict(reason: string): void {
    this.#interrupt(new ServerError('AXONIQ-1900', reason))
    this.transport.evict(reason)
  }

  /** Pauses the call during asynchronous authorization, so that flow control holds back its messages. */
  #admitLater(authorized: Promise<void>): void {
    this.transport.pause(true)
    authorized
      .then(() => {
        if (!this.#isEnded) this.#admit()
        if (!this.#isEnded && !this.isPaused) this.transport.resume()
      })
      .catch((error: unknown) => this.abort(error))
  }

  #admit(): void {
    admit(this.memory)
    this.onAdmitted()
  }

  #release(): boolean {
    try {
      return this.release()
    } catch (error) {
      this.#report(error)
      return false
    }
  }

  /** Logs an unexpected error from a service, which indicates a bug. */
  #report(error: unknown): void {
    const { path, context, peer } = this
    // Any other service is a plugin's, whose error may quote data. The caller gets the message.
    const err = /^\/(io\.axoniq|myelin|grpc)\./.test(path) ? error : withoutMessage(error)
    this.host.log.error({ err, path, context, peer }, 'call failed unexpectedly')
  }

  #close(): void {
    this.unwatchRights()
    this.#isEnded = true
    this.counters.active--
    this.observer?.closed(this.method)
  }
}

/** A unary call. The request is passed to the service when the client half-closes. */
class UnaryServerCall extends ServerCallBase<UnaryMethod> implements UnaryCall {
  #request: Buffer | undefined
  #cancelListener: (() => void) | undefined
  /** Whether the service has received the request and not yet responded. */
  #isHandling = false

  protected override onAdmitted(): void {}

  onMessage(message: Buffer): void {
    this.counters.messagesReceived++
    if (this.#request === undefined) this.#hold(message)
    else this.fail(messageCountError('more than one'))
  }

  onEnd(): void {
    const request = this.#request
    this.#releaseRequest()
    if (this.isEnded || this.cancelled) return
    // The caller was authorized when the request arrived, so it gets the result even if its rights are revoked now.
    this.unwatchRights()
    if (request === undefined) this.fail(messageCountError('none'))
    else this.#handle(request)
  }

  onDrain(): void {}

  reply(message: Buffer): void {
    this.#isHandling = false
    if (this.isEnded) {
      this.audit?.succeeded()
      this.transport.release?.()
      return
    }
    const { transport, counters } = this
    if (!this.cancelled) {
      counters.messagesSent++
      transport.write(message)
    }
    this.finish(GrpcStatus.OK, 'OK')
  }

  override fail(error: unknown): void {
    this.#isHandling = false
    if (this.isEnded) {
      this.audit?.failed(error)
      this.transport.release?.()
    } else super.fail(error)
  }

  onCancel(listener: () => void): void {
    if (this.cancelled) listener()
    else this.#cancelListener = listener
  }

  protected override finish(
    status: GrpcStatus,
    description: string,
    errorCode?: string,
    cause?: unknown
  ): void {
    this.#releaseRequest()
    super.finish(status, description, errorCode, cause)
  }

  /** Returns true if the handler is running and has no cancel listener. Such a handler keeps working until it has a response. */
  protected override release(): boolean {
    this.#releaseRequest()
    const listener = this.#cancelListener
    this.#cancelListener = undefined
    listener?.()
    return listener === undefined && this.#isHandling
  }

  protected override *whileServiceHolds(): Iterable<void> {
    while (this.#isHandling && !this.isEnded) yield
  }

  /** Runs the handler, so that an exception fails only this call. */
  #handle(request: Buffer): void {
    this.#isHandling = true
    this.hasRequest = true
    this.audit?.received(request)
    try {
      this.method.handle(request, this)
    } catch (error) {
      this.abort(error)
    }
  }

  /** Buffers the request until the half-close arrives. */
  #hold(request: Buffer): void {
    if (this.memory.tryCharge(request.length)) this.#request = retainableSlice(request)
    else this.fail(overloadError(this.memory, request.length))
  }

  #releaseRequest(): void {
    if (this.#request !== undefined) this.memory.release(this.#request.length)
    this.#request = undefined
  }
}

/** A client-streaming, server-streaming or bidirectional call. */
class StreamingServerCall extends ServerCallBase<StreamMethod> implements StreamCall {
  #listener: StreamListener | undefined
  #packer: SlicePacker | undefined
  #received = 0
  #isHalfClosed = false

  protected override onAdmitted(): void {
    this.#listener = this.method.open(this)
  }

  onMessage(message: Buffer): void {
    this.counters.messagesReceived++
    this.#received++
    this.audit?.received(message)
    this.observer?.progressed()
    if (this.#received > 1 && this.method.kind === 'serverStream') {
      this.abort(messageCountError('more than one'))
      return
    }
    try {
      if (this.method.kind === 'serverStream' && !this.method.chargesRequest)
        admit(this.memory, message.length)
      this.hasRequest = this.method.kind === 'serverStream'
      this.#listener?.onMessage(this.#retainable(message))
    } catch (error) {
      this.abort(error)
    }
  }

  onOversize(error: Error): OversizeReader | undefined {
    try {
      return this.#listener?.onOversize?.(error)
    } catch (refusal) {
      this.abort(refusal)
      return undefined
    }
  }

  onEnd(): void {
    if (this.isEnded || this.cancelled) return
    this.#isHalfClosed = true
    this.hasRequest = true
    if (this.#received === 0 && this.method.kind === 'serverStream') this.abort(messageCountError('none'))
    else this.#guarded(() => this.#listener?.onHalfClose())
  }

  onDrain(): void {
    if (!this.isEnded && !this.cancelled) this.#guarded(() => this.#listener?.onDrain?.())
  }

  write(message: Buffer): boolean {
    if (this.isEnded || this.cancelled) return true
    this.counters.messagesSent++
    this.observer?.progressed()
    return this.transport.write(message)
  }

  writeBatch(batch: MessageBatch): boolean {
    if (this.isEnded || this.cancelled || batch.count === 0) return true
    this.counters.messagesSent += batch.count
    this.observer?.progressed()
    return writeBatch(this.transport, batch)
  }

  get unsentBytes(): number | undefined {
    return this.transport.unsentBytes
  }

  /** Enforces `StreamMethod.isEndless`. For a forwarded call, that is left to the node that the client is connected to. */
  end(): void {
    const { kind, isEndless, mayComplete } = this.method
    // The client of a server stream half-closes with its request, which says nothing about when the responses should end.
    const isRequested = this.#isHalfClosed && kind !== 'serverStream'
    if (isEndless && !mayComplete && !isRequested && !this.transport.isFromPeer)
      this.fail(streamClosedError())
    else this.finish(GrpcStatus.OK, 'OK')
  }

  pause(): void {
    this.isPaused = true
    this.transport.pause()
  }

  resume(): void {
    this.isPaused = false
    // Do not resume during `open`. Messages may have been buffered during authentication, and there is no listener for them yet.
    if (this.#listener !== undefined) this.transport.resume()
    else queueMicrotask(() => this.isPaused || this.transport.resume())
  }

  protected override release(): boolean {
    this.#listener?.onCancel()
    this.#listener = undefined
    return false
  }

  protected override *whileServiceHolds(): Iterable<void> {
    for (const _ of this.#listener?.whileHolding?.() ?? []) {
      if (this.isEnded) return
      yield
    }
  }

  /** Runs service code and catches its exceptions, so that they fail only this call. */
  #guarded(run: () => void): void {
    try {
      run()
    } catch (error) {
      this.abort(error)
    }
  }

  /**
   * A service may retain the message that opens a call, all messages of a client stream, and all messages from a peer. The others are rarely
   * worth a copy. A peer sends a client stream in one piece, so its messages need no packing.
   */
  #retainable(message: Buffer): Buffer {
    if (this.#received === 1 || this.transport.isFromPeer) return retainableSlice(message)
    if (this.method.kind !== 'clientStream') return message
    this.#packer ??= new SlicePacker(this.memory)
    return this.#packer.pack(message)
  }
}

/**
 * The transport keeps an ended call until the client has read its response. The call's eviction listener would keep the service's state
 * alive for just as long, including the request, which is no longer charged.
 */
function detachFromService(call: TransportCall): void {
  call.memory.onEvict(reason => call.evict(reason))
  call.memory.holder &&= call
}

function readContext(metadata: CallMetadata): string {
  return metadata.get('axoniq-context') || metadata.get('context') || 'default'
}

function messageCountError(received: 'none' | 'more than one'): GrpcStatusError {
  const message = `The method expects one request message but received ${received}`
  return new GrpcStatusError(GrpcStatus.INTERNAL, message)
}
