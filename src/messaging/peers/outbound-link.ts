import { type Reservation, reasonOf } from '../../kernel/index.js'
import type { NodeCallListener, NodeCalls, OutgoingCall } from '../../peers/index.js'
import type { MessagingComponents } from '../components.js'
import {
  decodeRecord,
  type ExpectedHandlerJson,
  type HandlerJson,
  type LinkRecord,
  LinkRecordWriter,
  type PermitsJson,
  parseJsonBody,
  RECORD_KINDS
} from './link-records.js'
import type { PeerOptions } from './peer-options.js'
import { RemoteCommandHandlers } from './remote-command-handlers.js'
import { RemoteQueryHandlers } from './remote-query-handlers.js'

/** The path of the rpc that opens a link. All commands and queries between nodes travel over it. */
export const HANDLER_LINK_PATH = '/myelin.Handlers/Use'

/** The records that change the routing table. They come in bulk when a link opens, so they go through the scheduler. */
const ROUTING_KINDS: ReadonlySet<number> = new Set([
  RECORD_KINDS.handler,
  RECORD_KINDS.added,
  RECORD_KINDS.removed,
  RECORD_KINDS.handlerClosed
])

export interface OutboundLinkDeps extends Pick<MessagingComponents, 'commands' | 'queries' | 'scheduler'> {
  readonly options: PeerOptions
  readonly calls: NodeCalls
  /** Called when the other node announces that it is about to stop. */
  nodeLeaving(node: string): void
  /** Called when the other node has reported all its handlers. */
  ready(): void
  /** Called when the link has closed and its handlers have been removed. */
  closed(remote: OutboundLink): void
}

/** An outbound link, over which this node uses another node's handlers for one context. */
export class OutboundLink implements NodeCallListener {
  readonly #call: OutgoingCall
  readonly #output: LinkRecordWriter
  readonly #commands: RemoteCommandHandlers
  readonly #queries: RemoteQueryHandlers
  readonly #memory: Reservation
  /** The records that wait for the scheduler, in order. The call is paused meanwhile, so there is rarely more than one. */
  readonly #backlog: Buffer[] = []
  readonly #receiveBacklog: () => void
  #isPaused = false
  #isClosed = false
  /** The remaining steps of the cleanup, once the link has closed. */
  #cleanup: Generator<void> | undefined

  constructor(
    readonly context: string,
    readonly node: string,
    private readonly deps: OutboundLinkDeps
  ) {
    const { options, calls, commands, queries, scheduler } = deps
    this.#memory = commands
      .context(context)
      .shared.memory.reserve({ context, caller: '<remote handlers>', client: node })
    this.#receiveBacklog = scheduler.job(context, () => this.#receiveNext())
    this.#call = calls.open(node, { path: HANDLER_LINK_PATH, context }, this)
    this.#output = new LinkRecordWriter(this.#call)
    const link = {
      node,
      output: this.#output,
      waitingMax: options.waitingMax,
      memory: this.#memory,
      close: (reason: string) => this.close(reason)
    }
    this.#commands = new RemoteCommandHandlers(commands.context(context), link)
    this.#queries = new RemoteQueryHandlers(queries.context(context), link)
  }

  /** Number of commands and queries that are queued for the other node. */
  get waiting(): number {
    return this.#commands.queue.waiting + this.#queries.queue.waiting
  }

  onMessage(message: Buffer): void {
    if (this.#isClosed) return
    if (this.#backlog.length === 0 && !ROUTING_KINDS.has(message[0]!)) {
      this.#process(message)
      return
    }
    this.#backlog.push(message)
    this.#receiveBacklog()
    if (this.#backlog.length === 0 || this.#isPaused) return
    this.#isPaused = true
    this.#call.pause()
  }

  onEnd(): void {
    this.#closed(`closed by ${this.node}`)
  }

  onFail(error: Error): void {
    this.#closed(error.message)
  }

  onDrain(): void {
    this.#output.drained()
    this.#commands.queue.resume()
    this.#queries.resume()
  }

  /** Closes the link and fails the messages in flight, which takes several ticks if the node has many handlers. Idempotent. */
  close(reason: string): void {
    if (this.#isClosed) return
    this.#call.cancel()
    this.#closed(reason)
  }

  /** Like `close`, but completes before it returns. */
  closeNow(reason: string): void {
    this.close(reason)
    while (this.#cleanup?.next().done === false);
  }

  #receiveNext(): boolean {
    const message = this.#backlog.shift()
    if (message !== undefined) this.#process(message)
    else if (this.#isPaused) {
      this.#isPaused = false
      this.#call.resume()
    } else return false
    return true
  }

  #process(message: Buffer): void {
    try {
      this.#receive(decodeRecord(message))
    } catch (error) {
      this.close(`${this.node} sent an invalid record: ${reasonOf(error)}`)
    }
  }

  #receive(record: LinkRecord): void {
    switch (record.kind) {
      case RECORD_KINDS.handler:
        this.#describe(record.handler, parseJsonBody<HandlerJson>(record))
        break
      case RECORD_KINDS.permits:
        this.#grant(parseJsonBody<PermitsJson>(record))
        break
      case RECORD_KINDS.withdrawn:
        this.#output.send(RECORD_KINDS.withdrawalAck)
        this.deps.nodeLeaving(this.node)
        break
      case RECORD_KINDS.expected: {
        const { kind, name, remainingMs } = parseJsonBody<ExpectedHandlerJson>(record)
        const { context } = kind === 'command' ? this.#commands : this.#queries
        context.awaited.expect(name, remainingMs)
        break
      }
      case RECORD_KINDS.ready:
        this.deps.ready()
        break
      default:
        if (!this.#commands.receive(record)) this.#queries.receive(record)
    }
  }

  #describe(number: number, description: HandlerJson): void {
    if (description.kind === 'command') this.#commands.describe(number, description)
    else this.#queries.describe(number, description)
  }

  #grant({ commands = 0, queries = 0 }: PermitsJson): void {
    this.#commands.queue.addPermits(commands)
    this.#queries.queue.addPermits(queries)
  }

  #closed(reason: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#backlog.length = 0
    // Messages may be routed to the remaining handlers until the cleanup reaches them. They stay in the queues, and are rerouted.
    this.#commands.queue.hold(true)
    this.#queries.queue.hold(true)
    this.#cleanup = this.#cleanUp(`the connection to ${this.node} is broken: ${reason}`)
    void this.deps.scheduler.forEach(this.context, this.#cleanup)
  }

  *#cleanUp(reason: string): Generator<void> {
    yield* this.#commands.close(reason)
    yield* this.#queries.close(reason)
    this.#memory.close()
    this.deps.closed(this)
  }
}
