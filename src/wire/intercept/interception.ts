import { Mutex, token } from '../../kernel/index.js'
import { overloadError } from '../admission.js'
import { ServerError } from '../server-error.js'
import type { Envelope } from './envelopes.js'
import {
  andThen,
  InterceptedCall,
  type InterceptedCallOptions,
  type MaybePromise,
  type MessageOrigin,
  waitingBytes
} from './intercepted-call.js'
import type { HookName, Interceptor } from './interceptor.js'
import {
  type CallKind,
  checkHooks,
  closedChain,
  compileChain,
  type InterceptorChain,
  type NamedHooks
} from './interceptor-chain.js'
import { ReadThrottle, type ReadThrottleOptions } from './read-throttle.js'

export type InterceptionOptions = Omit<InterceptedCallOptions, 'chainOf' | 'reads'> &
  Pick<ReadThrottleOptions, 'idleMs' | 'scheduler'>

/** Stores messages that the chain with this key has intercepted. */
export type Commit<Result> = (messages: readonly Buffer[], key: string) => Promise<Result>

/** Selects the hooks for a message that was accepted under other interceptors. */
export interface Repetition {
  /** The key of the chain that must be in force. */
  readonly key: string
  /** The interceptors whose `append` and `beforeCommit` hooks run. */
  readonly redo: readonly string[]
  /** The interceptors whose `read` hooks first undo what their `append` hooks have done. */
  readonly undo: readonly string[]
  readonly envelopes: { readonly read: Envelope; readonly written: Envelope }
}

/**
 * The interceptors that are in force on this node: the node-wide ones, followed by those of each context's active plugins (ADR 42).
 * Services pass every client message through here. If no hook applies to a call, that costs one lookup.
 */
export class Interception {
  readonly #options: InterceptedCallOptions
  readonly #nodeWide: readonly NamedHooks[]
  readonly #defaultChain: InterceptorChain
  /** Only the contexts that have active plugins with interceptors. */
  readonly #chains = new Map<string, InterceptorChain>()
  /** Wakes the calls that wait for a context's plugins to start. */
  readonly #onStarted = new Map<string, () => void>()
  /** By kind of call and context, and then by connection: the requests that are waiting for a hook. */
  readonly #queues = new Map<string, Map<string, Mutex>>()

  /** Throws if an interceptor has no name, no hook, or a misspelled hook. */
  constructor(nodeWide: readonly Interceptor[], options: InterceptionOptions) {
    for (const interceptor of nodeWide) {
      if (typeof interceptor.name !== 'string') throw new TypeError('An interceptor must have a name')
      checkHooks(interceptor.name, interceptor)
    }
    this.#nodeWide = nodeWide.map(hooks => ({ name: hooks.name, hooks }))
    this.#defaultChain = compileChain('', this.#nodeWide, options.stats)
    this.#options = {
      ...options,
      reads: new ReadThrottle(options),
      chainOf: context => this.#chainOf(context)
    }
  }

  /** Puts the interceptors of a context's plugins in force. `key` identifies them, and is empty if there are none. */
  open(context: string, key: string, interceptors: readonly NamedHooks[]): void {
    const all = [...this.#nodeWide, ...interceptors]
    this.#replace(context, key === '' ? undefined : compileChain(key, all, this.#options.stats))
  }

  /** Makes a context's calls wait until `open` or `refuse` is called. */
  hold(context: string): void {
    if (this.#onStarted.has(context)) return
    const starting = new Promise<void>(resolve => this.#onStarted.set(context, resolve))
    this.#chains.set(context, closedChain({ starting }))
  }

  /** Fails all calls of a context whose plugins cannot run on this node. */
  refuse(context: string, refusal: () => ServerError): void {
    this.#replace(context, closedChain({ refusal }))
  }

  /** Fails the calls of a deleted context, which may still hold some of its data, until `open` is called for a new context. */
  end(context: string, refusal: () => ServerError): void {
    const chain = this.#chains.get(context)
    if (chain === undefined) return
    chain.last = closedChain({ refusal })
    this.#replace(context, chain.last)
  }

  /**
   * Returns whether calls of this kind must pass through `begin`. That changes when a plugin is activated, and after a pause once no request
   * is waiting that a new one could overtake.
   */
  applies(context: string, kind: CallKind): boolean {
    return (
      this.#chainOf(context).intercepts[kind] ||
      (this.#queues.size > 0 && this.#queues.has(`${kind} ${context}`))
    )
  }

  /** Returns an object that is replaced whenever the context's interceptors or their configuration change. */
  chainIdentity(context: string): object {
    return this.#chainOf(context)
  }

  begin(origin: MessageOrigin): InterceptedCall {
    return new InterceptedCall(origin, this.#options)
  }

  /**
   * Intercepts a request. The hooks of different requests run concurrently, but the results of one kind on one connection are released
   * in the order of these calls. Fails with AXONIQ-1900 if the caller has no memory left for the request to wait in.
   */
  inOrder<T>(
    origin: MessageOrigin,
    kind: CallKind,
    messages: readonly Buffer[],
    intercept: () => MaybePromise<T>
  ): MaybePromise<T> {
    const { memory, context, peer } = origin
    const bytes = waitingBytes(messages)
    if (memory?.fits(bytes) === false) throw overloadError(memory, bytes)
    const result = intercept()
    const isPending = result instanceof Promise
    if (!isPending && this.#queues.size === 0) return result
    // The peer of a forwarded call is a node, so only the caller tells that node's clients apart.
    const [key, sender] = [`${kind} ${context}`, `${peer} ${origin.rights.identity.id}`]
    const queues = this.#queues.get(key) ?? new Map<string, Mutex>()
    if (!isPending && !queues.has(sender)) return result
    // The promise may reject before its turn.
    if (isPending) result.catch(() => {})
    const queue = queues.get(sender) ?? new Mutex()
    this.#queues.set(key, queues.set(sender, queue))
    const waiting = memory?.fork()
    waiting?.charge(bytes)
    return queue
      .run(async () => result)
      .finally(() => {
        waiting?.close()
        if (queue.pending > 0 || queues.get(sender) !== queue) return
        queues.delete(sender)
        if (queues.size === 0) this.#queues.delete(key)
      })
  }

  /** Runs the write hooks around `commit`. Nothing is stored unless all `append` and `beforeCommit` hooks have succeeded. */
  write<Result>(
    origin: MessageOrigin,
    envelope: Envelope,
    messages: readonly Buffer[],
    commit: Commit<Result>
  ): Promise<Result> {
    return this.applies(origin.context, 'write')
      ? this.#write(origin, envelope, messages, commit)
      : commit(messages, this.#chainOf(origin.context).key)
  }

  /** Runs the read hooks on one batch, for a reader that is not a stream of responses. */
  read(
    origin: MessageOrigin,
    envelope: Envelope,
    messages: readonly Buffer[]
  ): MaybePromise<readonly Buffer[]> {
    return this.applies(origin.context, 'read')
      ? this.begin(origin).edit('read', envelope, messages)
      : messages
  }

  /** Intercepts a message again, and returns it with its changes. Fails with AXONIQ-1400 if another chain is in force. */
  async repeat(
    origin: MessageOrigin,
    message: Buffer,
    { key, redo, undo, envelopes }: Repetition
  ): Promise<Buffer> {
    const call = this.begin(origin)
    try {
      const chain = await call.withChain(current => current)
      if (chain.key !== key)
        throw new ServerError(
          'AXONIQ-1400',
          `The plugins of context ${origin.context} are being changed. Try again`
        )
      const stepsOf = (hook: HookName, names: readonly string[]) =>
        chain.steps[hook]?.filter(({ stats }) => names.includes(stats.interceptor))
      // Without an `append` hook there is nothing to undo, and what `read` hides from readers must not be lost.
      const undoing = undo.filter(name => stepsOf('append', [name])?.length)
      const read = envelopes.read(message)
      await call.run('read', stepsOf('read', undoing), [read])
      const written = envelopes.written(read.seal())
      await call.run('append', stepsOf('append', redo), [written])
      written.message?.makeReadOnly()
      await call.run('beforeCommit', stepsOf('beforeCommit', redo), [written])
      return written.seal()
    } catch (error) {
      call.compensate(error)
      throw error
    }
  }

  async #write<Result>(
    origin: MessageOrigin,
    envelope: Envelope,
    messages: readonly Buffer[],
    commit: Commit<Result>
  ): Promise<Result> {
    const call = this.begin(origin)
    const prepare = ({ steps, key }: InterceptorChain) => {
      const opened = messages.map(envelope)
      const appended = call.run('append', steps.append, opened)
      const checked = andThen(appended, () => {
        for (const { message } of opened) message?.makeReadOnly()
        return call.run('beforeCommit', steps.beforeCommit, opened)
      })
      return andThen(checked, () => ({ steps, key, opened }))
    }
    let isStored = false
    try {
      const { steps, key, opened } = await this.inOrder(origin, 'write', messages, () =>
        call.withChain(prepare)
      )
      const edited = opened.map(({ seal }) => seal())
      const result = await call.whileCharged(edited, commit(edited, key))
      isStored = true
      await call.run('afterCommit', steps.afterCommit, opened)
      return result
    } catch (error) {
      if (!isStored) call.compensate(error)
      throw error
    }
  }

  #chainOf(context: string): InterceptorChain {
    return (this.#chains.size > 0 && this.#chains.get(context)) || this.#defaultChain
  }

  #replace(context: string, chain: InterceptorChain | undefined): void {
    if (chain === undefined) this.#chains.delete(context)
    else this.#chains.set(context, chain)
    this.#onStarted.get(context)?.()
    this.#onStarted.delete(context)
  }
}

export const InterceptionToken = token<Interception>('wire/Interception@1')
