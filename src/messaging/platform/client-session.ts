import type { Clock, TaskOwner } from '../../kernel/index.js'
import type { InstructionAck, InstructionResult } from '../../wire/generated/common.js'
import type { EventProcessorInfo } from '../../wire/generated/control.js'
import { identityOf, overloadError } from '../../wire/index.js'
import type { ClientDescription, ClientRegistry, ConnectedClient } from '../clients/client-registry.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { registrationBytes } from '../handlers/handler.js'
import type { ProcessorReports } from '../processor/processor-reports.js'
import type { InstructionTracker } from './instruction-tracker.js'
import type { TopologyPublisher } from './topology-publisher.js'

export interface ClientSessionDeps {
  readonly clock: Clock
  readonly clients: ClientRegistry
  readonly processors: ProcessorReports
  readonly instructions: InstructionTracker
  readonly topology: TopologyPublisher
}

/** One open platform stream. Messages that arrive before `register` are ignored. */
export class ClientSession {
  #client: ConnectedClient | undefined
  #lastHeartbeatMs: number | undefined
  #hasBackpressure = false
  #isClosed = false

  constructor(
    readonly context: string,
    private readonly out: OutboundStream,
    private readonly deps: ClientSessionDeps,
    private readonly owner: { readonly isObserver: boolean; registered(): void; closed(): void }
  ) {}

  /** The registered client, or undefined before registration. */
  get client(): ConnectedClient | undefined {
    return this.#client
  }

  get clientId(): string {
    return this.#client?.clientId ?? ''
  }

  /** Whose share of CPU time the session's work uses. An observer uses its own instead of the context's. */
  get taskOwner(): TaskOwner {
    return this.owner.isObserver ? this.out.memory.owner : this.context
  }

  get version(): string {
    return this.#client?.version ?? ''
  }

  /** The monotonic time of the client's last heartbeat, or undefined if it has never sent one. */
  get lastHeartbeatMs(): number | undefined {
    return this.#lastHeartbeatMs
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Whether the transport has signalled backpressure and not drained since. */
  get hasBackpressure(): boolean {
    return this.#hasBackpressure
  }

  /** Registers the client. Repeated registrations are ignored, and so is an observer's. Throws AXONIQ-1900 at a limit. */
  register(description: ClientDescription): void {
    if (this.#isClosed || this.#client !== undefined || this.owner.isObserver) return
    const { clientId, componentName, version, tags } = description
    const { memory, peer } = this.out
    const bytes = registrationBytes([clientId, componentName, version], tags)
    if (!memory.fits(bytes)) throw overloadError(memory, bytes)
    this.#client = this.deps.clients.connect(this.context, description, identityOf(memory.owner), peer)
    memory.charge(bytes)
    this.owner.registered()
  }

  /** Stores a report; see `ProcessorReports.put`. */
  processorInfo(info: EventProcessorInfo, { isRestricted = false } = {}): void {
    if (this.#client !== undefined && !this.#isClosed)
      this.deps.processors.put(this.#client, info, this.out.memory, isRestricted)
  }

  heartbeat(): void {
    if (this.#client !== undefined) this.#lastHeartbeatMs = this.deps.clock.monotonicMs()
  }

  ack(ack: InstructionAck): void {
    if (this.#client !== undefined) this.deps.instructions.ack(this, ack)
  }

  result(result: InstructionResult): void {
    if (this.#client !== undefined) this.deps.instructions.result(this, result)
  }

  subscribeTopology(): void {
    if ((this.#client !== undefined || this.owner.isObserver) && !this.#isClosed)
      this.deps.topology.subscribe(this)
  }

  unsubscribeTopology(): void {
    this.deps.topology.unsubscribe(this)
  }

  /** Sends a message. Returns false on backpressure, or if the session is closed. */
  write(message: Buffer): boolean {
    if (this.#isClosed) return false
    const isWritable = this.out.write(message)
    if (!isWritable) this.#hasBackpressure = true
    return isWritable
  }

  /** Resumes sending after the transport has drained. */
  resume(): void {
    this.#hasBackpressure = false
    if (!this.#isClosed) this.deps.topology.resume(this)
  }

  /** Cleans up after the call has ended, and unregisters the client. */
  close(reason: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.deps.topology.unsubscribe(this)
    this.owner.closed()
    if (this.#client === undefined) return
    this.deps.processors.drop(this.#client)
    this.deps.clients.disconnect(this.#client, reason)
    this.deps.instructions.disconnected(this)
  }

  /** Closes the session and ends the call, with `error` if one is given. */
  terminate(reason: string, error?: unknown): void {
    if (this.#isClosed) return
    this.close(reason)
    if (error === undefined) this.out.end()
    else this.out.fail(error)
  }
}
