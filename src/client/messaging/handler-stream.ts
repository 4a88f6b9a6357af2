import type { FlowControl, InstructionAck } from '../../wire/generated/common.js'
import type { Rpc } from '../../wire/generated/rpcs.js'
import type { Call } from '../calls/call.js'
import { Permits } from '../calls/permits.js'
import { MovedError } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { Monitor } from '../calls/waiting.js'
import { ConnectionError, MyelinError } from '../errors.js'
import { type Envelope, heldBytesOf } from '../messages.js'

const ACK_TIMEOUT_MS = 10_000

/** A message on an `OpenStream` rpc, with the members of its `oneof`. */
interface Instruction<Request> {
  request: Request | undefined
  instructionId: string
}

type Ack = { $case: 'ack'; value: InstructionAck }
type Grant = { $case: 'flowControl'; value: FlowControl }

/** The differences between the `OpenStream` rpcs of command handlers and query handlers. */
export interface HandlerProtocol<Out, In> {
  readonly rpc: Rpc<Instruction<Out | Grant>, Instruction<In | Ack>>
  subscription($case: 'subscribe' | 'unsubscribe', type: string, messageId: string): Out
  /** Returns the receiver of a new stream's messages. The receiver must not throw. */
  serve(stream: HandlerStream<Out, In>): (message: In) => void
}

/** One `OpenStream` call, on which handlers register, receive their messages and reply. */
export class HandlerStream<Out, In> {
  readonly permits: Permits
  readonly #monitor = new Monitor()
  readonly #ended = new AbortController()
  readonly #types = new Set<string>()
  /** The instructions that are being awaited, and their acknowledgements once those have arrived. */
  readonly #acks = new Map<string, InstructionAck | undefined>()
  #running = 0
  #isUnsubscribed = false
  #retirement: { readonly reason: unknown } | undefined

  constructor(
    private readonly session: Session,
    private readonly protocol: HandlerProtocol<Out, In>,
    private readonly call: Call<Instruction<Out | Grant>, Instruction<In | Ack>>
  ) {
    const { concurrency, clientId } = session.options
    this.permits = new Permits(concurrency, permits =>
      this.send({ $case: 'flowControl', value: { clientId, permits } })
    )
    void session.track(this.#read(protocol.serve(this)))
    call.onMove(() => this.drain(new MovedError()))
  }

  /** Aborted when the call has ended. */
  get ended(): AbortSignal {
    return this.#ended.signal
  }

  /** Whether the stream takes new work: it has not ended, and is not being drained. */
  get isActive(): boolean {
    return this.#retirement === undefined
  }

  /** Resolves with the reason once the stream is no longer active. */
  async retired(): Promise<unknown> {
    await this.#monitor.until(() => !this.isActive)
    return this.#retirement?.reason
  }

  /** Resolves with true once the server has confirmed all that was sent before `drain`, and with false if the call ends first. */
  async confirmed(): Promise<boolean> {
    await this.#monitor.until(() => this.#isUnsubscribed || this.ended.aborted)
    return this.#isUnsubscribed
  }

  /** Returns a promise if the channel applies backpressure. */
  send(request: Out | Grant, instructionId = ''): Promise<void> | undefined {
    this.call.write({ request, instructionId })
    return this.call.drained()
  }

  /** Resolves once the server routes messages of this type to the stream. */
  async subscribe(type: string): Promise<void> {
    if (this.isActive) {
      this.#types.add(type)
      await this.#instruct('subscribe', type)
    }
    if (this.#retirement !== undefined) throw this.#retirement.reason
  }

  /** Resolves once the server no longer routes messages of this type to the stream. Never rejects. */
  async unsubscribe(type: string): Promise<void> {
    if (this.#types.delete(type)) await this.#instruct('unsubscribe', type).catch(() => {})
  }

  /** Estimates the memory of the message that was received last. Call it before the first `await`, after which another may have arrived. */
  bytesOf(message: Envelope): number {
    return heldBytesOf(this.call.responseBytes, message)
  }

  /** Keeps the call open until `task` has finished. If it rejects, the call fails. */
  run(task: Promise<void>): void {
    this.#running++
    void task
      .catch(error => this.call.cancel(error))
      .then(() => {
        if (--this.#running === 0) this.#monitor.notify()
      })
  }

  /** Unsubscribes from everything, and ends the call once the messages that have been delivered have their replies. */
  drain(reason: unknown): void {
    if (!this.isActive) return
    this.#retire(reason)
    void Promise.all(Array.from(this.#types, type => this.unsubscribe(type)))
      .then(() => {
        this.#isUnsubscribed = !this.ended.aborted
        this.#monitor.notify()
        return this.#monitor.until(() => this.#running === 0 || this.ended.aborted)
      })
      .then(() => this.call.end())
  }

  async #instruct(action: 'subscribe' | 'unsubscribe', type: string): Promise<void> {
    const id = this.session.options.randomId()
    this.#acks.set(id, undefined)
    void this.send(this.protocol.subscription(action, type, id), id)
    const timer = this.session.options.clock.after(ACK_TIMEOUT_MS, () =>
      this.call.cancel(
        new ConnectionError(`The server did not acknowledge the request to ${action} to ${type}`)
      )
    )
    await this.#monitor.until(() => this.#acks.get(id) !== undefined || this.ended.aborted)
    timer.cancel()
    const { success = true, error } = this.#acks.get(id) ?? {}
    this.#acks.delete(id)
    if (!success)
      throw new MyelinError(
        error?.errorCode || 'AXONIQ-0001',
        `Cannot ${action} to ${type}: ${error?.message}`
      )
  }

  async #read(receive: (message: In) => void): Promise<void> {
    let reason: unknown
    try {
      for await (const { request } of this.call) {
        if (isAck(request)) this.#acknowledged(request.value)
        else if (request !== undefined) receive(request)
      }
      reason = new ConnectionError('The server ended the stream of the handlers')
    } catch (error) {
      reason = error
    }
    this.#ended.abort(reason)
    this.#retire(reason)
  }

  #acknowledged(ack: InstructionAck): void {
    if (this.#acks.has(ack.instructionId)) this.#acks.set(ack.instructionId, ack)
    this.#monitor.notify()
  }

  #retire(reason: unknown): void {
    this.#retirement ??= { reason }
    this.#monitor.notify()
  }
}

function isAck(request: unknown): request is Ack {
  return (request as Partial<Ack> | undefined)?.$case === 'ack'
}
