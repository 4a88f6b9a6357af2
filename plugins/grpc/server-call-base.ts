import type { Logger, Reservation } from '../../src/kernel/index.js'
import {
  type CallMetadata,
  type ContextGate,
  contextRefusal,
  type GrpcMethod,
  type ServerCall,
  toCallStatus
} from '../../src/wire/grpc/index.js'
import { type CallListener, GrpcStatusError, type TransportCall } from '../../src/wire/http2/index.js'
import {
  type AccessGate,
  admit,
  anonymousRights,
  CallRights,
  clientOf,
  GrpcStatus,
  type Identity,
  MalformedMessageError,
  ownerOf,
  ServerError
} from '../../src/wire/index.js'
import type { CallerRegistry } from './caller-registry.js'
import type { MethodCounters } from './method-table.js'

export interface ServerCallOptions {
  readonly log: Logger
  readonly gate?: ContextGate | undefined
  /** Undefined if access control is disabled, in which case every call is allowed. */
  readonly access?: AccessGate | undefined
  readonly callers: CallerRegistry
}

export type MethodInfo = Pick<GrpcMethod, 'path' | 'kind' | 'anyContext' | 'route' | 'operation'>

/** One call from headers to trailers. It ends exactly once: either the server sends a status or the call is aborted. */
export abstract class ServerCallBase implements ServerCall, CallListener {
  readonly path: string
  readonly context: string
  rights: CallRights
  protected isPaused = false
  #isEnded = false
  #isAborted = false
  #unwatch: (() => void) | undefined

  constructor(
    protected readonly call: TransportCall,
    private readonly subject: MethodInfo,
    protected readonly counters: MethodCounters,
    protected readonly options: ServerCallOptions
  ) {
    this.path = subject.path
    this.context = readContext(call.metadata)
    this.rights = anonymousRights(options.access)
    counters.calls++
    counters.active++
  }

  get metadata(): CallMetadata {
    return this.call.metadata
  }

  get peer(): string {
    return this.call.peer
  }

  get memory(): Reservation {
    return this.call.memory
  }

  get cancelled(): boolean {
    return this.#isAborted || (!this.#isEnded && this.call.isAborted)
  }

  /** Whether either side has ended the call. */
  protected get isEnded(): boolean {
    return this.#isEnded
  }

  /** Authorizes the caller and checks the context before any message is read, then hands the call to the service. */
  open(): void {
    this.memory.onEvict(reason => this.#evict(reason))
    try {
      const identity = this.#identify()
      if (identity instanceof Promise) this.#admitLater(identity)
      else this.#admit(identity)
    } catch (error) {
      this.fail(error)
    }
    if (!this.#isEnded) this.call.start(this, this.subject.kind)
  }

  fail(error: unknown): void {
    if (this.#isEnded) return
    if (error instanceof GrpcStatusError) {
      this.finish(error.status, error.message)
      return
    }
    if (!(error instanceof ServerError || error instanceof MalformedMessageError)) {
      this.options.log.error(
        { err: error, path: this.path, context: this.context },
        'call failed unexpectedly'
      )
    }
    const { status, description, errorCode } = toCallStatus(error)
    this.finish(status, description, errorCode)
  }

  abstract onMessage(message: Buffer): void
  abstract onEnd(): void
  abstract onDrain(): void
  /** Called when the call has passed all checks, before its messages are delivered. */
  protected abstract onAdmitted(): void
  /** Notifies the service, at most once, that the call was aborted. Returns true if the service is still working and will end the call. */
  protected abstract release(): boolean

  onError(error: Error): void {
    this.abort(error)
  }

  onAbort(): boolean {
    if (this.#isEnded) return false
    this.#isAborted = true
    this.#close()
    this.counters.cancelled++
    let isWorking = false
    this.guarded(() => {
      isWorking = this.release()
    })
    return isWorking
  }

  protected finish(status: GrpcStatus, description: string, errorCode?: string): void {
    if (this.#isEnded) return
    this.#close()
    if (status !== GrpcStatus.OK) this.counters.errors++
    this.call.finish(status, description, errorCode)
    detachFromService(this.call)
  }

  /** Fails the call for a reason that did not originate in the service, then notifies the service. */
  protected abort(error: unknown): void {
    if (this.#isEnded) return
    this.fail(error)
    this.guarded(() => this.release())
  }

  /** Aborts a call that may be at any stage, because its memory is needed or its caller's rights have been revoked. */
  protected interrupt(error: ServerError): void {
    this.abort(error)
  }

  /** Runs service code and catches its exceptions, so that they fail only this call. */
  protected guarded(run: () => void): void {
    try {
      run()
    } catch (error) {
      this.abort(error)
    }
  }

  /** Stops watching the caller's authorization. A later revocation no longer terminates the call. */
  protected unwatchRights(): void {
    this.#unwatch?.()
    this.#unwatch = undefined
  }

  #evict(reason: string): void {
    this.interrupt(new ServerError('AXONIQ-1900', reason))
    this.call.evict()
  }

  /** Authenticates the caller. Returns undefined if access control is disabled, the method is open to everyone, or the call is local. */
  #identify(): Identity | Promise<Identity> | undefined {
    const { access, callers } = this.options
    if (access === undefined || this.subject.operation === 'OPEN' || this.call.rights !== undefined)
      return undefined
    const { metadata, peer } = this.call
    return access.identify({
      token: metadata.get('axoniq-access-token') ?? metadata.get('access-token'),
      authorization: metadata.get('authorization'),
      certificate: callers.certificateOf(peer),
      from: peer.slice(0, peer.lastIndexOf(':'))
    })
  }

  /** Pauses the call during asynchronous authentication, so that flow control holds back its messages. */
  #admitLater(identified: Promise<Identity>): void {
    this.call.pause(true)
    identified
      .then(identity => {
        if (!this.#isEnded) this.#admit(identity)
        if (!this.#isEnded && !this.isPaused) this.call.resume()
      })
      .catch((error: unknown) => this.abort(error))
  }

  #admit(identity: Identity | undefined): void {
    const { operation = 'AUTHENTICATED' } = this.subject
    const local = this.call.rights
    if (identity !== undefined) this.#checkRights(new CallRights(this.options.access!, identity, operation))
    else if (local !== undefined && operation !== 'OPEN') this.#checkRights(local.forOperation(operation))
    const refusal = contextRefusal(this.subject, this.context, this.options.gate)
    if (refusal !== undefined) throw refusal
    if (operation !== 'OPEN') {
      const owner = ownerOf(this.subject.anyContext ? undefined : this.context, this.rights, this.peer)
      if (local === undefined) this.options.callers.markAuthenticated(owner)
      const client = clientOf(this.peer, this.subject)
      this.memory.transfer(client === this.peer ? owner : { ...owner, client })
    }
    admit(this.memory)
    this.onAdmitted()
  }

  #checkRights(rights: CallRights): void {
    const context = this.subject.anyContext ? undefined : this.context
    this.rights = rights
    this.rights.check(context)
    this.#unwatch = this.rights.hold(context, error => this.interrupt(error))
  }

  #close(): void {
    this.unwatchRights()
    this.#isEnded = true
    this.counters.active--
  }
}

/**
 * The transport keeps an ended call until the client has read its response. The call's eviction listener would keep the service's state
 * alive for just as long, including the request, which is no longer charged.
 */
function detachFromService(call: TransportCall): void {
  call.memory.onEvict(() => call.evict())
}

function readContext(metadata: CallMetadata): string {
  return metadata.get('axoniq-context') || metadata.get('context') || 'default'
}

export function messageCountError(received: 'none' | 'more than one'): GrpcStatusError {
  const message = `The method expects one request message but received ${received}`
  return new GrpcStatusError(GrpcStatus.INTERNAL, message)
}
