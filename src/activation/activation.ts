import satisfies from 'semver/functions/satisfies.js'
import type { PluginRecord } from '../eventstore/index.js'
import {
  type Clock,
  type ContextPlugin,
  Logger,
  reasonOf,
  type ServiceInstance,
  sleep,
  TIMED_OUT,
  withoutMessage,
  withTimeout
} from '../kernel/index.js'
import { isHandlerBug, retryLogger } from '../local-client/index.js'
import { checkHooks, type Hooks, type NamedHooks, ServerError } from '../wire/index.js'
import { perContextOf, redactError, resolveConfiguration, type SecretReader } from './configuration.js'
import { ContextConfig, ContextInfo } from './per-context.js'

export interface ActivationDeps {
  readonly plugins: readonly ContextPlugin[]
  readonly readSecret: SecretReader
  /** Returns the services of an activation that need the rest of the server. */
  readonly servicesFor: (plugin: ContextPlugin, activation: ActivationScope) => readonly ServiceInstance[]
  /** The deadline for starting. */
  readonly timeoutMs: number
  readonly clock: Clock
}

export interface ActivationScope {
  readonly context: string
  /** Aborted when the activation's services are no longer used. */
  readonly signal: AbortSignal
  /** Takes an error after which the activation's client retries, or the bug of a handler. */
  readonly onError: (error: unknown) => void
  /** Returns the message of an error without the activation's secrets. */
  readonly describeError: (error: unknown) => string
}

const BACKOFF_MS_MIN = 250
const BACKOFF_MS_MAX = 30_000
/** A run of `lead` that lasts this long counts as healthy. It is longer than a typical request timeout of what the plugin calls. */
const HEALTHY_AFTER_MS = 15_000
/** How long the errors that a plugin's client retries may go on before they count as a failure. This outlasts an election. */
const RETRYING_MS_MAX = 30_000
/** A client that keeps failing reports an error at least this often. */
const RETRY_GAP_MS_MAX = 10_000

/** One plugin with one configuration, running in one context on this node. A change creates a new activation. */
export class Activation {
  /** Undefined until the plugin has started, and for a plugin without hooks. */
  interceptor: NamedHooks | undefined
  /** Why the plugin cannot run on this node. */
  failure: string | undefined
  isRunning = false
  /** See `PerContext.leadsWhileDisarmed`. False until the plugin has started. */
  leadsWhileDisarmed = false
  /** What the plugin has passed to `ContextInfo.publish`. */
  note: string | undefined
  /** Why `lead` has failed, until it has been running for a while. It is a quote, and so is `retryFailure`. */
  leadFailure: string | undefined
  /** Called if the plugin reports a failure after it has started. */
  onFailure: (() => void) | undefined
  readonly #closed = new AbortController()
  /** The content of each secret that it has read, by name. */
  readonly #secrets = new Map<string, string>()
  #lead: ((signal: AbortSignal) => Promise<unknown>) | undefined
  #leading: AbortController | undefined
  #log: Logger | undefined
  /** The latest series of errors that the client has retried, in monotonic time. */
  #retries: { readonly reason: string; readonly firstMs: number; readonly lastMs: number } | undefined

  constructor(
    readonly record: PluginRecord,
    private readonly context: string,
    private readonly deps: ActivationDeps
  ) {}

  /** Why a stream or handler of the plugin's client keeps failing. The client retries those by itself, so `lead` does not fail. */
  get retryFailure(): string | undefined {
    const retries = this.#ongoingRetries()
    return retries && retries.lastMs - retries.firstMs >= RETRYING_MS_MAX ? retries.reason : undefined
  }

  /** Starts the plugin, and sets either `isRunning` or `failure`. Never rejects. */
  async start(): Promise<void> {
    try {
      const started = await withTimeout(this.deps, () => this.#start())
      if (started === TIMED_OUT)
        throw new Error(`it did not start within ${this.deps.timeoutMs} ms (myelin.interceptor.timeout)`)
      this.interceptor = started
      this.isRunning = this.failure === undefined
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Starts or stops the plugin's work on the leader. Idempotent. */
  setLeading(isLeading: boolean): void {
    if (!isLeading) {
      this.#leading?.abort()
      this.#leading = undefined
      this.leadFailure = undefined
    } else if (this.isRunning && this.#lead !== undefined && this.#leading === undefined) {
      this.#leading = new AbortController()
      void this.#keepLeading(this.#lead, this.#leading.signal)
    }
  }

  /** Returns the `secret:NAME` of each secret whose file has been changed or removed since the plugin started. */
  async changedSecrets(): Promise<string[]> {
    const changed: string[] = []
    for (const [name, content] of this.#secrets)
      if ((await this.deps.readSecret(name).catch(() => undefined)) !== content)
        changed.push(`secret:${name}`)
    return changed
  }

  close(): void {
    this.setLeading(false)
    this.#closed.abort()
  }

  async #start(): Promise<NamedHooks | undefined> {
    const { record, context, deps } = this
    const { signal } = this.#closed
    const plugin = findPlugin(deps.plugins, record)
    const perContext = perContextOf(plugin)
    if ((perContext.intercept !== undefined) !== record.intercepts)
      throw new Error(
        `version ${plugin.manifest.version} ${record.intercepts ? 'has no' : 'has'} interceptors, unlike the version that was activated. Activate it again`
      )
    const config = await resolveConfiguration(plugin, record, deps.readSecret, this.#secrets)
    await perContext.preflight?.(config)
    this.#log = plugin.log.child({ context })
    const logRetry = retryLogger(this.#log, deps.clock, this.#redact)
    const publish = (note: string) => {
      this.note = note
    }
    const injected = plugin.inject([
      { token: ContextConfig, instance: config },
      {
        token: ContextInfo,
        instance: { name: context, versionRange: record.version, fail: this.#fail, publish }
      },
      { token: Logger, instance: this.#log },
      ...deps.servicesFor(plugin, {
        context,
        signal,
        onError: error => {
          logRetry(error)
          if (isHandlerBug(error)) return
          const lastMs = deps.clock.monotonicMs()
          const { firstMs = lastMs } = this.#ongoingRetries() ?? {}
          this.#retries = { reason: reasonOf(this.#redact(error)), firstMs, lastMs }
        },
        describeError: error => reasonOf(this.#redact(error))
      })
    ]) as never
    this.leadsWhileDisarmed = perContext.leadsWhileDisarmed === true
    if (perContext.lead !== undefined) this.#lead = async leading => perContext.lead!(injected, leading)
    if (perContext.intercept === undefined) return undefined
    const hooks: Hooks = await perContext.intercept(injected, signal)
    checkHooks(record.name, hooks)
    return { name: record.name, hooks, redact: this.#redact }
  }

  async #keepLeading(lead: (signal: AbortSignal) => Promise<unknown>, signal: AbortSignal): Promise<void> {
    const { clock } = this.deps
    let backoffMs = BACKOFF_MS_MIN
    const recover = () => {
      if (!signal.aborted) this.leadFailure = undefined
      backoffMs = BACKOFF_MS_MIN
    }
    while (!signal.aborted) {
      const healthy = clock.after(HEALTHY_AFTER_MS, recover)
      try {
        await lead(signal)
        return recover()
      } catch (failure) {
        if (signal.aborted) return
        const error = this.#redact(failure)
        if (reasonOf(error) !== this.leadFailure)
          this.#log?.error({ error: withoutMessage(error) }, "plugin's work on the leader failed; retrying")
        this.leadFailure = reasonOf(error)
      } finally {
        healthy.cancel()
      }
      await sleep(clock, backoffMs, signal).catch(() => {})
      backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)
    }
  }

  #ongoingRetries() {
    const retries = this.#retries
    return retries && this.deps.clock.monotonicMs() - retries.lastMs <= RETRY_GAP_MS_MAX ? retries : undefined
  }

  readonly #fail = (error: unknown): void => {
    if (this.#closed.signal.aborted && this.isRunning) return
    const { isRunning } = this
    this.isRunning = false
    this.failure ??= reasonOf(this.#redact(error))
    this.close()
    if (isRunning) this.onFailure?.()
  }

  readonly #redact = (error: unknown): unknown => redactError(error, [...this.#secrets.values()])
}

/** Returns the loaded plugin that can run a record. Throws AXONIQ-2700 if there is none. */
export function findPlugin(
  plugins: readonly ContextPlugin[],
  { name, version }: Pick<PluginRecord, 'name' | 'version'>
): ContextPlugin {
  const plugin = plugins.find(({ manifest }) => manifest.name === name)
  if (plugin === undefined)
    throw new ServerError('AXONIQ-2700', 'it is not in myelin.plugins, or cannot be activated per context')
  if (!matchesVersion(plugin.manifest.version, version))
    throw new ServerError('AXONIQ-2700', `version ${plugin.manifest.version} is loaded instead of ${version}`)
  return plugin
}

/** A plugin's version need not be semver, in which case only the same text matches. */
export function matchesVersion(version: string, range: string): boolean {
  return version === range || satisfies(version, range, { includePrerelease: true })
}
