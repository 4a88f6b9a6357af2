import { TIMED_OUT, withTimeout } from '../async/timeout.js'
import type { Clock } from '../clock.js'
import type { Resolver } from '../di/container.js'
import { KernelError, pluginError } from '../kernel-error.js'
import type { Logger } from '../logger.js'
import type { Plugin } from '../plugin.js'
import type { Settings } from '../settings.js'
import type { BootTiming } from './boot-timing.js'

/** Generous, because a start that is merely slow would fail again at every restart. A warning names the plugin much earlier. */
const START_DEADLINE_MS = 10 * 60_000
const SLOW_START_WARNING_MS = 30_000
const STOP_DEADLINE_MS = 10_000

export interface PluginRunnerOptions {
  readonly settings: Settings
  readonly clock: Clock
  readonly timing: BootTiming
  readonly log: Logger
}

/** A plugin whose bindings are in the container. */
export interface RegisteredPlugin {
  readonly plugin: Plugin
  readonly resolve: Resolver
}

type Injected = Parameters<NonNullable<Plugin['start']>>[0]

interface StartedPlugin {
  readonly plugin: Plugin
  readonly injected: Injected
  /** The value that the plugin's `start` returned. */
  readonly state: unknown
}

/** Starts plugins in order and stops them in reverse order, with a timeout for each call. */
export class PluginRunner {
  readonly #started: StartedPlugin[] = []

  constructor(private readonly options: PluginRunnerOptions) {}

  /** Starts the plugins. Rejects on the first failure or when `cancel` is aborted. The caller must call `stop` even after a rejection. */
  async start(plugins: readonly RegisteredPlugin[], cancel: AbortSignal): Promise<void> {
    for (const { plugin } of plugins) this.#preflight(plugin)
    for (const { plugin, resolve } of plugins) {
      if (cancel.aborted) throw new KernelError('KERNEL_START_CANCELLED', { plugin: plugin.name })
      const startMs = performance.now()
      const injected = resolve(plugin.inject ?? {})
      this.#started.push({ plugin, injected, state: await this.#start(plugin, injected, cancel) })
      this.options.timing.plugin('start', plugin.name, performance.now() - startMs)
    }
  }

  /** Stops every started plugin, even if some of them fail. Each failure is passed to `onFailure`. */
  async stop(onFailure: (failure: KernelError) => void): Promise<void> {
    for (const started of this.#started.splice(0).reverse()) {
      const failure = await this.#stop(started)
      if (failure !== undefined) onFailure(failure)
    }
  }

  #preflight(plugin: Plugin): void {
    try {
      plugin.preflight?.(this.options.settings)
    } catch (error) {
      throw pluginError('KERNEL_START_FAILED', plugin.name, error)
    }
  }

  async #start(plugin: Plugin, injected: Injected, cancel: AbortSignal): Promise<unknown> {
    const { name, startDeadlineMs: deadlineMs = START_DEADLINE_MS } = plugin
    const step = new AbortController()
    const { clock, log } = this.options
    const startMs = clock.monotonicMs()
    const warnings = clock.every(SLOW_START_WARNING_MS, () =>
      log.warn(
        { plugin: name, elapsedMs: Math.round(clock.monotonicMs() - startMs) },
        'still waiting for a plugin to start'
      )
    )
    const limits = {
      clock,
      timeoutMs: deadlineMs,
      cancel: { signal: cancel, graceMs: STOP_DEADLINE_MS }
    }
    const abort = () => step.abort(cancel.reason)
    cancel.addEventListener('abort', abort, { once: true })
    try {
      const result = await withTimeout(limits, () => plugin.start?.(injected, step.signal))
      if (result !== TIMED_OUT) return result
      const timeout = new KernelError('KERNEL_START_TIMEOUT', { plugin: name, seconds: seconds(deadlineMs) })
      step.abort(timeout)
      throw timeout
    } catch (error) {
      if (cancel.aborted) throw new KernelError('KERNEL_START_CANCELLED', { plugin: name }, { cause: error })
      // This includes the failure of a lazy dependency, which already names the plugin at fault.
      if (error instanceof KernelError) throw error
      throw pluginError('KERNEL_START_FAILED', name, error)
    } finally {
      warnings.cancel()
      cancel.removeEventListener('abort', abort)
    }
  }

  async #stop({ plugin, injected, state }: StartedPlugin): Promise<KernelError | undefined> {
    const { name, stopDeadlineMs: deadlineMs = STOP_DEADLINE_MS } = plugin
    const step = new AbortController()
    const limits = { clock: this.options.clock, timeoutMs: deadlineMs }
    try {
      const result = await withTimeout(limits, () => plugin.stop?.(injected, state, step.signal))
      if (result !== TIMED_OUT) return undefined
      const timeout = new KernelError('KERNEL_STOP_TIMEOUT', { plugin: name, seconds: seconds(deadlineMs) })
      step.abort(timeout)
      return timeout
    } catch (error) {
      return pluginError('KERNEL_STOP_FAILED', name, error)
    }
  }
}

function seconds(ms: number): string {
  return String(ms / 1000)
}
