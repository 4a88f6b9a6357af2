/** `myelin/testing`: a kernel for tests of plugins, fakes, and test suites for plugins that replace a service. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type GivenService, Kernel } from './kernel/kernel.js'
import { ManualClock } from './kernel/manual-clock.js'
import type { Plugin, Services } from './kernel/plugin.js'
import type { Settings } from './kernel/settings.js'
import type { Token } from './kernel/token.js'

export { silentLogger } from './kernel/logger.js'
export { ManualClock } from './kernel/manual-clock.js'
export { MemoryKeyValueStore } from './storage/memory-key-value-store.js'
export {
  type StoreUnderTest,
  type SuiteTest,
  testKeyValueStore
} from './storage/testing/key-value-store-suite.js'
export type { GivenService }

export interface TestKernelOptions {
  /** Plugin objects, or entries as in `myelin.plugins`. No other plugins are loaded. */
  readonly plugins: readonly (Plugin | string)[]
  readonly properties?: Readonly<Record<string, string | number | boolean>>
  /** Fakes for the services that the plugins require, made with `give`. */
  readonly services?: readonly GivenService[]
  /** Directory where relative paths start, also those of plugins. */
  readonly cwd?: string
}

export interface LogEntry {
  readonly level: string
  readonly logger: string
  readonly message: string
  readonly [field: string]: unknown
}

export function give<T>(token: Token<T>, instance: T): GivenService {
  return { token, instance }
}

/**
 * A server for one test, which reads no configuration files and no environment. Its clock, and with it every deadline, only moves
 * when the test advances it. `Fatal.end` throws instead of ending the process.
 */
export class TestKernel {
  readonly log: LogEntry[] = []
  readonly clock = new ManualClock()
  #kernel: Kernel | undefined

  private constructor(
    /** An empty directory; removed by `stop`. */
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

  get services(): Services {
    return this.#kernel!.services
  }

  /** Takes any name, because the plugins under test may declare their own. */
  get settings(): Settings<string> {
    return this.#kernel!.settings
  }

  /** Stops the plugins. Throws the first error of a plugin that failed to stop. */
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
      given: services,
      clock: this.clock,
      fatal: {
        end(reason, cause) {
          throw new Error(reason, { cause })
        }
      },
      output: { write: (line, done) => this.#collect(line, done) }
    })
  }

  #collect(line: string, done?: () => void): boolean {
    if (line !== '') this.log.push(JSON.parse(line) as LogEntry)
    done?.()
    return true
  }

  #removeDirectory(): Promise<void> {
    return rm(this.directory, { recursive: true, force: true, maxRetries: 3 })
  }
}
