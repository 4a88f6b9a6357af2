import type { Clock, Timer } from '../../kernel/index.js'
import type { InstructionAck, InstructionResult } from '../../wire/generated/common.js'
import { PlatformOutboundInstruction } from '../../wire/generated/control.js'
import { encodeMessage, isErrorCode, QuotingError, ServerError } from '../../wire/index.js'
import { truncate } from '../client-text.js'
import { supportsInstructionResults } from './client-version.js'

const ERROR_CHARACTERS_MAX = 1000
/** Precedes a client's text in the message of an error, which is all that one node passes to another. */
const FAILED = ' failed to execute the instruction'

/** The content of an instruction to a client: one member of the `oneof` in `PlatformOutboundInstruction`. */
export type InstructionRequest = NonNullable<PlatformOutboundInstruction['request']>

/** Encodes a `PlatformOutboundInstruction`. Pass an id if the client is expected to respond. */
export function encodeInstruction(request: InstructionRequest, instructionId = ''): Buffer {
  return encodeMessage(PlatformOutboundInstruction, { request, instructionId })
}

/** The outcome of an instruction. `accepted` means that the client received the instruction, but is too old to report a result. */
export type InstructionOutcome = 'success' | 'accepted'

/** A platform stream that can receive instructions. */
export interface InstructionTarget {
  readonly context: string
  readonly clientId: string
  readonly version: string
  write(message: Buffer): boolean
}

export interface InstructionOptions {
  readonly timeoutMs: number
  readonly scanIntervalMs: number
  /** Maximum number of outstanding client responses in one context. */
  readonly awaitedMax: number
}

interface PendingInstruction {
  readonly id: string
  readonly name: string
  readonly sentAtMs: number
  readonly waitingFor: Set<InstructionTarget>
  readonly resolve: (outcome: InstructionOutcome) => void
  readonly reject: (error: ServerError) => void
  outcome: InstructionOutcome
  failure: ServerError | undefined
}

/** Sends instructions to clients and tracks their responses. An instruction for several clients completes when all have responded. */
export class InstructionTracker {
  readonly #pending = new Map<string, PendingInstruction>()
  readonly #scan: Timer
  #awaited = 0

  constructor(
    private readonly options: InstructionOptions,
    private readonly clock: Clock,
    private readonly randomId: () => string
  ) {
    this.#scan = clock.every(options.scanIntervalMs, () => this.#expire())
  }

  /** Number of outstanding client responses. */
  get awaited(): number {
    return this.#awaited
  }

  send(targets: readonly InstructionTarget[], request: InstructionRequest): Promise<InstructionOutcome> {
    if (targets.length === 0) return Promise.resolve('success')
    if (this.#isFullFor(targets)) {
      const message = `Too many instructions in this context are waiting for a client response (the limit is ${this.options.awaitedMax}; see axoniq.axonserver.instruction-cache-capacity). Retry later.`
      return Promise.reject(new ServerError('AXONIQ-1900', message))
    }
    return new Promise((resolve, reject) => {
      const pending: PendingInstruction = {
        id: this.randomId(),
        name: request.$case,
        sentAtMs: this.clock.monotonicMs(),
        waitingFor: new Set(targets),
        resolve,
        reject,
        outcome: 'success',
        failure: undefined
      }
      this.#pending.set(pending.id, pending)
      this.#awaited += pending.waitingFor.size
      const message = encodeInstruction(request, pending.id)
      for (const target of pending.waitingFor) target.write(message)
    })
  }

  result(target: InstructionTarget, { instructionId, success, error }: InstructionResult): void {
    this.#recordResponse(instructionId, target, success ? 'success' : toServerError(target, error))
  }

  /**
   * Processes an ack. An older client's ack completes the instruction. A newer client also sends a result, so its ack matters only if it
   * reports a failure.
   */
  ack(target: InstructionTarget, { instructionId, success, error }: InstructionAck): void {
    if (!success) this.#recordResponse(instructionId, target, toServerError(target, error))
    else if (!supportsInstructionResults(target.version))
      this.#recordResponse(instructionId, target, 'accepted')
  }

  disconnected(target: InstructionTarget): void {
    for (const pending of [...this.#pending.values()]) {
      if (!pending.waitingFor.has(target)) continue
      const message = `${target.clientId} disconnected before it responded to ${pending.name}. Retry when the client has reconnected.`
      this.#recordResponse(pending.id, target, new ServerError('AXONIQ-6001', message))
    }
  }

  stop(): void {
    this.#scan.cancel()
  }

  /** Counts only the contexts of the targets, so that unresponsive clients in one context cannot block the instructions of another. */
  #isFullFor(targets: readonly InstructionTarget[]): boolean {
    let free = this.options.awaitedMax - targets.length
    if (this.#awaited <= free) return false
    const contexts = new Set(targets.map(({ context }) => context))
    for (const { waitingFor } of this.#pending.values())
      for (const { context } of waitingFor) if (contexts.has(context)) free--
    return free < 0
  }

  #recordResponse(id: string, target: InstructionTarget, outcome: InstructionOutcome | ServerError): void {
    const pending = this.#pending.get(id)
    if (pending?.waitingFor.delete(target) !== true) return
    this.#awaited--
    if (outcome instanceof ServerError) pending.failure ??= outcome
    else if (outcome === 'accepted') pending.outcome = outcome
    if (pending.waitingFor.size === 0) this.#finish(pending)
  }

  #finish(pending: PendingInstruction): void {
    this.#pending.delete(pending.id)
    if (pending.failure === undefined) pending.resolve(pending.outcome)
    else pending.reject(pending.failure)
  }

  #expire(): void {
    const cutoffMs = this.clock.monotonicMs() - this.options.timeoutMs
    for (const pending of [...this.#pending.values()]) {
      if (pending.sentAtMs > cutoffMs) continue
      const unresponsive = [...pending.waitingFor].map(({ clientId }) => clientId).join(', ')
      const message = `No response to ${pending.name} from ${unresponsive} within ${this.options.timeoutMs} ms. Check whether the client is overloaded or hung.`
      pending.failure ??= new ServerError('AXONIQ-11000', message)
      this.#awaited -= pending.waitingFor.size
      pending.waitingFor.clear()
      this.#finish(pending)
    }
  }
}

/** Moves the client's text out of the message of an instruction's error, which may have come from another node. */
export function withQuoteApart(error: unknown): unknown {
  if (!(error instanceof ServerError) || !error.message.includes(`${FAILED}: `)) return error
  const end = error.message.indexOf(`${FAILED}: `) + FAILED.length
  return new QuotingError(error.code, error.message.slice(0, end), error.message.slice(end + ': '.length))
}

function toServerError({ clientId }: InstructionTarget, error: InstructionAck['error']): ServerError {
  const { errorCode = '', message = '' } = error ?? {}
  const code = isErrorCode(errorCode) ? errorCode : 'AXONIQ-1004'
  return new ServerError(
    code,
    `${clientId}${FAILED}: ${truncate(message || errorCode, ERROR_CHARACTERS_MAX)}`
  )
}
