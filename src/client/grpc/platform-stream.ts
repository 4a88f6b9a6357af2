import type {
  ClientIdentification,
  PlatformInboundInstruction,
  PlatformOutboundInstruction
} from '../../wire/generated/control.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import { Call } from '../calls/call.js'
import { within } from '../calls/waiting.js'
import { ConnectionError, MyelinError } from '../errors.js'
import type { ConnectionOptions, NodeConnection } from './node-connection.js'

const MISSED_HEARTBEATS_MAX = 3
/** How long calls may take to finish on a node that the client is leaving. */
const RETIRE_TIMEOUT_MS = 30_000
const GOODBYE_TIMEOUT_MS = 1_000
/**
 * The server sends heartbeats only to clients that report a protocol level. This is the Java connector's, with a third number that tells
 * the server not to limit this client's queries in progress as it does the connector's.
 */
const PROTOCOL_VERSION = '4.6.0'

export function identify({ client, tags }: ConnectionOptions): ClientIdentification {
  return { clientId: client.clientId, componentName: client.name, tags, version: PROTOCOL_VERSION }
}

/** Registers the client with a node (PlatformService.OpenStream), and closes the connection when the node fails or sends the client away. */
export class PlatformStream {
  /** Resolves once the connection has been closed. */
  readonly closed: Promise<void>
  readonly #reading: Promise<void>
  #startLeaving = () => {}
  #heartbeat: { cancel(): void } | undefined
  #missedHeartbeats = 0

  private constructor(
    private readonly connection: NodeConnection,
    private readonly call: Call<PlatformInboundInstruction, PlatformOutboundInstruction>,
    private readonly options: ConnectionOptions
  ) {
    this.closed = new Promise<void>(resolve => {
      this.#startLeaving = resolve
    }).then(() => this.#leave())
    this.#reading = this.#read()
    this.#scheduleHeartbeat()
  }

  /** Resolves once the node has accepted the client. */
  static async open(connection: NodeConnection, options: ConnectionOptions): Promise<PlatformStream> {
    const call = await Call.open(connection, rpcs.PlatformService.OpenStream)
    call.write({ request: { $case: 'register', value: identify(options) }, instructionId: 'register' })
    for (;;) {
      const { request } = (await call.read()) ?? {}
      if (request === undefined || request.$case === 'requestReconnect')
        throw new ConnectionError(`${connection.address} is not accepting clients`)
      if (request.$case !== 'ack') continue
      const { success, error } = request.value
      if (success) return new PlatformStream(connection, call, options)
      throw new MyelinError(
        error?.errorCode ?? 'AXONIQ-0001',
        `${connection.address} refused the client: ${error?.message}`
      )
    }
  }

  /** Closes the connection once its calls have finished. */
  leave(): Promise<void> {
    this.#startLeaving()
    return this.closed
  }

  async #read(): Promise<void> {
    try {
      for await (const { request } of this.call) {
        this.#missedHeartbeats = 0
        if (request?.$case === 'heartbeat') this.#sendHeartbeat('')
        if (request?.$case === 'requestReconnect') this.#startLeaving()
      }
    } catch {
      // The other calls report their own failures, and the next call finds a new node.
    }
    this.#startLeaving()
  }

  /** Counts heartbeats instead of measuring time, so that a blocked event loop in this process is not mistaken for a dead node. */
  #scheduleHeartbeat(): void {
    this.#heartbeat = this.options.client.clock.after(this.options.heartbeatMs, () => {
      if (this.#missedHeartbeats++ === MISSED_HEARTBEATS_MAX)
        return this.connection.close('the node does not respond to heartbeats')
      // The server acknowledges an instruction only if it has an id.
      this.#sendHeartbeat('heartbeat')
      if (this.call.isOpen) this.#scheduleHeartbeat()
    })
  }

  #sendHeartbeat(instructionId: string): void {
    this.call.write({ request: { $case: 'heartbeat', value: {} }, instructionId })
  }

  /** This stream ends last, because a stopping node waits for its clients only while they are registered. */
  async #leave(): Promise<void> {
    const { clock } = this.options.client
    await within(clock, RETIRE_TIMEOUT_MS, this.connection.retire(this.call.isOpen ? 1 : 0))
    this.#heartbeat?.cancel()
    this.call.end()
    await within(clock, GOODBYE_TIMEOUT_MS, this.#reading)
    this.connection.close()
  }
}
