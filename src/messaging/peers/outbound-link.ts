import { reasonOf } from '../../kernel/index.js'
import type { NodeCallListener, NodeCalls, OutgoingCall } from '../../peers/index.js'
import type { MessagingComponents } from '../components.js'
import { LinkRecordWriter } from './link-record-writer.js'
import {
  decodeRecord,
  type ExpectedHandlerJson,
  type HandlerJson,
  type LinkRecord,
  type PermitsJson,
  parseJsonBody,
  RECORD_KINDS
} from './link-records.js'
import type { PeerOptions } from './peer-options.js'
import { RemoteCommandHandlers } from './remote-command-handlers.js'
import { RemoteQueryHandlers } from './remote-query-handlers.js'

/** The path of the rpc that opens a link. All commands and queries between nodes travel over it. */
export const HANDLER_LINK_PATH = '/myelin.Handlers/Use'

export interface OutboundLinkDeps extends Pick<MessagingComponents, 'commands' | 'queries'> {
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
  #isClosed = false

  constructor(
    readonly context: string,
    readonly node: string,
    private readonly deps: OutboundLinkDeps
  ) {
    const { options, calls, commands, queries } = deps
    this.#call = calls.open(node, { path: HANDLER_LINK_PATH, context }, this)
    this.#output = new LinkRecordWriter(this.#call, options.unsentBytesMax)
    const link = {
      node,
      output: this.#output,
      waitingMax: options.waitingMax,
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
    try {
      this.#receive(decodeRecord(message))
    } catch (error) {
      this.close(`${this.node} sent an invalid record: ${reasonOf(error)}`)
    }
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

  /** Closes the link and fails the messages in flight. Idempotent. */
  close(reason: string): void {
    if (this.#isClosed) return
    this.#call.cancel()
    this.#closed(reason)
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
    const broken = `the connection to ${this.node} is broken: ${reason}`
    this.#commands.close(broken)
    this.#queries.close(broken)
    this.deps.closed(this)
  }
}
