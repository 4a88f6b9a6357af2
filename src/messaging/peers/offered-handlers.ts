import type { StreamCall, StreamListener } from '../../wire/grpc/index.js'
import type { Admission } from '../admission.js'
import type { ClientListener, ClientRegistry, ConnectedClient } from '../clients/client-registry.js'
import type { CommandRouter } from '../command/command-router.js'
import { PermitGrant } from '../flow/permit-grant.js'
import type { Queries } from '../query/queries.js'
import { decodeRecord, type LinkRecord, type PermitsText, RECORD_KINDS } from './link-records.js'
import { OfferedCommandHandlers } from './offered-command-handlers.js'
import { OfferedQueryHandlers } from './offered-query-handlers.js'
import { OfferedStreams } from './offered-streams.js'
import type { PeerOptions } from './peer-options.js'
import { RecordOutput } from './record-output.js'

export interface OfferedHandlersParts {
  readonly options: PeerOptions
  readonly commands: CommandRouter
  readonly queries: Queries
  readonly clients: ClientRegistry
  readonly admission: Admission
  closed(offered: OfferedHandlers): void
}

/** An inbound link, over which another node uses the local handlers of one context. */
export class OfferedHandlers implements StreamListener, ClientListener {
  readonly #output: RecordOutput
  readonly #handlers: OfferedStreams
  readonly #commands: OfferedCommandHandlers
  readonly #queries: OfferedQueryHandlers
  readonly #commandPermits: PermitGrant
  readonly #queryPermits: PermitGrant
  #isLeftAlone = false

  constructor(
    private readonly call: StreamCall,
    private readonly parts: OfferedHandlersParts
  ) {
    const { options, commands, queries, clients, admission } = parts
    this.#output = new RecordOutput(call, options.unsentBytesMax)
    this.#handlers = new OfferedStreams(this.#output, () => admission.isLeaving)
    this.#commands = new OfferedCommandHandlers(commands.context(call.context), this.#handlers)
    this.#queries = new OfferedQueryHandlers(queries.context(call.context), this.#handlers)
    this.#commandPermits = new PermitGrant(options.commandPermits, permits =>
      this.#output.sendJson<PermitsText>(RECORD_KINDS.permits, 0, { commands: permits })
    )
    this.#queryPermits = new PermitGrant(options.queryPermits, permits =>
      this.#output.sendJson<PermitsText>(RECORD_KINDS.permits, 0, { queries: permits })
    )
    clients.addListener(this)
    this.#commandPermits.begin()
    this.#queryPermits.begin()
    this.#output.send(RECORD_KINDS.ready)
  }

  get context(): string {
    return this.call.context
  }

  onMessage(message: Buffer): void {
    try {
      this.#receive(decodeRecord(message))
    } catch (error) {
      this.terminate(error)
    }
  }

  onHalfClose(): void {
    this.#close()
    this.call.end()
  }

  onCancel(): void {
    this.#close()
  }

  onDrain(): void {
    this.#output.caughtUp()
  }

  clientConnected({ context, clientId }: ConnectedClient): void {
    if (context === this.context) this.#handlers.describeClient(clientId)
  }

  /** Whether the other node has acknowledged `withdraw` and stopped using the local handlers. */
  get isLeftAlone(): boolean {
    return this.#isLeftAlone
  }

  /** Asks the other node to stop using the local handlers, because this node is about to stop. */
  withdraw(): void {
    this.#handlers.withdraw()
    this.#output.send(RECORD_KINDS.withdrawn)
  }

  terminate(error: unknown): void {
    this.#close()
    this.call.fail(error)
  }

  #receive({ kind, handler, body }: LinkRecord): void {
    switch (kind) {
      case RECORD_KINDS.command:
        this.#commands.receive(handler, body)
        this.#commandPermits.used()
        break
      case RECORD_KINDS.query:
        if (this.#queries.receive(handler, body)) this.#queryPermits.used()
        break
      case RECORD_KINDS.commandDropped:
        this.#commands.abandon(body.toString('utf8'))
        break
      case RECORD_KINDS.leftAlone:
        this.#isLeftAlone = true
        break
    }
  }

  #close(): void {
    this.parts.clients.removeListener(this)
    this.#commands.close()
    this.#queries.close()
    this.parts.closed(this)
  }
}
