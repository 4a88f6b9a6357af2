import { type ContextPlugins, interceptorKey, NO_PLUGINS, type PluginRecord } from '../eventstore/index.js'
import type { Logger, Timer } from '../kernel/index.js'
import { type Interception, ServerError } from '../wire/index.js'
import { Activation, type ActivationDeps } from './activation.js'

export interface ContextActivationsDeps extends ActivationDeps {
  readonly node: string
  readonly interception: Interception
  readonly log: Logger
  /** Called when an activation has started or failed. */
  readonly changed: () => void
}

/** How often a plugin that cannot run is tried again, for example to pick up a secret that has been installed since. */
const RETRY_MS = 5000

/** Runs the active plugins of one context on this node, and keeps the context's interceptors in step with them. */
export class ContextActivations {
  plugins: ContextPlugins = NO_PLUGINS
  /** In the order of `plugins.records`. */
  current: readonly Activation[] = []
  /** Whether this node has a role in the context. Other nodes run none of its plugins, and serve none of its data. */
  #isMember = false
  readonly #timers = new Map<Activation, Timer>()

  constructor(
    readonly name: string,
    readonly contextId: number,
    private readonly deps: ContextActivationsDeps
  ) {}

  get isStarting(): boolean {
    return this.current.some(({ isRunning, failure }) => !isRunning && failure === undefined)
  }

  /** Adopts `plugins` unless newer ones are known. From this call on, no message passes the interceptors of an earlier revision. */
  update(plugins: ContextPlugins, isMember: boolean): void {
    const isNewer = plugins.revision > this.plugins.revision
    if (!isNewer && isMember === this.#isMember) return
    if (isNewer) this.plugins = plugins
    this.#isMember = isMember
    const before = this.current
    const active = this.plugins.records.filter(({ isActive }) => isActive && isMember)
    this.current = active.map(
      record => before.find(one => isSameRecord(one.record, record)) ?? this.#start(record)
    )
    for (const activation of before) if (!this.current.includes(activation)) this.#retire(activation)
    this.#publish()
  }

  close(): void {
    for (const [activation, timer] of this.#timers) {
      timer.cancel()
      activation.close()
    }
    for (const activation of this.current) activation.close()
    this.#timers.clear()
    this.current = []
  }

  /** Starts an activation. If it is a retry, it takes the place of `failed` only once it has settled, so that no call waits for it. */
  #start(record: PluginRecord, failed?: Activation): Activation {
    const activation = new Activation(record, this.name, this.deps)
    void activation.start().then(() => {
      this.current = this.current.map(one => (one === failed ? activation : one))
      activation.onFailure = () => this.#settled(activation, undefined)
      this.#settled(activation, failed)
    })
    return activation
  }

  /** Handles an activation that has started or failed. */
  #settled(activation: Activation, before: Activation | undefined): void {
    if (!this.current.includes(activation)) {
      activation.close()
      return
    }
    this.#log(activation, before)
    if (!activation.isRunning)
      this.#schedule(activation, RETRY_MS, () => this.#start(activation.record, activation))
    this.#publish()
    this.deps.changed()
  }

  /** Calls that are in one of the activation's hooks get until their deadline. */
  #retire(activation: Activation): void {
    activation.setLeading(false)
    this.#schedule(activation, this.deps.timeoutMs, () => activation.close())
    const { name: plugin } = activation.record
    if (!this.current.some(({ record }) => record.name === plugin))
      this.deps.log.info({ context: this.name, plugin }, 'plugin is no longer active')
  }

  #schedule(activation: Activation, delayMs: number, task: () => void): void {
    this.#timers.get(activation)?.cancel()
    const timer = this.deps.clock.after(delayMs, () => {
      this.#timers.delete(activation)
      task()
    })
    this.#timers.set(activation, timer)
  }

  #publish(): void {
    const { name, deps } = this
    const key = interceptorKey(this.plugins)
    const required = this.current.filter(({ record }) => record.intercepts)
    const failed = required.find(({ failure }) => failure !== undefined)
    const refuse = (reason: string) =>
      deps.interception.refuse(
        name,
        () =>
          new ServerError(
            'AXONIQ-1400',
            `Node ${deps.node} does not serve context ${name}, because ${reason}`
          )
      )
    if (key !== '' && !this.#isMember) refuse('it is not a member')
    else if (failed !== undefined)
      refuse(`it cannot run the plugin ${failed.record.name}. "myelin plugins" shows why`)
    else if (required.some(({ isRunning }) => !isRunning)) deps.interception.hold(name)
    else
      deps.interception.open(
        name,
        key,
        required.map(({ interceptor }) => interceptor!)
      )
  }

  #log({ record, failure: reason }: Activation, before: Activation | undefined): void {
    const { log } = this.deps
    const fields = { context: this.name, plugin: record.name }
    if (reason === undefined) log.info(fields, 'plugin is active')
    else if (reason !== before?.failure)
      log.warn({ ...fields, reason }, 'plugin cannot run on this node; retrying')
  }
}

function isSameRecord(one: PluginRecord, other: PluginRecord): boolean {
  return JSON.stringify(one) === JSON.stringify(other)
}
