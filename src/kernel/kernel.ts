import { Admission, AdmissionControl, readAdmissionOptions } from './admission/admission.js'
import { Clock, systemClock } from './clock.js'
import type { Configuration } from './config/configuration.js'
import { ConfigurationReport } from './config/effective.js'
import { type ProcessEnvironment, readFinalConfiguration, readInitialConfiguration } from './configure.js'
import { Container } from './container.js'
import { createProcessFatal, Fatal } from './fatal.js'
import { HealthCheck } from './health.js'
import { KernelError } from './kernel-error.js'
import { KernelInfo, type KernelPhase } from './kernel-info.js'
import { BootTiming } from './lifecycle/boot-timing.js'
import { PluginRunner } from './lifecycle/plugin-runner.js'
import { registerPlugins } from './lifecycle/register-plugins.js'
import { type PluginSelection, selectPlugins } from './loader/select-plugins.js'
import { Logger } from './logger.js'
import { createLogger, LoggerControl, type LogStream } from './logging/index.js'
import { MetricsSource } from './observability.js'
import type { Plugin, Services } from './plugin.js'
import { PROTOCOL_VERSION, readProduct } from './product.js'
import { Settings } from './settings.js'
import type { Token } from './token.js'

export interface KernelOptions extends ProcessEnvironment {
  /** The plugins to load, overriding `myelin.plugins`. */
  readonly plugins?: readonly (string | Plugin)[]
  /** Services to bind before any plugin registers, for programs that embed the kernel. */
  readonly services?: readonly ServiceInstance[]
  readonly clock?: Clock
  /** Replaces the default `Fatal`, which exits the process. */
  readonly fatal?: Fatal
  /** The destination of log lines. Defaults to standard output. */
  readonly output?: LogStream
  /** Cancels startup when aborted: plugins that have already started are stopped, and `start` rejects. */
  readonly cancel?: AbortSignal
}

/** An existing instance to bind to a service token. */
export interface ServiceInstance {
  readonly token: Token<unknown>
  readonly instance: unknown
}

const PLUGIN_LOGGER = 'io.axoniq.axonserver.plugin'

/** A server instance: its configuration, its logger, and the plugins that provide everything else. */
export class Kernel {
  readonly log: Logger
  readonly #container = new Container()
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
    this.#runner = new PluginRunner({
      services: this.#container,
      settings: configuration.settings,
      clock: this.#container.get(Clock),
      timing,
      loggerFor: this.#loggerFor
    })
  }

  /** Reads the configuration, loads, validates and orders the plugins, and opens the log. Does not register or start any plugin. */
  static async prepare(options: KernelOptions): Promise<Kernel> {
    const timing = new BootTiming()
    const first = await timing.phase('configuration', () => readInitialConfiguration(options))
    const selection = await timing.phase('load', () =>
      selectPlugins(first.settings, {
        cwd: options.cwd,
        product: readProduct(),
        ...(options.plugins && { plugins: options.plugins }),
        externalServices: options.services?.map(({ token }) => token) ?? [],
        onLoaded: (plugin, elapsedMs) => timing.plugin('load', plugin, elapsedMs)
      })
    )
    const configuration = readFinalConfiguration(first, options, selection.declarations)
    const logging = createLogger(configuration.settings, options.output ?? process.stdout, options.cwd)
    return new Kernel(options, configuration, selection, timing, logging)
  }

  /** Prepares and starts a kernel. Rejects with a `KernelError` if startup fails. */
  static async start(options: KernelOptions): Promise<Kernel> {
    const kernel = await Kernel.prepare(options)
    await kernel.start()
    return kernel
  }

  get services(): Services {
    return this.#container
  }

  get settings(): Settings {
    return this.configuration.settings
  }

  get info(): KernelInfo {
    return this.#container.get(KernelInfo)
  }

  /** Registers and starts the plugins. On failure, stops those that have already started and closes the log. */
  async start(): Promise<void> {
    this.#logConfiguration()
    const cancel = this.options.cancel ?? new AbortController().signal
    const { plugins } = this.selection
    try {
      await this.timing.phase('register', () => this.register())
      await this.timing.phase('start', () => this.#runner.start(plugins, cancel))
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

  /** Binds the services of all plugins. Offline tools call this instead of `start` to work on the data of a stopped node. */
  register(): void {
    registerPlugins(this.selection.plugins, {
      container: this.#container,
      settings: this.settings,
      providers: this.selection.providers,
      loggerFor: this.#loggerFor
    })
  }

  readonly #loggerFor = ({ name }: Plugin): Logger =>
    this.logging.logger.child({ logger: `${PLUGIN_LOGGER}.${name}` })

  #bindKernelServices(): void {
    const clock = this.options.clock ?? systemClock
    const info = this.#describe()
    this.#container.bind(Settings, () => this.settings)
    this.#container.bind(ConfigurationReport, () => this.configuration)
    this.#container.bind(Logger, () => this.logging.logger)
    this.#container.bind(LoggerControl, () => this.logging)
    this.#container.bind(Clock, () => clock)
    this.#container.bind(Fatal, () => this.options.fatal ?? createProcessFatal(this.logging.logger))
    this.#container.bind(KernelInfo, () => info)
    const log = this.logging.logger.child({ logger: 'io.axoniq.axonserver.admission' })
    this.#container.bind(
      Admission,
      () => new AdmissionControl({ ...readAdmissionOptions(this.settings), clock, log })
    )
    this.#container.add(MetricsSource, services => services.get(Admission))
    this.#container.add(HealthCheck, services => services.get(Admission))
    for (const { token, instance } of this.options.services ?? []) this.#container.bind(token, () => instance)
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
      get phase() {
        return phase()
      }
    }
  }

  #logConfiguration(): void {
    const { warnings, notes, otherKeys } = this.configuration
    const log = this.logging.logger.child({ logger: 'io.axoniq.axonserver.config' })
    for (const warning of [...warnings, ...this.selection.warnings]) log.warn(warning)
    for (const note of notes) log.info(note)
    if (otherKeys.length > 0)
      log.debug({ keys: otherKeys }, 'ignoring configuration keys that belong to other programs')
    for (const { name } of this.selection.replaced)
      this.log.info({ plugin: name }, 'skipping plugin because another plugin replaces it')
  }
}
