import { unlimitedReservation } from '../../../src/kernel/index.js'
import type { NodeCallListener, NodeCallRequest, NodeCalls, OutgoingCall } from '../../../src/peers/index.js'
import type { GrpcMethod, StreamCall, StreamListener } from '../../../src/wire/grpc/index.js'
import { ALL_RIGHTS, ServerError } from '../../../src/wire/index.js'

/** One direction of a call, with its messages in flight. */
class Lane {
  readonly events: { readonly deliver: () => void; readonly bytes: number }[] = []
  #hasBackpressure = false

  constructor(private readonly network: Network) {}

  /** Enqueues a message. Returns false if the messages in flight fill the window. */
  send(deliver: () => void, bytes = 0): boolean {
    this.events.push({ deliver, bytes })
    if (this.events.length >= this.network.windowMax) this.#hasBackpressure = true
    return !this.#hasBackpressure
  }

  get unsentBytes(): number {
    return this.events.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Records an arrival. Returns true if the writer was blocked and may now continue. */
  arrived(): boolean {
    const hasCaughtUp = this.#hasBackpressure && this.events.length === 0
    if (hasCaughtUp) this.#hasBackpressure = false
    return hasCaughtUp
  }
}

class Call implements OutgoingCall {
  readonly toServer: Lane
  readonly toCaller: Lane
  isOver = false
  /** Whether the connection is cut, which drops all current and future messages. */
  #isCut = false
  #server: StreamListener | undefined

  constructor(
    private readonly network: Network,
    readonly from: string,
    readonly to: string,
    readonly request: NodeCallRequest,
    readonly listener: NodeCallListener
  ) {
    this.toServer = new Lane(network)
    this.toCaller = new Lane(network)
    this.toServer.send(() => this.#open())
  }

  write(message: Buffer): boolean {
    return !this.#isCut && this.toServer.send(() => this.#server?.onMessage(message))
  }

  end(): void {
    this.toServer.send(() => this.#server?.onHalfClose())
  }

  cancel(): void {
    if (this.#isCut) return
    this.#isCut = true
    this.toCaller.events.length = 0
    this.toServer.events.length = 0
    this.toServer.send(() => this.#finish(() => this.#server?.onCancel()))
  }

  pause(): void {}
  resume(): void {}

  /** Breaks the connection. Each side learns of it when its event is delivered. */
  break(): void {
    if (this.#isCut) return
    this.#isCut = true
    for (const lane of [this.toServer, this.toCaller]) lane.events.length = 0
    this.toServer.send(() => this.#server?.onCancel())
    this.toCaller.send(() =>
      this.#finish(() => this.listener.onFail(new ServerError('AXONIQ-1500', 'the connection broke'), false))
    )
  }

  deliver(lane: Lane): void {
    lane.events.shift()?.deliver()
    if (this.#isCut || !lane.arrived()) return
    if (lane === this.toServer) this.listener.onDrain?.()
    else this.#server?.onDrain?.()
  }

  #open(): void {
    const method = this.network.method(this.to, this.request.path)
    const { context = 'default', path } = this.request
    const reply = (message: Buffer) => {
      if (this.#isCut) return false
      const isWritable = this.toCaller.send(() => this.listener.onMessage(message), message.length)
      const { unsentBytesMax } = this.network
      if (Number.isFinite(unsentBytesMax) && this.toCaller.unsentBytes > unsentBytesMax) this.break()
      return isWritable
    }
    const end = () => {
      if (!this.#isCut) this.toCaller.send(() => this.#finish(() => this.listener.onEnd()))
    }
    const fail = (error: unknown) => {
      if (this.#isCut) return
      const reason = error instanceof ServerError ? error : new ServerError('AXONIQ-0001', String(error))
      this.toCaller.send(() => this.#finish(() => this.listener.onFail(reason, false)))
    }
    const base = {
      path,
      context,
      peer: this.from,
      cancelled: false,
      rights: ALL_RIGHTS,
      memory: unlimitedReservation(),
      metadata: { get: () => undefined },
      fail
    }
    if (method === undefined) fail(new ServerError('AXONIQ-1500', `${this.to} is down`))
    else if (method.kind === 'unary') {
      const respond = (message: Buffer) => {
        reply(message)
        end()
      }
      const handle = (request: Buffer) =>
        method.handle(request, { ...base, reply: respond, onCancel: () => {} })
      this.#server = { onMessage: handle, onHalfClose: () => {}, onCancel: () => {} }
    } else {
      const { toCaller } = this
      const call: StreamCall = {
        ...base,
        write: reply,
        get unsentBytes() {
          return toCaller.unsentBytes
        },
        end,
        pause: () => {},
        resume: () => {}
      }
      this.#server = method.open(call)
    }
  }

  #finish(deliver: () => void): void {
    if (this.isOver) return
    this.isOver = true
    deliver()
  }
}

/** An in-memory network between nodes. A message arrives only when the test delivers it, and in order within each direction of a call. */
export class Network {
  /** Number of messages in flight in one direction of a call at which the writer sees backpressure. */
  windowMax = Number.POSITIVE_INFINITY
  /** Number of response bytes in flight to a caller at which its call is terminated. */
  unsentBytesMax = Number.POSITIVE_INFINITY
  readonly #calls = new Set<Call>()
  readonly #methods = new Map<string, readonly GrpcMethod[]>()

  serve(node: string, methods: readonly GrpcMethod[]): void {
    this.#methods.set(node, methods)
  }

  method(node: string, path: string): GrpcMethod | undefined {
    return this.#methods.get(node)?.find(method => method.path === path)
  }

  callsOf(from: string): NodeCalls {
    return {
      open: (target, request, listener) => {
        const call = new Call(this, from, String(target), request, listener)
        this.#calls.add(call)
        return call
      }
    }
  }

  /** Delivers one message or event. Returns false if none is in flight. */
  step(choose: (count: number) => number = () => 0): boolean {
    const ready: [Call, Lane][] = []
    for (const call of this.#calls) {
      for (const lane of [call.toServer, call.toCaller]) if (lane.events.length > 0) ready.push([call, lane])
      if (call.isOver && call.toServer.events.length + call.toCaller.events.length === 0)
        this.#calls.delete(call)
    }
    if (ready.length === 0) return false
    const [call, lane] = ready[choose(ready.length)]!
    call.deliver(lane)
    return true
  }

  /** Delivers all messages. */
  settle(): void {
    for (let step = 0; step < 1_000_000; step++) if (!this.step()) return
    throw new Error('the nodes never stop sending messages')
  }

  /** Delivers all messages sent by one node, and no others. */
  arrive(from: string): void {
    for (const call of this.#calls) {
      const lane = call.from === from ? call.toServer : call.to === from ? call.toCaller : undefined
      while (lane !== undefined && lane.events.length > 0) call.deliver(lane)
    }
  }

  /** Returns the open calls from one node to a method of any other, so that a test can act as a misbehaving caller. */
  openCalls(from: string, path: string): Call[] {
    return [...this.#calls].filter(call => call.from === from && call.request.path === path && !call.isOver)
  }

  /** Breaks all connections between two nodes. */
  break(one: string, other: string): void {
    for (const call of this.#calls) {
      if ((call.from === one && call.to === other) || (call.from === other && call.to === one)) call.break()
    }
  }
}
