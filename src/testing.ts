/** `myelin/testing`: a real server, a test kernel, fakes, and conformance suites for plugins that replace a service. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ServiceInstance } from './kernel/context-plugin.js'
import type { Resolver } from './kernel/di/container.js'
import type { Token } from './kernel/di/token.js'
import { Kernel } from './kernel/kernel.js'
import { ManualClock } from './kernel/manual-clock.js'
import type { Plugin } from './kernel/plugin.js'
import type { Settings } from './kernel/settings.js'
import { collectLog, type LogEntry } from './test-server.js'

export { silentLogger } from './kernel/logger.js'
export { ManualClock } from './kernel/manual-clock.js'
export { MemoryKeyValueStore } from './storage/memory-key-value-store.js'
export {
  type StoreUnderTest,
  type SuiteTest,
  testKeyValueStore
} from './storage/testing/key-value-store-suite.js'
export type { TestClock } from './test-clock.js'
export { startServer, type TestServer, type TestServerOptions } from './test-server.js'
export type { LogEntry, ServiceInstance }

export interface TestKernelOptions {
  /** The only plugins to load, as plugin objects or as entries in the format of `myelin.plugins`. */
  readonly plugins: readonly (Plugin | string)[]
  readonly properties?: Readonly<Record<string, string | number | boolean>>
  /** Fakes for the services that the plugins require, created with `fakeService`. */
  readonly services?: readonly ServiceInstance[]
  /** The base directory for relative paths, including plugin paths. Defaults to a temporary directory. */
  readonly cwd?: string
}

/** Pairs a token with a fake instance, for `TestKernelOptions.services`. */
export function fakeService<T>(token: Token<T>, instance: T): ServiceInstance {
  return { token, instance }
}

/**
 * An isolated kernel for one test. It reads no configuration files or environment variables. Its clock, and therefore every timeout, moves
 * only when the test advances it. `Fatal.end` throws instead of exiting the process.
 */
export class TestKernel {
  readonly log: LogEntry[] = []
  readonly clock = new ManualClock()
  #kernel: Kernel | undefined

  private constructor(
    /** A temporary directory that starts out empty and is removed by `stop`. */
    readonly directory: string
  ) {}

  static async start(options: TestKernelOptions): Promise<TestKernel> {
    const test = new TestKernel(await mkdtemp(join(tmpdir(), 'myelin-test-')))
    try {
      await test.#start(options)
      return test
    } catch (error) {
      await test.#removeDirectory()
      throw error
    }
  }

  /** Resolves a dependency, such as a token or `all(HttpRoutes)`. A plugin's private classes are not visible. */
  readonly resolve: Resolver = dependency => this.#kernel!.resolve(dependency)

  /** The settings. Any name is accepted, because the plugins under test may declare their own properties. */
  get settings(): Settings<string> {
    return this.#kernel!.settings
  }

  /** Stops the plugins and removes the temporary directory. If any plugin fails to stop, throws the first error. */
  async stop(): Promise<void> {
    const failures = await this.#kernel!.stop()
    await this.#removeDirectory()
    if (failures[0] !== undefined) throw failures[0]
  }

  async #start({ plugins, properties = {}, services = [], cwd }: TestKernelOptions): Promise<void> {
    const all = { 'spring.config.location': 'optional:none/', 'logging.format': 'json', ...properties }
    this.#kernel = await Kernel.start({
      argv: Object.entries(all).map(([name, value]) => `--${name}=${value}`),
      env: {},
      cwd: cwd ?? this.directory,
      plugins,
      services,
      clock: this.clock,
      fatal: {
        end(reason, cause) {
          throw new Error(reason, { cause })
        }
      },
      output: collectLog(this.log)
    })
  }

  #removeDirectory(): Promise<void> {
    return rm(this.directory, { recursive: true, force: true, maxRetries: 3 })
  }
}
