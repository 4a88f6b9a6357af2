import type { PermitQueue } from '../flow/permit-queue.js'
import type { HandlerTask, QueryHandler, QueuedInstruction } from '../query/query-handler.js'
import type { HandlerText } from './link-records.js'

/** The connection to another node, which all its query handlers share. */
export interface QueryLink {
  readonly context: string
  readonly node: string
  readonly queue: PermitQueue<QueuedInstruction>
  write(handler: RemoteQueryHandler, message: Buffer): void
}

/** A query handler that is connected to another node. */
export class RemoteQueryHandler implements QueryHandler {
  readonly context: string
  readonly node: string
  readonly queue: PermitQueue<QueuedInstruction>
  readonly clientId: string
  readonly streamId: string
  readonly componentName: string
  readonly tasks = new Set<HandlerTask>()
  readonly queries = new Set<string>()
  droppedCancellations = 0
  tags: ReadonlyMap<string, string>
  isMoving = false
  isClosed = false

  constructor(
    /** Identifies the handler in the records of this connection. */
    readonly number: number,
    { clientId, streamId, componentName, tags }: HandlerText,
    private readonly link: QueryLink
  ) {
    this.context = link.context
    this.node = link.node
    this.queue = link.queue
    this.clientId = clientId
    this.streamId = streamId
    this.componentName = componentName
    this.tags = new Map(Object.entries(tags))
  }

  write(message: Buffer): void {
    if (!this.isClosed) this.link.write(this, message)
  }
}
