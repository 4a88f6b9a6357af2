import type { Scheduler } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClientKey, ConnectedClient } from '../clients/client-registry.js'
import type { ContextCloseReason } from '../context-close-reason.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { addToIndex, removeFromIndex } from '../set-index.js'
import { nodeStoppingError, type ShutdownGate } from '../shutdown-gate.js'
import { ClientSession, type ClientSessionDeps } from './client-session.js'
import { HeartbeatMonitor, type HeartbeatOptions } from './heartbeat-monitor.js'
import { encodeInstruction, type InstructionOutcome, type InstructionRequest } from './instruction-tracker.js'

/** Receives the client events that are logged for operators. */
export interface PlatformListener {
  clientTimedOut?(client: ConnectedClient, timeoutMs: number): void
  reconnectRequested?(client: ConnectedClient, reason: string): void
}

export interface PlatformDeps extends ClientSessionDeps {
  readonly admission: ShutdownGate
  readonly scheduler: Scheduler
  /** Terminates the command and query streams of a client whose heartbeat has timed out. */
  closeHandlers(client: ClientKey, reason: string, error: unknown): void
}

const RECONNECT = encodeInstruction({ $case: 'requestReconnect', value: {} })

/** Manages the platform streams of all local clients, and sends instructions to them. */
export class Platform {
  readonly #sessions = new Set<ClientSession>()
  /** The registered sessions, in all contexts. */
  readonly #byClientId = new Map<string, Set<ClientSession>>()
  /** The sessions of observers, by context. */
  readonly #observers = new Map<string, Set<ClientSession>>()
  readonly #heartbeats: HeartbeatMonitor
  readonly #listeners = new Set<PlatformListener>()

  constructor(
    private readonly heartbeat: HeartbeatOptions,
    private readonly deps: PlatformDeps
  ) {
    this.#heartbeats = new HeartbeatMonitor(
      heartbeat,
      deps,
      () => this.#sessions,
      session => this.#heartbeatTimedOut(session)
    )
  }

  addListener(listener: PlatformListener): void {
    this.#listeners.add(listener)
  }

  /** An observer gets a stream too, because connectors need one for administration, but it cannot register. */
  openStream(context: string, out: OutboundStream, { isObserver = false } = {}): ClientSession {
    this.deps.admission.checkClient(context)
    const session: ClientSession = new ClientSession(context, out, this.deps, {
      isObserver,
      registered: () => addToIndex(this.#byClientId, session.clientId, session),
      closed: () => {
        this.#sessions.delete(session)
        removeFromIndex(this.#observers, context, session)
        removeFromIndex(this.#byClientId, session.clientId, session)
      }
    })
    this.#sessions.add(session)
    if (isObserver) addToIndex(this.#observers, context, session)
    return session
  }

  /** Sends an instruction on each stream and waits for all responses. Rejects with AXONIQ-6001 if one of the streams has closed. */
  instruct(streamIds: readonly string[], request: InstructionRequest): Promise<InstructionOutcome> {
    const wanted = new Set(streamIds)
    const targets = [...this.#sessions].filter(
      ({ client }) => client !== undefined && wanted.has(client.streamId)
    )
    if (targets.length < streamIds.length) {
      const message = `A client disconnected before it received the instruction ${request.$case}. Retry when the client has reconnected.`
      return Promise.reject(new ServerError('AXONIQ-6001', message))
    }
    return this.deps.instructions.send(targets, request)
  }

  /** Asks a client to report on an event processor now, and waits for its response. A client that has disconnected has no reports left. */
  requestReport(client: ConnectedClient, processorName: string): Promise<InstructionOutcome> {
    const targets = [...(this.#byClientId.get(client.clientId) ?? [])].filter(
      session => session.client === client
    )
    return this.deps.instructions.send(targets, {
      $case: 'requestEventProcessorInfo',
      value: { processorName }
    })
  }

  /** Asks a client to reconnect, in one context or in all contexts. Returns false if the client is not connected to this node. */
  requestReconnect(clientId: string, reason: string, context?: string): boolean {
    let isConnected = false
    for (const session of this.#byClientId.get(clientId) ?? []) {
      if (session.client === undefined || (context ?? session.context) !== session.context) continue
      isConnected = true
      this.deps.clients.markMoving(clientId, session.context)
      session.write(RECONNECT)
      for (const listener of this.#listeners) listener.reconnectRequested?.(session.client, reason)
    }
    return isConnected
  }

  hasObservers(context: string): boolean {
    return this.#observers.has(context)
  }

  /** Asks the observers of a context to reconnect. */
  dismissObservers(context: string): void {
    for (const session of this.#observers.get(context) ?? []) session.write(RECONNECT)
  }

  /** Ends all platform streams of a context. */
  closeContext(context: string, { reason, streamError }: ContextCloseReason): void {
    for (const session of [...this.#sessions])
      if (session.context === context) session.terminate(reason, streamError)
  }

  stop(): void {
    this.#heartbeats.stop()
    this.deps.instructions.stop()
    for (const session of [...this.#sessions]) session.terminate('server stopped', nodeStoppingError())
  }

  /**
   * Closes the platform stream and the handler streams of a client whose heartbeat has timed out. If the client has already reconnected,
   * the handler streams stay open, because they may belong to the new connection. The old streams then end when their connection closes.
   */
  #heartbeatTimedOut(session: ClientSession): void {
    const { client } = session
    if (client === undefined) return
    const { timeoutMs } = this.heartbeat
    const message = `The server closed the connection, because ${client.clientId} sent no heartbeat within ${timeoutMs} ms.`
    const error = new ServerError('AXONIQ-0001', message)
    for (const listener of this.#listeners) listener.clientTimedOut?.(client, timeoutMs)
    session.terminate('inactivity timeout', error)
    if (this.deps.clients.streams(client).size > 0) return
    this.deps.closeHandlers(client, 'inactivity timeout', error)
  }
}
