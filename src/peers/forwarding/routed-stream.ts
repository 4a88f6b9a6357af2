import type { CallPlace, StreamCall, StreamListener, StreamMethod } from '../../wire/grpc/index.js'
import { encodeCaller, type ServerError } from '../../wire/index.js'
import { EndingStream } from './ending-stream.js'
import type { ForwardingContext } from './forwarding.js'
import { isBroken, isUndoneThere, noNode, streamLost, streamMoved } from './forwarding-errors.js'
import { NodeSearch } from './node-search.js'
import { Pipe } from './pipe.js'

/** Wraps a server-streaming or bidirectional method so that its calls are served locally or proxied to the serving node. */
export function routedStream(
  method: StreamMethod,
  place: CallPlace,
  forwarding: ForwardingContext
): StreamMethod {
  return {
    ...method,
    open(call) {
      const search = new NodeSearch(call.context, place, forwarding)
      if (method.placeOf === undefined && !method.isEndless && search.isHere) return method.open(call)
      return new RoutedStream(method, call, { search, forwarding })
    }
  }
}

interface RoutedStreamOptions {
  readonly search: NodeSearch
  readonly forwarding: ForwardingContext
}

/** A call with a stream of responses. Its first message determines which node serves it, possibly this one. */
class RoutedStream implements StreamListener {
  readonly #search: NodeSearch
  readonly #forwarding: ForwardingContext
  #target: StreamListener | undefined
  /** Messages received before a node was chosen. A server stream retains its request so that it can be retried on another node. */
  #early: Buffer[] = []
  #isSearching = false
  #isHalfClosed = false
  #isOver = false
  #stopWatching: (() => void) | undefined

  constructor(
    private readonly method: StreamMethod,
    private readonly call: StreamCall,
    { search, forwarding }: RoutedStreamOptions
  ) {
    this.#search = search
    this.#forwarding = forwarding
  }

  onMessage(message: Buffer): void {
    if (this.#isOver) return
    if (this.#target !== undefined) {
      this.#target.onMessage(message)
      return
    }
    this.#early.push(message)
    if (this.#isSearching) return
    this.#search.place = this.method.placeOf?.(message) ?? this.#search.place
    this.#route()
  }

  onHalfClose(): void {
    if (this.#isOver) return
    this.#isHalfClosed = true
    if (this.#target !== undefined) this.#target.onHalfClose()
    else if (!this.#isSearching) this.#route()
  }

  onCancel(): void {
    this.#isOver = true
    this.#stopWatching?.()
    this.#target?.onCancel()
  }

  onDrain(): void {
    this.#target?.onDrain?.()
  }

  #route(): void {
    const { node } = this.#search
    if (node === undefined) this.#lookAgain(undefined, noNode(this.call.context, this.#search.place))
    else this.#open(node)
  }

  #open(node: string): void {
    const isHere = node === this.#forwarding.places.node
    // Only bidirectional and unbounded streams need watching; the others finish soon on their own.
    const call = this.method.kind === 'bidiStream' || this.method.isEndless ? this.#watched(node) : this.call
    const target = isHere ? this.method.open(call) : this.#pipe(node, call)
    this.#target = target
    const early = this.#early
    if (this.method.kind !== 'serverStream') this.#early = []
    for (const message of early) target.onMessage(message)
    if (this.#isHalfClosed) target.onHalfClose()
    if (!this.#isSearching) return
    this.#isSearching = false
    this.call.resume()
  }

  #pipe(node: string, call: StreamCall): Pipe {
    const { calls, counts } = this.#forwarding
    const { path, context } = call
    counts.sent++
    const pipe: Pipe = new Pipe({
      call,
      open: listener =>
        calls.open(node, { path, context, lane: 'data', caller: encodeCaller(call) }, listener),
      failed: (error, isCertain) => {
        const mayRepeat = this.method.kind === 'serverStream' && !pipe.hasAnswered
        if (mayRepeat && (isBroken(error) || isUndoneThere(error, isCertain))) this.#lookAgain(node, error)
        else call.fail(isBroken(error) ? streamLost(node, error) : error)
      }
    })
    return pipe
  }

  #lookAgain(refusedBy: string | undefined, reason: ServerError): void {
    this.#target = undefined
    this.#stopWatching?.()
    this.#isSearching = true
    // Messages that still arrive are buffered, bounded by the stream's flow-control window.
    this.call.pause()
    const isLooking = this.#search.lookAgain(refusedBy, () => {
      if (!this.#isOver) this.#guarded(() => this.#route())
    })
    if (!isLooking) this.call.fail(reason)
  }

  /** Fails the call if the service throws. These tasks run asynchronously, so nothing else would catch the error. */
  #guarded(task: () => void): void {
    try {
      task()
    } catch (error) {
      this.onCancel()
      this.call.fail(error)
    }
  }

  /**
   * Returns a view of the call that ends when the stream should move to another node, so that the client reopens it. That happens when the
   * stream reads from the leader and the leader changes, when the local replica stops following, or when this node shuts down while
   * proxying the stream.
   */
  #watched(node: string): StreamCall {
    const { watch, piped, places } = this.#forwarding
    const { place } = this.#search
    const watched = new EndingStream(this.call, () => stop(), this.method.finalAnswers?.())
    const end = () => {
      if (this.#isOver) return
      this.#isOver = true
      if (this.method.isEndless) {
        this.onCancel()
        watched.fail(streamMoved(this.call.context))
      } else this.#guarded(() => this.#target?.onHalfClose())
    }
    const isHere = node === places.node
    const unwatch =
      isHere || place === 'leader' ? watch.watch(this.call.context, { place, node, lost: end }) : undefined
    const leave = isHere ? undefined : piped.add(end)
    const stop = () => {
      unwatch?.()
      leave?.()
    }
    this.#stopWatching = stop
    return watched
  }
}
