import type { Timer } from '../../kernel/index.js'
import {
  CallDecorator,
  type CallRoute,
  type IdempotentRetry,
  isWrite,
  type ServerCall,
  type StreamCall,
  type StreamListener,
  type StreamMethod,
  type UnaryCall,
  type UnaryMethod
} from '../../wire/grpc/index.js'
import { overloadError, ServerError } from '../../wire/index.js'
import type { OutgoingCall } from '../node-calls.js'
import {
  isConnectionFailure,
  isLeadershipError,
  isNoLeader,
  isNotServed,
  isOutcomeUnknown,
  isSafeToRetry,
  noRouteError,
  toWriteError
} from './forwarding-errors.js'
import { type ForwardingState, TargetResolver } from './target-resolver.js'

/** Calls larger than this use the data lane, so that they do not delay small messages. */
const SMALL_BYTES = 64 * 1024
/** Charged for each retained message, so that the number of empty messages is bounded too. */
const MESSAGE_OVERHEAD_BYTES = 128
/** How long a replaced leader has to respond. After an orderly handover it does, which saves executing the call twice. */
const FORMER_LEADER_MS = 500

/**
 * A call with a single response. Its request messages are retained until the response arrives. If it is certain that the leader did not
 * execute the call, the messages are resent to the next leader. A local service receives this object in place of the client's call.
 */
abstract class RetryableCall<Call extends ServerCall> extends CallDecorator<Call> {
  #remote: OutgoingCall | undefined
  /** Cancels the watch for a change of leader while `#remote` is in flight. See `#watchLeader`. */
  #stopWatching: (() => void) | undefined
  #retainedBytes = 0
  #isEnded = false

  constructor(
    call: Call,
    protected readonly search: TargetResolver
  ) {
    super(call)
  }

  protected get isEnded(): boolean {
    return this.#isEnded
  }

  protected abstract readonly messages: readonly Buffer[]
  /** Whether the call changes nothing. */
  protected abstract readonly isReadOnly: boolean
  /** Whether `prepareRetry` returns true. */
  protected abstract readonly isRepeatable: boolean
  /** Passes the complete call to the local service. */
  protected abstract serve(): void
  protected abstract respond(message: Buffer): void

  /** Called when an attempt ends with an unknown outcome. Returns whether the call can be retried anyway. */
  protected prepareRetry(_unknown: unknown): boolean {
    return false
  }

  /** Handles a rejection or failure from the local service. */
  fail(error: unknown): void {
    if (isLeadershipError(error) || isNotServed(error))
      this.#onRejected(this.search.forwarding.routes.node, error)
    else this.#retryOrFinish(this.search.forwarding.routes.node, error)
  }

  /** Sends the complete call to the node that currently serves it. */
  protected deliver(): void {
    const { node } = this.search
    if (node === undefined) this.#scheduleRetry(undefined, noRouteError(this.context, this.search.route))
    else if (node === this.search.forwarding.routes.node) this.#serve()
    else this.#send(node)
  }

  /** Charges messages that are retained for a retry. If they do not fit, fails the call and returns false. */
  protected retain(messages: readonly Buffer[]): boolean {
    let bytes = messages.length * MESSAGE_OVERHEAD_BYTES
    for (const message of messages) bytes += message.length
    if (this.memory.tryCharge(bytes)) {
      this.#retainedBytes += bytes
      return true
    }
    this.finish(overloadError(this.memory, bytes))
    return false
  }

  protected finish(error: unknown): void {
    if (this.#isEnded) return
    this.release()
    this.call.fail(error)
  }

  /** Releases the call's resources. Call it when the call has ended or was cancelled. */
  protected release(): void {
    this.#isEnded = true
    this.#remote?.cancel()
    this.#detach()
    this.memory.release(this.#retainedBytes)
    this.#retainedBytes = 0
  }

  #serve(): void {
    try {
      this.serve()
    } catch (error) {
      this.fail(error)
    }
  }

  #send(node: string): void {
    if (!this.#ensureRetained()) return
    const { messages } = this
    const lane = this.#retainedBytes > SMALL_BYTES ? 'data' : 'messages'
    let written = 0
    const isCurrent = () => this.#remote === remote
    const write = () => {
      while (written < messages.length) if (!remote.write(messages[written++]!)) return
      if (isCurrent()) remote.end()
    }
    const remote = this.search.forward(this, node, lane, {
      onMessage: response => {
        if (isCurrent()) this.#onResponse(response)
      },
      onEnd: () => {
        if (isCurrent()) this.#onResponse(undefined)
      },
      onFail: (error, isUnprocessed) => {
        if (isCurrent()) this.#failed(node, error, isUnprocessed)
      },
      onDrain: write
    })
    this.#remote = remote
    if (this.search.route === 'leader' && (this.isReadOnly || this.isRepeatable)) this.#watchLeader(node)
    write()
  }

  /**
   * Sends the call to the next leader if `node` is replaced and does not respond, because it may be frozen or cut off from the others. Calls
   * that cannot be repeated keep waiting, because only `node` can tell their outcome.
   */
  #watchLeader(node: string): void {
    const { watcher, clock } = this.search.forwarding
    let timer: Timer | undefined
    const stop = watcher.watchLeader(this.context, node, () => {
      timer = clock.after(FORMER_LEADER_MS, () => {
        this.#remote?.cancel()
        this.#failed(node, new ServerError('AXONIQ-1500', `Node ${node} is no longer the leader`), false)
      })
    })
    this.#stopWatching = () => {
      stop()
      timer?.cancel()
    }
  }

  #detach(): void {
    this.#remote = undefined
    this.#stopWatching?.()
    this.#stopWatching = undefined
  }

  #onResponse(response: Buffer | undefined): void {
    this.#detach()
    if (response === undefined) {
      this.finish(
        new ServerError(
          'AXONIQ-0001',
          `${this.path} ended without a response on the node that it was forwarded to`
        )
      )
      return
    }
    this.release()
    this.respond(response)
  }

  #failed(node: string, error: ServerError, isUnprocessed: boolean): void {
    this.#detach()
    // Calls that any replica can serve are read-only, so they are safe to retry.
    const isLostRead = isConnectionFailure(error) && (this.search.route === 'store' || this.isReadOnly)
    if (isLostRead || isSafeToRetry(error, isUnprocessed)) this.#onRejected(node, error)
    else this.#retryOrFinish(node, toWriteError(`node ${node}`, error, isUnprocessed))
  }

  #retryOrFinish(node: string, error: unknown): void {
    if (isOutcomeUnknown(error) && this.prepareRetry(error)) this.#scheduleRetry(node, error)
    else this.finish(error)
  }

  /** Handles a rejection. The call is guaranteed not to have been executed, so it is safe to retry on the next leader. */
  #onRejected(node: string, error: unknown): void {
    if (isNoLeader(error) && !this.search.hasMovedFrom(node)) this.finish(error)
    else this.#scheduleRetry(node, error)
  }

  /** Charges the call's messages, unless they were charged on arrival. Returns false if they do not fit. */
  #ensureRetained(): boolean {
    return this.#retainedBytes > 0 || this.retain(this.messages)
  }

  #scheduleRetry(rejectedBy: string | undefined, reason: unknown): void {
    if (this.#isEnded || !this.#ensureRetained()) return
    const isScheduled = this.search.scheduleRetry(rejectedBy, () => {
      if (!this.#isEnded) this.deliver()
    })
    // The retry deadline has passed. If the last failure was a lost connection, report that no node is available.
    if (!isScheduled)
      this.finish(isConnectionFailure(reason) ? noRouteError(this.context, this.search.route) : reason)
  }
}

/** Wraps a client-streaming method so that its calls are routed to the serving node and retried where that is safe. */
export function retryableClientStream(
  method: StreamMethod,
  route: CallRoute,
  forwarding: ForwardingState
): StreamMethod {
  return {
    ...method,
    open: call => new RetryableStream(method, call, new TargetResolver(call.context, route, forwarding))
  }
}

/**
 * A client stream whose messages are committed when the client half-closes it. The stream is therefore forwarded to a peer only once it is
 * complete. A local service receives each message immediately.
 */
class RetryableStream extends RetryableCall<StreamCall> implements StreamCall, StreamListener {
  protected readonly messages: Buffer[] = []
  protected readonly isReadOnly = false
  #bytes = 0
  #isComplete = false
  #service: StreamListener | undefined
  readonly #repeatable: IdempotentRetry | undefined
  /** The error from the first attempt that ended with an unknown outcome. */
  #unknown: unknown

  constructor(
    private readonly method: StreamMethod,
    call: StreamCall,
    search: TargetResolver
  ) {
    super(call, search)
    this.#repeatable = method.repeatable?.(call)
    if (this.search.isLocal) this.#service = method.open(this)
  }

  protected get isRepeatable(): boolean {
    return this.#repeatable !== undefined
  }

  onMessage(message: Buffer): void {
    if (this.isEnded) return
    this.messages.push(message)
    if (this.#service !== undefined) {
      this.#service.onMessage(message)
      return
    }
    this.#bytes += message.length
    const refusal = this.method.refuseSize?.(this.messages.length, this.#bytes)
    if (refusal === undefined) this.retain([message])
    else this.finish(refusal)
  }

  onHalfClose(): void {
    if (this.isEnded) return
    this.#isComplete = true
    if (this.#service === undefined) this.deliver()
    else this.#service.onHalfClose()
  }

  onCancel(): void {
    this.release()
    this.#service?.onCancel()
  }

  onDrain(): void {
    this.#service?.onDrain?.()
  }

  write(message: Buffer): boolean {
    return this.call.write(message)
  }

  end(): void {
    this.release()
    this.call.end()
  }

  override fail(error: unknown): void {
    if (this.#isComplete) super.fail(error)
    else this.finish(error)
  }

  pause(): void {
    this.call.pause()
  }

  resume(): void {
    this.call.resume()
  }

  protected override prepareRetry(unknown: unknown): boolean {
    if (this.#repeatable === undefined) return false
    if (this.#unknown === undefined) this.messages.push(this.#repeatable.mark())
    this.#unknown ??= unknown
    return true
  }

  /** If an earlier attempt had an unknown outcome, reports that error. A later "no leader" would wrongly imply that nothing was stored. */
  protected override finish(error: unknown): void {
    super.finish(
      this.#unknown === undefined || this.#repeatable?.provesFailure(error) ? error : this.#unknown
    )
  }

  protected serve(): void {
    const service = this.method.open(this)
    this.#service = service
    try {
      for (const message of this.messages) service.onMessage(message)
      if (!this.isEnded) service.onHalfClose()
    } catch (error) {
      // Cancel the call so that the service releases its resources. An unwrapped call is also cancelled when its service throws.
      this.#service = undefined
      service.onCancel()
      throw error
    }
  }

  protected respond(message: Buffer): void {
    this.call.write(message)
    this.call.end()
  }
}

/** Wraps a unary method so that its calls are routed to the serving node and retried where that is safe. */
export function retryableUnary(
  method: UnaryMethod,
  route: CallRoute,
  forwarding: ForwardingState
): UnaryMethod {
  return {
    ...method,
    handle(request, call) {
      const search = new TargetResolver(call.context, route, forwarding)
      // The local replica can respond, so the call never needs to be forwarded.
      if (route === 'store' && search.isLocal) method.handle(request, call)
      else new RetryableUnary(method, call, search, request).start()
    }
  }
}

class RetryableUnary extends RetryableCall<UnaryCall> implements UnaryCall {
  declare readonly path: string
  protected readonly messages: readonly Buffer[]
  protected readonly isRepeatable = false

  constructor(
    private readonly method: UnaryMethod,
    call: UnaryCall,
    search: TargetResolver,
    request: Buffer
  ) {
    super(call, search)
    this.messages = [request]
    if (method.extension?.matches(request)) this.path = method.extension.path
  }

  protected get isReadOnly(): boolean {
    return this.method.operation !== undefined && !isWrite(this.method)
  }

  start(): void {
    this.call.onCancel(() => this.release())
    this.deliver()
  }

  reply(message: Buffer): void {
    this.release()
    this.call.reply(message)
  }

  onCancel(listener: () => void): void {
    this.call.onCancel(() => {
      this.release()
      listener()
    })
  }

  protected serve(): void {
    this.method.handle(this.messages[0]!, this)
  }

  protected respond(message: Buffer): void {
    this.call.reply(message)
  }
}
