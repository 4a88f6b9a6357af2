import { type Clock, type Reservation, TIMED_OUT, withTimeout } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import { MalformedMessageError } from '../malformed-message-error.js'
import { ServerError } from '../server-error.js'
import type { EditableMessage } from './editable-message.js'
import type { Envelope, OpenedEnvelope } from './envelopes.js'
import type { HookName, RequestScope } from './interceptor.js'
import type { InterceptorChain, Step } from './interceptor-chain.js'
import { HookTimeoutError, type InterceptorStats } from './interceptor-stats.js'
import type { ReadThrottle } from './read-throttle.js'

/** The gRPC call or HTTP request that messages belong to. */
export interface MessageOrigin {
  readonly context: string
  readonly rights: CallRights
  /** Identifies the connection. Its requests keep their order. */
  readonly peer?: string
  /** Charged for the messages that wait for a hook. */
  readonly memory?: Reservation
  readonly cancelled?: boolean
  /** See `RequestScope.isRepeated`. */
  readonly isRepeated?: boolean
}

export interface InterceptedCallOptions {
  readonly messageBytesMax: number
  /** The deadline for one call of one hook, and for a context's plugins to start. */
  readonly timeoutMs: number
  readonly clock: Pick<Clock, 'after' | 'defer' | 'monotonicMs'>
  readonly stats: InterceptorStats
  readonly reads: ReadThrottle
  chainOf(context: string): InterceptorChain
}

export type MaybePromise<T> = T | Promise<T>

/** Headroom for the envelope that the server wraps around a message before delivering it to a client. */
const ENVELOPE_BYTES = 256
/** Estimated memory of a call that waits for a hook, and of each of its messages apart from their bytes. */
const WAITING_CALL_BYTES = 8 * 1024
const MESSAGE_OBJECTS_BYTES = 512
/** A hook may decode a message and edit it. */
const MESSAGE_COPIES = 2
const BATCH_HOOKS: readonly HookName[] = ['append', 'beforeCommit', 'afterCommit', 'read']

/**
 * Runs hooks on the messages of one call. Its methods return synchronously unless a hook returns a promise, and throw or reject with a
 * `ServerError`. A hook that fails is never skipped, because the server might then store data that the hook was meant to remove.
 */
export class InterceptedCall {
  readonly #scope: Scope
  /** The chain that the call has last used. */
  #chain: InterceptorChain

  constructor(
    private readonly origin: MessageOrigin,
    private readonly options: InterceptedCallOptions
  ) {
    this.#scope = new Scope(origin)
    this.#chain = options.chainOf(origin.context)
  }

  /** Calls `use` with the context's current chain, once its plugins are running. Fails with AXONIQ-1400 if they cannot run here. */
  withChain<T>(use: (chain: InterceptorChain) => MaybePromise<T>): MaybePromise<T> {
    const chain = this.#chain.last ?? this.options.chainOf(this.origin.context)
    this.#chain = chain
    if (chain.refusal !== undefined) throw chain.refusal()
    return chain.starting === undefined ? use(chain) : this.#awaitStart().then(() => this.withChain(use))
  }

  /** Passes messages through one hook of the current chain, and returns them with their changes. */
  edit(hook: HookName, envelope: Envelope, messages: readonly Buffer[]): MaybePromise<readonly Buffer[]> {
    const editBatch = (batch: readonly Buffer[]) =>
      this.withChain(({ steps }) => {
        if (steps[hook] === undefined) return batch
        const opened = batch.map(envelope)
        return andThen(this.run(hook, steps[hook], opened), () => opened.map(({ seal }) => seal()))
      })
    const edited =
      hook === 'read'
        ? this.options.reads.run(this.origin, messages, batch => {
            if (this.origin.cancelled)
              throw new ServerError('AXONIQ-0001', 'The reader has cancelled the call')
            return editBatch(batch)
          })
        : editBatch(messages)
    return edited instanceof Promise ? this.whileCharged(messages, edited) : edited
  }

  /** Runs steps in order: on all messages at once if the hook takes a batch, and otherwise on one message after the other. */
  run(
    hook: HookName,
    steps: readonly Step[] = [],
    opened: readonly OpenedEnvelope[] = []
  ): MaybePromise<void> {
    const messages = Object.freeze(opened.map(({ message }) => message).filter(one => one !== undefined))
    if (messages.length === 0) return undefined
    const isBatch = BATCH_HOOKS.includes(hook)
    const count = steps.length * (isBatch ? 1 : messages.length)
    const runFrom = (first: number): MaybePromise<void> => {
      for (let i = first; i < count; i++) {
        const single = isBatch ? undefined : messages[Math.floor(i / steps.length)]!
        const pending = this.#runStep(
          steps[i % steps.length]!,
          single ? [single] : messages,
          single ?? messages
        )
        if (pending !== undefined) return pending.then(() => runFrom(i + 1))
      }
      return undefined
    }
    return runFrom(0)
  }

  /** Charges the messages until `work` settles. The call's own reservation would not do, because it closes when the client cancels. */
  whileCharged<T>(messages: readonly Buffer[], work: Promise<T>): Promise<T> {
    const memory = this.origin.memory?.fork()
    memory?.charge(waitingBytes(messages))
    return work.finally(() => memory?.close())
  }

  /** Runs the compensations that hooks have registered, at most once. Does not wait for them. */
  compensate(error: unknown): void {
    const undos = this.#scope.takeCompensations()
    if (undos.length > 0) void this.#compensate(undos, error)
  }

  async #compensate(undos: readonly Compensation[], error: unknown): Promise<void> {
    for (const { undo, step } of undos) {
      try {
        if ((await withTimeout(this.options, () => undo(error as Error))) === TIMED_OUT)
          throw this.#timeoutError()
      } catch (failure) {
        this.options.stats.recordFailedCompensation(this.origin.context, step.redact(failure))
      }
    }
  }

  async #awaitStart(): Promise<void> {
    const { context } = this.origin
    const { chainOf, timeoutMs } = this.options
    if ((await withTimeout(this.options, () => chainOf(context).starting)) !== TIMED_OUT) return
    throw new ServerError(
      'AXONIQ-1400',
      `The plugins of context ${context} have not started on this node within ${timeoutMs} ms. Try again; "myelin plugins" shows their state`
    )
  }

  #runStep(step: Step, messages: readonly EditableMessage[], subject: unknown): Promise<void> | undefined {
    const startedMs = this.options.clock.monotonicMs()
    const sizes = messages.map(({ bytes }) => bytes.length)
    const finish = () => {
      this.#checkSizes(step, messages, sizes)
      step.stats.durations.record(this.options.clock.monotonicMs() - startedMs)
    }
    const fail = (error: unknown): never => {
      step.stats.durations.record(this.options.clock.monotonicMs() - startedMs)
      throw this.#toCallError(
        step,
        isClientRejection(error)
          ? messages[0]!.refusal(`Rejected with code ${error.code}: ${error.message}`)
          : error
      )
    }
    try {
      this.#scope.step = step
      const result = step.run(subject, this.#scope)
      if (isThenable(result)) return this.#awaitHook(step, result).then(finish).catch(fail)
      finish()
      return undefined
    } catch (error) {
      return fail(error)
    }
  }

  async #awaitHook({ stats }: Step, result: PromiseLike<unknown>): Promise<void> {
    stats.pending++
    try {
      if ((await withTimeout(this.options, () => result)) !== TIMED_OUT) return
    } finally {
      stats.pending--
    }
    const timeout = this.#timeoutError()
    this.#scope.abort(timeout)
    throw timeout
  }

  #timeoutError(): HookTimeoutError {
    return new HookTimeoutError(
      `it did not finish within ${this.options.timeoutMs} ms (myelin.interceptor.timeout)`
    )
  }

  #checkSizes({ stats }: Step, messages: readonly EditableMessage[], sizesBefore: readonly number[]): void {
    for (const [i, message] of messages.entries()) {
      const bytesMax = Math.max(sizesBefore[i]!, this.options.messageBytesMax - ENVELOPE_BYTES)
      if (message.bytes.length > bytesMax)
        message.refuse(
          `The message exceeds ${bytesMax} bytes (axoniq.axonserver.max-message-size) after interceptor ${stats.interceptor} modified it`
        )
    }
  }

  #toCallError({ stats, redact }: Step, error: unknown): unknown {
    const isStored = stats.hook === 'afterCommit'
    if (!isStored && (error instanceof ServerError || error instanceof MalformedMessageError)) {
      stats.refused++
      return error instanceof ServerError ? redact(error) : error
    }
    this.options.stats.recordFailure(
      stats,
      this.origin.context,
      error instanceof HookTimeoutError ? error : redact(error)
    )
    const detail = error instanceof HookTimeoutError ? `: ${error.message}` : '; "myelin status" shows why'
    const failed = `The interceptor ${stats.interceptor} failed${detail}`
    return isStored
      ? new ServerError('AXONIQ-6101', `${failed}. The write is stored nevertheless, so do not repeat it`)
      : new ServerError('AXONIQ-6100', failed)
  }
}

interface Compensation {
  readonly undo: (error: Error) => unknown
  readonly step: Step
}

/** Allocates its members on first use, because most hooks need none of them. */
class Scope implements RequestScope {
  readonly context: string
  readonly rights: CallRights
  readonly isRepeated: boolean
  /** The step that is running. */
  step!: Step
  #controller: AbortController | undefined
  #state: Map<unknown, unknown> | undefined
  #compensations: Compensation[] | undefined

  constructor({ context, rights, isRepeated = false }: MessageOrigin) {
    this.context = context
    this.rights = rights
    this.isRepeated = isRepeated
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  get state(): Map<unknown, unknown> {
    this.#state ??= new Map()
    return this.#state
  }

  /** A property, so that hooks can destructure it. */
  readonly onFailure = (undo: Compensation['undo']): void => {
    // These hooks run many times in one call, or after its outcome is known.
    if (/^read$|Response$|^afterCommit$/.test(this.step.stats.hook))
      throw new TypeError(`onFailure cannot be called from ${this.step.stats.hook}`)
    this.#compensations ??= []
    this.#compensations.push({ undo, step: this.step })
  }

  abort(reason: Error): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }

  takeCompensations(): readonly Compensation[] {
    return this.#compensations?.splice(0).reverse() ?? []
  }
}

/** Returns the estimated memory of a call whose messages wait for a hook. */
export function waitingBytes(messages: readonly Buffer[]): number {
  return messages.reduce(
    (sum, { length }) => sum + MESSAGE_COPIES * length + MESSAGE_OBJECTS_BYTES,
    WAITING_CALL_BYTES
  )
}

/** Continues with a value at once, or with a promise once it has resolved. */
export function andThen<T, U>(value: MaybePromise<T>, next: (value: T) => MaybePromise<U>): MaybePromise<U> {
  return value instanceof Promise ? value.then(next) : next(value)
}

/** Recognizes the client's `Rejection`, which this layer cannot import. A failed call has only a text, in which the client finds the code. */
function isClientRejection(error: unknown): error is Error & { readonly code: string } {
  return Symbol.for('myelin:client:Rejection') in Object(error)
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'
}
