import type { Logger } from '../../src/kernel/index.js'
import {
  type CallMetadata,
  type ContextGate,
  type GrpcMethod,
  refusalOf,
  type ServerCall,
  type SharedBytes,
  statusOf
} from '../../src/wire/grpc/index.js'
import { CallFault, type CallListener, type TransportCall } from '../../src/wire/http2/index.js'
import {
  type AccessGate,
  anonymousRights,
  CallRights,
  GrpcStatus,
  type Identity,
  MalformedMessageError,
  ServerError
} from '../../src/wire/index.js'
import type { Callers } from './callers.js'
import type { MethodCounters } from './method-counters.js'

export interface ExchangeOptions {
  readonly log: Logger
  readonly gate?: ContextGate | undefined
  /** Undefined if access control is disabled, in which case every call is allowed. */
  readonly access?: AccessGate | undefined
  readonly callers: Callers
  /** Limits the memory of calls to methods that require no token. */
  readonly openCalls: SharedBytes
  readonly messageBytesMax: number
  readonly streamBufferBytes: number
}

/** Maximum message size, before and after decompression, for a method that requires no token. */
const OPEN_MESSAGE_BYTES_MAX = 12 * 1024
/** The memory charged for each such call, covering its headers and its message. */
const OPEN_CALL_BYTES = 16 * 1024

export type ExchangeSubject = Pick<GrpcMethod, 'path' | 'kind' | 'anyContext' | 'place' | 'operation'>

/** One call from headers to trailers. It ends exactly once: either the server sends a status or the call is aborted. */
export abstract class Exchange implements ServerCall, CallListener {
  readonly path: string
  readonly context: string
  rights: CallRights
  /** Whether the service has paused the call. */
  protected isPaused = false
  #over = false
  #gone = false
  #letGo: (() => void) | undefined
  #unwatch: (() => void) | undefined

  constructor(
    protected readonly call: TransportCall,
    private readonly subject: ExchangeSubject,
    protected readonly counters: MethodCounters,
    protected readonly options: ExchangeOptions
  ) {
    this.path = subject.path
    this.context = contextOf(call.metadata)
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

  get cancelled(): boolean {
    return this.#gone || (!this.#over && this.call.isGone)
  }

  /** Whether either side has ended the call. */
  protected get over(): boolean {
    return this.#over
  }

  /** Authorizes the caller and checks the context before any message is read, then hands the call to the service. */
  open(): void {
    if (this.subject.operation === 'OPEN' && !this.#admitAnybody()) return
    try {
      const identity = this.#identify()
      if (identity instanceof Promise) this.#admitLater(identity)
      else this.#admit(identity)
    } catch (error) {
      this.fail(error)
    }
    if (!this.#over) this.call.start(this, this.subject.kind)
  }

  fail(error: unknown): void {
    if (this.#over) return
    if (error instanceof CallFault) {
      this.finish(error.status, error.message)
      return
    }
    if (!(error instanceof ServerError || error instanceof MalformedMessageError)) {
      this.options.log.error(
        { err: error, path: this.path, context: this.context },
        'call failed unexpectedly'
      )
    }
    const { status, description, errorCode } = statusOf(error)
    this.finish(status, description, errorCode)
  }

  abstract onMessage(message: Buffer): void
  abstract onEnd(): void
  abstract onDrain(): void
  /** Called when the call has passed all checks, before its messages are delivered. */
  protected abstract onAdmitted(): void
  /** Notifies the service, once, that the call was aborted. Returns true if the service keeps working and will end the call later. */
  protected abstract release(): boolean

  onFault(fault: CallFault): void {
    this.abort(() => this.fail(fault))
  }

  onGone(): boolean {
    if (this.#over) return false
    this.#gone = true
    this.#close()
    this.counters.cancelled++
    let isWorking = false
    this.guarded(() => {
      isWorking = this.release()
    })
    return isWorking
  }

  protected finish(status: GrpcStatus, description: string, errorCode?: string): void {
    if (this.#over) return
    this.#close()
    if (status !== GrpcStatus.OK) this.counters.errors++
    this.call.finish(status, description, errorCode)
  }

  /** Ends the call for a reason that did not originate in the service, then notifies the service. */
  protected abort(end: () => void): void {
    if (this.#over) return
    end()
    this.guarded(() => this.release())
  }

  /** Runs service code, so that an exception fails only this call. */
  protected guarded(run: () => void): void {
    try {
      run()
    } catch (error) {
      this.abort(() => this.fail(error))
    }
  }

  /** Lets the call continue even if the caller's authorization is revoked from now on. */
  protected unwatchRights(): void {
    this.#unwatch?.()
    this.#unwatch = undefined
  }

  #admitAnybody(): boolean {
    const { openCalls } = this.options
    if (!openCalls.take(this.peer, OPEN_CALL_BYTES)) {
      this.finish(
        GrpcStatus.RESOURCE_EXHAUSTED,
        'Too many unauthenticated calls are open; close some and retry'
      )
      return false
    }
    this.#letGo = () => openCalls.give(this.peer, OPEN_CALL_BYTES)
    this.call.limitMessages(OPEN_MESSAGE_BYTES_MAX)
    return true
  }

  /** Authenticates the caller. Returns undefined if access control is disabled or the method is open to everyone. */
  #identify(): Identity | Promise<Identity> | undefined {
    const { access, callers } = this.options
    if (access === undefined || this.subject.operation === 'OPEN') return undefined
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
        if (!this.#over) this.#admit(identity)
        if (!this.#over && !this.isPaused) this.call.resume()
      })
      .catch((error: unknown) => this.abort(() => this.fail(error)))
  }

  #admit(identity: Identity | undefined): void {
    if (identity !== undefined) this.#checkRights(identity)
    const refusal = refusalOf(this.subject, this.context, this.options.gate)
    if (refusal !== undefined) throw refusal
    this.onAdmitted()
  }

  #checkRights(identity: Identity): void {
    const { anyContext, operation = 'AUTHENTICATED' } = this.subject
    const context = anyContext ? undefined : this.context
    this.rights = new CallRights(this.options.access!, identity, operation)
    this.rights.check(context)
    this.options.callers.recognise(this.peer)
    this.#unwatch = this.rights.hold(context, error => this.abort(() => this.fail(error)))
  }

  #close(): void {
    this.#letGo?.()
    this.unwatchRights()
    this.#over = true
    this.counters.active--
  }
}

function contextOf(metadata: CallMetadata): string {
  return metadata.get('axoniq-context') || metadata.get('context') || 'default'
}
