import { Admission, AdmissionControl, readAdmissionOptions } from './admission/admission.js'
import { Scheduler, SchedulerToken, systemScheduler } from './async/scheduler.js'
import { Clock, systemClock } from './clock.js'
import type { Configuration } from './config/configuration.js'
import { declaredSettings } from './config/declared-settings.js'
import { ConfigurationReport } from './config/effective.js'
import { type ProcessEnvironment, readFinalConfiguration, readInitialConfiguration } from './configure.js'
import { ContextPlugin, type ServiceInstance } from './context-plugin.js'
import { Container } from './di/container.js'
import type { Token } from './di/token.js'
import { createProcessFatal, Fatal } from './fatal.js'
import { HealthCheck } from './health.js'
import { KernelError } from './kernel-error.js'
import { KernelInfo, type KernelPhase } from './kernel-info.js'
import { BootTiming } from './lifecycle/boot-timing.js'
import { PluginRunner, type RegisteredPlugin } from './lifecycle/plugin-runner.js'
import { loadAddOnProperties } from './loader/add-ons.js'
import { type PluginSelection, selectPlugins } from './loader/select-plugins.js'
import { Logger } from './logger.js'
import { createLogger, LoggerControl, type LogStream } from './logging/index.js'
import { MetricsSource } from './measurements.js'
import type { Plugin } from './plugin.js'
import { PROTOCOL_VERSION, readProduct } from './product.js'
import { Settings } from './settings.js'

export interface KernelOptions extends ProcessEnvironment {
  /** The plugins to load, overriding `myelin.plugins`. */
  readonly plugins?: readonly (string | Plugin)[]
  /** Services that need no plugin, for programs that embed the kernel. */
  readonly services?: readonly ServiceInstance[]
  readonly clock?: Clock
  /** Replaces the default `Fatal`, which exits the process. */
  readonly fatal?: Fatal
  /** The destination of log lines. Defaults to standard output. */
  readonly output?: LogStream
  /** Cancels startup when aborted: plugins that have already started are stopped, and `start` rejects. */
  readonly cancel?: AbortSignal
}

const PLUGIN_LOGGER = 'io.axoniq.axonserver.plugin'

/** A server instance: its configuration, its logger, and the plugins that provide everything else. */
export class Kernel {
  readonly log: Logger
  readonly #container = new Container()
  /** Resolves shared services, for tests and for tools that embed the kernel. Plugins declare their dependencies instead. */
  readonly resolve = this.#container.resolve
  readonly #plugins: readonly RegisteredPlugin[]
  readonly #runner: PluginRunner
  #phase: KernelPhase = 'starting'
  #stopping: Promise<readonly KernelError[]> | undefined

  private constructor(
    private readonly options: KernelOptions,
    private readonly configuration: Configuration,
    private readonly selection: PluginSelection,
    private readonly timing: BootTiming,
    readonly logging: LoggerControl
  ) {
    this.log = logging.logger.child({ logger: PLUGIN_LOGGER })
    this.#bindKernelServices()
    this.#plugins = selection.plugins.map(plugin => this.#register(plugin))
    this.#runner = new PluginRunner({
      settings: this.settings,
      clock: this.resolve(Clock),
      timing,
      log: this.log
    })
  }

  /**
   * Reads the configuration, loads, validates and orders the plugins, and opens the log. Starts no plugin, so offline tools can resolve
   * services to work on the data of a stopped node.
   */
  static async prepare(options: KernelOptions): Promise<Kernel> {
    const timing = new BootTiming()
    const inputs = { ...options, declarations: await loadAddOnProperties() }
    const first = await timing.phase('configuration', () => readInitialConfiguration(inputs))
    const selection = await timing.phase('load', () =>
      selectPlugins(first.settings, {
        cwd: options.cwd,
        product: readProduct(),
        ...(options.plugins && { plugins: options.plugins }),
        externalServices: options.services?.map(({ token }) => token) ?? [],
        onLoaded: (plugin, elapsedMs) => timing.plugin('load', plugin, elapsedMs)
      })
    )
    const configuration = readFinalConfiguration(first, inputs, selection.declarations)
    const logging = createLogger(configuration.settings, options.output ?? process.stdout, options.cwd)
    return new Kernel(options, configuration, selection, timing, logging)
  }

  /** Prepares and starts a kernel. Rejects with a `KernelError` if startup fails. */
  static async start(options: KernelOptions): Promise<Kernel> {
    const kernel = await Kernel.prepare(options)
    await kernel.start()
    return kernel
  }

  get settings(): Settings {
    return this.configuration.settings
  }

  get info(): KernelInfo {
    return this.resolve(KernelInfo)
  }

  /** Starts the plugins. On failure, stops those that have already started and closes the log. */
  async start(): Promise<void> {
    this.#logConfiguration()
    this.#logPlugins()
    const cancel = this.options.cancel ?? new AbortController().signal
    const { plugins } = this.selection
    try {
      await this.timing.phase('start', () => this.#runner.start(this.#plugins, cancel))
      if (cancel.aborted)
        throw new KernelError('KERNEL_START_CANCELLED', { plugin: plugins.at(-1)?.name ?? 'none' })
    } catch (error) {
      if (cancel.aborted) this.log.info('startup cancelled')
      else this.#logFailure(error)
      await this.stop()
      throw error
    }
    this.#phase = 'ready'
    for (const line of this.explain()) this.log.debug(line)
  }

  /** Starts only the plugins that provide these services, for an offline tool. List what they depend on too, and call `stop` in any case. */
  startProviders(...tokens: Token<unknown>[]): Promise<void> {
    const providers = tokens.map(token => this.selection.providers.get(token))
    const plugins = this.#plugins.filter(({ plugin }) => providers.includes(plugin))
    return this.#runner.start(plugins, new AbortController().signal)
  }

  /** Stops the plugins in reverse order and closes the log. Continues if a plugin fails to stop, and resolves with the collected errors. */
  stop(): Promise<readonly KernelError[]> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  /** Returns the startup phases and their durations, as the lines of a tree. */
  explain(): string[] {
    return this.timing.tree(`${this.info.product} ${this.info.version}`)
  }

  async #stop(): Promise<readonly KernelError[]> {
    this.#phase = 'stopping'
    const failures: KernelError[] = []
    await this.#runner.stop(failure => {
      this.log.error({ error: failure }, 'failed to stop plugin')
      failures.push(failure)
    })
    await this.logging.close()
    return failures
  }

  /** Logs a startup failure. The message of a KernelError is self-explanatory, so its stack trace is logged only at DEBUG. */
  #logFailure(error: unknown): void {
    if (error instanceof KernelError) {
      this.log.error({ reason: error.message }, 'startup failed')
      this.log.debug({ error }, 'stack trace of the startup failure')
    } else this.log.error({ error }, 'startup failed')
  }

  #register(plugin: Plugin): RegisteredPlugin {
    const { name, version, perContext } = plugin
    const log = this.logging.logger.child({ logger: `${PLUGIN_LOGGER}.${name}` })
    const scope = this.#container.addPlugin(
      plugin,
      log,
      token => this.selection.providers.get(token) === plugin
    )
    if (perContext !== undefined)
      this.#container.addInstance(ContextPlugin, {
        manifest: { name, version, perContext },
        log,
        configure: values => declaredSettings(perContext.config ?? [], values, this.options.cwd),
        inject: services => scope.child(services)(perContext.inject ?? {})
      })
    return { plugin, resolve: scope.resolve }
  }

  #bindKernelServices(): void {
    const container = this.#container
    const { logger } = this.logging
    const { clock = systemClock, fatal = createProcessFatal(logger), services = [] } = this.options
    const log = logger.child({ logger: 'io.axoniq.axonserver.admission' })
    const admission = new AdmissionControl({ ...readAdmissionOptions(this.settings), clock, log })
    const scheduler = clock === systemClock ? systemScheduler : new Scheduler(clock)
    container.addInstance(Settings, this.settings)
    container.addInstance(ConfigurationReport, this.configuration)
    container.addInstance(Logger, logger)
    container.addInstance(LoggerControl, this.logging)
    container.addInstance(Clock, clock)
    container.addInstance(SchedulerToken, scheduler)
    container.addInstance(MetricsSource, scheduler)
    container.addInstance(Fatal, fatal)
    container.addInstance(KernelInfo, this.#describe())
    container.addInstance(Admission, admission)
    container.addInstance(MetricsSource, admission)
    container.addInstance(HealthCheck, admission)
    for (const { token, instance } of services) container.addInstance(token, instance)
  }

  #describe(): KernelInfo {
    const { name, version } = readProduct()
    const phase = () => this.#phase
    return {
      product: name,
      version,
      protocolVersion: PROTOCOL_VERSION,
      startedAtMs: Math.round(performance.timeOrigin),
      plugins: this.selection.infos,
      securityWarnings: this.configuration.securityWarnings,
      get phase() {
        return phase()
      }
    }
  }

  #logConfiguration(): void {
    const { warnings, notes, otherKeys, memory } = this.configuration
    const log = this.logging.logger.child({ logger: 'io.axoniq.axonserver.config' })
    for (const warning of [...warnings, ...this.selection.warnings]) log.warn(warning)
    for (const note of notes) log.info(note)
    if (memory !== undefined) log[memory.isTooSmall ? 'warn' : 'info'](memory.report)
    if (otherKeys.length > 0)
      log.debug({ keys: otherKeys }, 'ignoring configuration keys that belong to other programs')
  }

  #logPlugins(): void {
    const { replaced, infos } = this.selection
    for (const { name } of replaced)
      this.log.info({ plugin: name }, 'skipping plugin because another plugin replaces it')
    const builtIn = infos.filter(({ isDefault }) => isDefault)
    if (builtIn.length > 0)
      this.log.info({ plugins: builtIn.map(({ name }) => name).join(',') }, 'loaded built-in plugins')
    for (const { name, version, origin, isDefault } of infos)
      if (!isDefault) this.log.info({ plugin: name, version, origin }, 'loaded plugin')
  }
}
