import type {
  ClientIdentification,
  PlatformInboundInstruction,
  PlatformOutboundInstruction
} from '../../wire/generated/control.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import { Call } from '../calls/call.js'
import { Monitor, within } from '../calls/waiting.js'
import { ConnectionError, MyelinError } from '../errors.js'
import type { Clock } from '../types.js'
import { CLIENT_VERSION } from '../version.js'
import type { ConnectionOptions, NodeConnection } from './node-connection.js'

const MISSED_HEARTBEATS_MAX = 3
/** How long an acknowledged heartbeat vouches for the connection. By default, a node closes it after at least 5 s of silence. */
const TRUSTED_MS = 3_000
/** The least time that a node gets to show that a connection still works. */
const VERIFY_MS_MIN = 1_000
/** How long calls may take to finish on a node that the client is leaving. */
const RETIRE_TIMEOUT_MS = 30_000
const GOODBYE_TIMEOUT_MS = 1_000
/**
 * The server sends heartbeats only to clients that report a protocol level. This is the Java connector's, with a third number that tells
 * the server not to limit this client's queries in progress as it does the connector's.
 */
const PROTOCOL_VERSION = '4.6.0'
/** The client's own version follows as build metadata (Semantic Versioning §10), which comparisons ignore. */
const VERSION = `${PROTOCOL_VERSION}+myelin-client.${CLIENT_VERSION}`

export function identify({ client, tags }: ConnectionOptions): ClientIdentification {
  return { clientId: client.clientId, componentName: client.name, tags, version: VERSION }
}

/** Registers the client with a node (PlatformService.OpenStream), and closes the connection when the node fails or sends the client away. */
export class PlatformStream {
  /** Resolves once the connection has been closed. */
  readonly closed: Promise<void>
  readonly #reading: Promise<void>
  #startLeaving = () => {}
  #heartbeat: { cancel(): void } | undefined
  #missedHeartbeats = 0
  readonly #monitor = new Monitor()
  #probes = 0
  /** The heartbeat whose acknowledgement will renew `sinceConfirmedMs`. */
  #probe: { readonly id: string; readonly ageMs: () => number } | undefined

  private constructor(
    readonly connection: NodeConnection,
    private readonly call: Call<PlatformInboundInstruction, PlatformOutboundInstruction>,
    private readonly options: ConnectionOptions,
    /** Counts from when the last acknowledged instruction was sent. Its arrival proves nothing, as it may have waited out a freeze. */
    private sinceConfirmedMs: () => number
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
    const ageMs = stopwatch(options.client.clock)
    call.write({ request: { $case: 'register', value: identify(options) }, instructionId: 'register' })
    for (;;) {
      const { request } = (await call.read()) ?? {}
      if (request === undefined || request.$case === 'requestReconnect')
        throw new ConnectionError(`${connection.address} is not accepting clients`)
      if (request.$case !== 'ack') continue
      const { success, error } = request.value
      if (success) return new PlatformStream(connection, call, options, ageMs)
      throw new MyelinError(
        error?.errorCode ?? 'AXONIQ-0001',
        `${connection.address} refused the client: ${error?.message}`
      )
    }
  }

  /** Whether the connection may have been closed unnoticed, usually because this process was frozen. */
  get isInDoubt(): boolean {
    return this.connection.isUsable && this.sinceConfirmedMs() > TRUSTED_MS
  }

  /** Resolves once the node has responded, or the connection takes no more calls. A write on a dead one would have an unknown outcome. */
  async verify(): Promise<void> {
    const { client, heartbeatMs } = this.options
    const patienceMs = (MISSED_HEARTBEATS_MAX + 1) * heartbeatMs - this.sinceConfirmedMs()
    if (this.#probe === undefined || this.#probe.ageMs() > TRUSTED_MS) this.#sendProbe()
    const isSettled = this.#monitor
      .until(() => this.#probe === undefined || !this.connection.isUsable)
      .then(() => true)
    if (await within(client.clock, Math.max(VERIFY_MS_MIN, patienceMs), isSettled)) return
    this.#startLeaving()
    await isSettled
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
        if (request?.$case === 'ack') this.#acknowledged(request.value.instructionId)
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
      if (this.#probe === undefined) this.#sendProbe()
      else this.#sendHeartbeat('heartbeat')
      if (this.call.isOpen) this.#scheduleHeartbeat()
    })
  }

  #sendProbe(): void {
    this.#probe = { id: `heartbeat-${++this.#probes}`, ageMs: stopwatch(this.options.client.clock) }
    this.#sendHeartbeat(this.#probe.id)
  }

  #acknowledged(id: string): void {
    if (id !== this.#probe?.id) return
    this.sinceConfirmedMs = this.#probe.ageMs
    this.#probe = undefined
    this.#monitor.notify()
  }

  #sendHeartbeat(instructionId: string): void {
    this.call.write({ request: { $case: 'heartbeat', value: {} }, instructionId })
  }

  /** This stream ends last, because a stopping node waits for its clients only while they are registered. */
  async #leave(): Promise<void> {
    const { clock } = this.options.client
    const retired = this.connection.retire(this.call.isOpen ? 1 : 0)
    this.#monitor.notify()
    await within(clock, RETIRE_TIMEOUT_MS, retired)
    this.#heartbeat?.cancel()
    this.call.end()
    await within(clock, GOODBYE_TIMEOUT_MS, this.#reading)
    this.connection.close()
  }
}

/** Returns a function that tells the milliseconds since now. It reads both clocks, because the monotonic one stops in a suspended machine. */
function stopwatch(clock: Clock): () => number {
  const [monotonicMs, wallMs] = [clock.monotonicMs(), clock.now()]
  return () => Math.max(clock.monotonicMs() - monotonicMs, clock.now() - wallMs)
}
