import { ManualClock } from '../../src/kernel/index.js'
import { CallForwarder, type ForwardingOptions } from '../../src/peers/index.js'
import type {
  CallRoute,
  GrpcMethod,
  RouteResolver,
  StreamCall,
  StreamListener,
  StreamMethod
} from '../../src/wire/grpc/index.js'
import { ServerError } from '../../src/wire/index.js'
import { MIB, smallAdmission, testOwner } from '../support/admission.js'
import { type LinkedNodes, linkNodes } from '../support/linked-nodes.js'
import { unhurriedScheduler } from '../support/scheduler.js'
import { Caller } from './caller.js'

export const WAIT_MS = 2500
export const APPEND = '/test.Store/Append'
export const APPLY = '/test.Store/Apply'
export const READ = '/test.Store/Read'
export const LIST = '/test.Store/List'
export const TRACK = '/test.Store/Track'

/** One node's view of which nodes lead and store a context. Tests modify it. */
export class FakeRoutes implements RouteResolver {
  leader: string | undefined
  store: string | undefined
  cutOff: string | undefined
  readonly #waiting = new Set<() => void>()

  constructor(
    readonly node: string,
    private readonly clock: ManualClock
  ) {}

  nodeFor(_context: string, route: CallRoute): string | undefined {
    return route === 'leader' ? this.leader : this.store
  }

  isCutOff(_context: string, node: string): boolean {
    return node === this.cutOff
  }

  changed(_context: string, timeoutMs: number): Promise<void> {
    return new Promise(resolve => {
      const done = () => {
        timer.cancel()
        this.#waiting.delete(done)
        resolve()
      }
      const timer = this.clock.after(timeoutMs, done)
      this.#waiting.add(done)
    })
  }

  learn(beliefs: Partial<Pick<FakeRoutes, 'leader' | 'store' | 'cutOff'>>): void {
    Object.assign(this, beliefs)
    for (const done of [...this.#waiting]) done()
  }
}

/** A node whose service accepts appends only while the node is the leader, like the event store. */
export class StoreNode {
  readonly routes: FakeRoutes
  readonly forwarding: CallForwarder
  readonly served: GrpcMethod[]
  isLeader = false
  /** Runs when a complete append has arrived, before the service accepts or rejects it. */
  onAppend: () => void = () => {}
  /** Number of appends that the service saw cancelled. */
  droppedAppends = 0
  readonly streams: TrackedStream[] = []
  /** The memory of this node's clients. */
  readonly memory = smallAdmission(16 * MIB).memory
  readonly #placed: readonly GrpcMethod[]

  constructor(
    readonly name: string,
    readonly nodes: StoreNodes,
    options: Partial<ForwardingOptions>
  ) {
    this.routes = new FakeRoutes(name, nodes.clock)
    this.served = this.#methods()
    this.forwarding = new CallForwarder({
      routes: this.routes,
      calls: nodes.links.callsOf(name),
      clock: nodes.clock,
      scheduler: unhurriedScheduler(),
      waitForLeaderMs: WAIT_MS,
      ...options
    })
    this.#placed = this.served.map(method => this.forwarding.route(method))
    nodes.links.methodsOf(name).serve(this.served)
  }

  /** Opens a stream as a client of this node. */
  open(path: string, client = 'client'): Caller {
    const method = this.#placed.find(one => one.path === path) as StreamMethod
    return new Caller(path, call =>
      method.open(Object.assign(call, { memory: this.memory.reserve(testOwner(client)) }))
    )
  }

  /** Sends a complete append as a client of this node. */
  append(...events: readonly string[]): Caller {
    const caller = this.open(APPEND)
    for (const event of events) caller.send(event)
    caller.halfClose()
    return caller
  }

  read(): Caller {
    const method = this.#placed.find(({ path }) => path === READ)!
    const caller = new Caller(READ)
    caller.memory = this.memory.reserve(testOwner())
    if (method.kind === 'unary') method.handle(Buffer.from('?'), caller)
    return caller
  }

  #methods(): GrpcMethod[] {
    const decide = (events: readonly string[], call: StreamCall) => {
      this.onAppend()
      if (!this.isLeader) {
        call.fail(new ServerError('AXONIQ-1100', `${this.name} does not lead`))
        return
      }
      this.nodes.stored.push(events.join(' '))
      call.write(Buffer.from(`stored by ${this.name}`))
      call.end()
    }
    return [
      {
        path: APPEND,
        kind: 'clientStream',
        route: 'leader',
        refuseSize: count => (count > 5 ? new ServerError('AXONIQ-2002', 'too many events') : undefined),
        open: call => {
          const events: string[] = []
          return {
            onMessage: event => void events.push(event.toString()),
            onHalfClose: () => decide(events, call),
            onCancel: () => void this.droppedAppends++
          }
        }
      },
      {
        path: READ,
        kind: 'unary',
        route: 'store',
        handle: (_request, call) => call.reply(Buffer.from(`read from ${this.name}`))
      },
      {
        path: APPLY,
        kind: 'serverStream',
        route: 'leader',
        operation: 'APPLY_TRANSFORMATION',
        open: call => this.#track(call)
      },
      { path: LIST, kind: 'serverStream', route: 'store', open: call => this.#track(call) },
      {
        path: TRACK,
        kind: 'bidiStream',
        route: 'store',
        routeOf: first => (first.toString().includes('leader') ? 'leader' : 'store'),
        open: call => this.#track(call)
      }
    ]
  }

  #track(call: StreamCall): StreamListener {
    const stream = new TrackedStream(call)
    this.streams.push(stream)
    return stream
  }
}

/** A stream as the service sees it. */
export class TrackedStream implements StreamListener {
  readonly received: string[] = []

  constructor(readonly call: StreamCall) {}

  onMessage(message: Buffer): void {
    this.received.push(message.toString())
  }

  onHalfClose(): void {
    this.received.push('(half-close)')
    this.call.end()
  }

  onCancel(): void {
    this.received.push('(cancel)')
  }

  onDrain(): void {
    this.received.push('(drain)')
  }
}

export class StoreNodes {
  readonly clock = new ManualClock()
  readonly links: LinkedNodes
  /** Transactions of all nodes, in the order in which they were stored. */
  readonly stored: string[] = []
  readonly a: StoreNode
  readonly b: StoreNode
  readonly c: StoreNode

  /** Initially node a is the leader and all nodes know it. Nodes a and b store the context. */
  constructor(options: Partial<ForwardingOptions> = {}) {
    const names = ['a', 'b', 'c']
    this.links = linkNodes(names)
    const [a, b, c] = names.map(name => new StoreNode(name, this, options)) as [
      StoreNode,
      StoreNode,
      StoreNode
    ]
    this.a = a
    this.b = b
    this.c = c
    this.elect(a)
    a.routes.learn({ store: 'a' })
    b.routes.learn({ store: 'b' })
    c.routes.learn({ store: 'b' })
  }

  get all(): readonly StoreNode[] {
    return [this.a, this.b, this.c]
  }

  /** Changes the leader. Only the nodes in `notified` learn of it; the others keep their stale view. */
  elect(leader: StoreNode | undefined, notified: readonly StoreNode[] = this.all): void {
    for (const node of this.all) node.isLeader = node === leader
    for (const { routes } of notified) routes.learn({ leader: leader?.name })
  }

  /** Resolves once all work that is not waiting for a timer has finished. */
  async settle(): Promise<void> {
    for (let i = 0; i < 30; i++) await new Promise(resolve => setImmediate(resolve))
  }

  async advance(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 50) {
      this.clock.advance(50)
      await this.settle()
    }
  }
}
