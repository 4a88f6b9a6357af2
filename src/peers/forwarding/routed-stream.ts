import { systemScheduler } from '../../kernel/index.js'
import {
  type CallRoute,
  isWrite,
  type StreamCall,
  type StreamListener,
  type StreamMethod
} from '../../wire/grpc/index.js'
import type { ServerError } from '../../wire/index.js'
import type { NodeCallListener, OutgoingCall } from '../node-calls.js'
import {
  isConnectionFailure,
  isSafeToRetry,
  noRouteError,
  streamLostError,
  streamMovedError,
  toWriteError
} from './forwarding-errors.js'
import { ObservedStream } from './observed-stream.js'
import { type ForwardingState, TargetResolver } from './target-resolver.js'

/** Wraps a server-streaming or bidirectional method so that its calls are served locally or proxied to the serving node. */
export function routedStream(
  method: StreamMethod,
  route: CallRoute,
  forwarding: ForwardingState
): StreamMethod {
  return {
    ...method,
    open(call) {
      const search = new TargetResolver(call.context, route, forwarding)
      if (method.routeOf === undefined && !method.isEndless && search.isLocal) return method.open(call)
      return new RoutedStream(method, call, search)
    }
  }
}

/** A call with a stream of responses. Its first message determines which node serves it, which may be the local node. */
class RoutedStream implements StreamListener {
  #target: StreamListener | undefined
  /** Messages received before a node was chosen. A server stream keeps its request here, in case the call is retried on another node. */
  #early: Buffer[] = []
  #isSearching = false
  #isHalfClosed = false
  #isEnded = false
  #stopWatching: (() => void) | undefined

  constructor(
    private readonly method: StreamMethod,
    private readonly call: StreamCall,
    private readonly search: TargetResolver
  ) {}

  onMessage(message: Buffer): void {
    if (this.#isEnded) return
    if (this.#target !== undefined) {
      this.#target.onMessage(message)
      return
    }
    this.#early.push(message)
    if (this.#isSearching) return
    this.search.route = this.method.routeOf?.(message) ?? this.search.route
    this.#route()
  }

  onHalfClose(): void {
    if (this.#isEnded) return
    this.#isHalfClosed = true
    if (this.#target !== undefined) this.#target.onHalfClose()
    else if (!this.#isSearching) this.#route()
  }

  onCancel(): void {
    this.#isEnded = true
    this.#stopWatching?.()
    this.#target?.onCancel()
  }

  onDrain(): void {
    this.#target?.onDrain?.()
  }

  whileHolding(): Iterable<void> {
    return this.#target?.whileHolding?.() ?? []
  }

  #route(): void {
    const { node } = this.search
    if (node === undefined) this.#scheduleRetry(undefined, noRouteError(this.call.context, this.search.route))
    else this.#open(node)
  }

  #open(node: string): void {
    const isLocal = node === this.search.forwarding.routes.node
    // Watch the route only for bidirectional and unbounded streams. All other streams finish soon on their own.
    const call = this.method.kind === 'bidiStream' || this.method.isEndless ? this.#watched(node) : this.call
    const target = isLocal ? this.method.open(call) : this.#proxy(node, call)
    this.#target = target
    const early = this.#early
    if (this.method.kind !== 'serverStream') this.#early = []
    for (const message of early) target.onMessage(message)
    if (this.#isHalfClosed) target.onHalfClose()
    if (!this.#isSearching) return
    this.#isSearching = false
    this.call.resume()
  }

  #proxy(node: string, call: StreamCall): StreamProxy {
    const proxy: StreamProxy = new StreamProxy(this.search, call, node, (failure, isUnprocessed) => {
      // The protocol gives some writes a stream as their response. They must not be repeated like reads.
      // A read that was not processed is converted too, so that its client can tell that an older peer lacks the method.
      const error =
        isUnprocessed || isWrite(this.method) ? toWriteError(`node ${node}`, failure, isUnprocessed) : failure
      const mayRetry = this.method.kind === 'serverStream' && !proxy.hasResponded
      if (mayRetry && (isConnectionFailure(error) || isSafeToRetry(error, isUnprocessed)))
        this.#scheduleRetry(node, error)
      else call.fail(isConnectionFailure(error) ? streamLostError(node, error) : error)
    })
    return proxy
  }

  #scheduleRetry(rejectedBy: string | undefined, reason: ServerError): void {
    this.#target = undefined
    this.#stopWatching?.()
    this.#isSearching = true
    // Messages that arrive during the pause are buffered. The stream's flow-control window bounds their size.
    this.call.pause()
    const isScheduled = this.search.scheduleRetry(rejectedBy, () => {
      if (!this.#isEnded) this.#guarded(() => this.#route())
    })
    if (!isScheduled) this.call.fail(reason)
  }

  /** Runs `task` and fails the call if it throws. The task runs asynchronously, so nothing else would catch the error. */
  #guarded(task: () => void): void {
    try {
      task()
    } catch (error) {
      this.onCancel()
      this.call.fail(error)
    }
  }

  /** Wraps the call so that it fails when the stream should move to another node. The client then reopens the stream. */
  #watched(node: string): StreamCall {
    const { forwarding, route } = this.search
    const watched = new ObservedStream(this.call, () => stop(), this.method.finalAnswers?.())
    const onMoved = (error = streamMovedError(this.call.context)) => {
      if (this.#isEnded) return
      this.onCancel()
      watched.fail(error)
    }
    const stop = forwarding.watcher.watch(this.call.context, { route, node, onMoved })
    this.#stopWatching = stop
    return watched
  }
}

/** Proxies a stream to another node, propagating backpressure in both directions. */
class StreamProxy implements StreamListener {
  readonly #remote: OutgoingCall
  /** Whether the peer has sent at least one response. */
  hasResponded = false

  constructor(
    search: TargetResolver,
    private readonly call: StreamCall,
    node: string,
    onFail: NodeCallListener['onFail']
  ) {
    const { scheduler = systemScheduler } = search.forwarding
    this.#remote = search.forward(call, node, 'data', {
      onMessage: message => {
        this.hasResponded = true
        if (!call.write(message)) this.#remote.pause()
      },
      onEnd: () => call.end(),
      onFail,
      // A connection that drains wakes all its streams at once, and each of them forwards its backlog.
      onDrain: () => scheduler.run(call.memory.owner, () => call.resume())
    })
  }

  onMessage(message: Buffer): void {
    if (!this.#remote.write(message)) this.call.pause()
  }

  onHalfClose(): void {
    this.#remote.end()
  }

  onCancel(): void {
    this.#remote.cancel()
  }

  onDrain(): void {
    this.#remote.resume()
  }

  whileHolding(): Iterable<void> {
    return this.#remote.whileHolding?.() ?? []
  }
}
