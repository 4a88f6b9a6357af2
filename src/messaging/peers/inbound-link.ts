import type { StreamCall, StreamListener } from '../../wire/grpc/index.js'
import type { ClientListener, ConnectedClient } from '../clients/client-registry.js'
import type { MessagingComponents } from '../components.js'
import { PermitGranter } from '../flow/permit-granter.js'
import { InboundCommandRelay } from './inbound-command-relay.js'
import { InboundQueryRelay } from './inbound-query-relay.js'
import {
  decodeRecord,
  type LinkRecord,
  LinkRecordWriter,
  type PermitsJson,
  RECORD_KINDS
} from './link-records.js'
import type { PeerOptions } from './peer-options.js'
import { StreamAdvertiser } from './stream-advertiser.js'

export interface InboundLinkDeps
  extends Pick<MessagingComponents, 'commands' | 'queries' | 'clients' | 'admission'> {
  readonly options: PeerOptions
  closed(offered: InboundLink): void
}

/** An inbound link, over which another node uses the local handlers of one context. */
export class InboundLink implements StreamListener, ClientListener {
  readonly #output: LinkRecordWriter
  readonly #streams: StreamAdvertiser
  readonly #commands: InboundCommandRelay
  readonly #queries: InboundQueryRelay
  readonly #commandPermits: PermitGranter
  readonly #queryPermits: PermitGranter
  #isWithdrawalAcked = false

  constructor(
    private readonly call: StreamCall,
    private readonly deps: InboundLinkDeps
  ) {
    const { options, commands, queries, clients, admission } = deps
    this.#output = new LinkRecordWriter(call, options.unsentBytesMax)
    this.#streams = new StreamAdvertiser(
      this.#output,
      call.context,
      commands.context(call.context).shared,
      () => admission.isLeaving
    )
    this.#commands = new InboundCommandRelay(commands.context(call.context), this.#streams)
    this.#queries = new InboundQueryRelay(queries.context(call.context), this.#streams)
    this.#commandPermits = new PermitGranter(options.commandPermits, permits =>
      this.#output.sendJson<PermitsJson>(RECORD_KINDS.permits, 0, { commands: permits })
    )
    this.#queryPermits = new PermitGranter(options.queryPermits, permits =>
      this.#output.sendJson<PermitsJson>(RECORD_KINDS.permits, 0, { queries: permits })
    )
    clients.addListener(this)
    this.#commandPermits.start()
    this.#queryPermits.start()
    this.#streams.start([commands.context(call.context), queries.context(call.context)])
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
    this.#output.drained()
    this.#streams.resume()
  }

  clientConnected({ context, clientId }: ConnectedClient): void {
    if (context === this.context) this.#streams.describeClient(clientId)
  }

  /** Whether the other node has acknowledged `withdraw` and stopped using the local handlers. */
  get isWithdrawalAcked(): boolean {
    return this.#isWithdrawalAcked
  }

  /** Asks the other node to stop using the local handlers, because this node is about to stop. */
  withdraw(): void {
    this.#streams.withdraw()
  }

  terminate(error: unknown): void {
    this.#close()
    this.call.fail(error)
  }

  #receive({ kind, handler, body }: LinkRecord): void {
    switch (kind) {
      case RECORD_KINDS.command:
        this.#commands.receive(handler, body)
        this.#commandPermits.consume()
        break
      case RECORD_KINDS.query:
        if (this.#queries.receive(handler, body)) this.#queryPermits.consume()
        break
      case RECORD_KINDS.commandAbandoned:
        this.#commands.abandon(body.toString('utf8'))
        break
      case RECORD_KINDS.withdrawalAck:
        this.#isWithdrawalAcked = true
        break
    }
  }

  #close(): void {
    this.deps.clients.removeListener(this)
    this.#streams.close()
    this.#commands.close()
    this.#queries.close()
    this.deps.closed(this)
  }
}
