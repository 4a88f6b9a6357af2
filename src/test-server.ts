import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { type CliEnvironment, runCommandLine } from './cli/index.js'
import type { Schema } from './client/index.js'
import { EventStoreToken, ScheduleClock } from './eventstore/index.js'
import { Kernel } from './kernel/kernel.js'
import { findPluginCommands } from './kernel/loader/plugin-commands.js'
import { readPluginList } from './kernel/loader/plugin-list.js'
import type { Plugin } from './kernel/plugin.js'
import { type Client, Clients, type PluginClientOptions } from './local-client/clients.js'
import { createTestClock, type TestClock } from './test-clock.js'
import { ROLES } from './wire/access/role.js'
import { GrpcEndpoint } from './wire/grpc/service-api.js'
import { HttpEndpoint } from './wire/http/http-routes.js'

export interface LogEntry {
  readonly level: string
  readonly logger: string
  readonly message: string
  readonly [field: string]: unknown
}

export interface TestServerOptions {
  /** Plugins to add to the default ones: plugin objects, or entries in the format of `myelin.plugins`. */
  readonly plugins?: readonly (Plugin | string)[]
  /** Makes `default` a DCB context, as tags, conditions and `decide` require. */
  readonly dcb?: boolean
  /** Server properties, which override those that `startServer` sets. */
  readonly properties?: Readonly<Record<string, string | number | boolean>>
  /** The content of each secret that a plugin's configuration may refer to as `secret:NAME`. */
  readonly secrets?: Readonly<Record<string, string>>
}

/** A single node that runs in the test's own process. */
export interface TestServer<S extends Schema = Schema> {
  /** The gRPC port as `host:port`, for `connect` and for any other client. */
  readonly address: string
  /** The HTTP port as a URL, without a trailing slash. */
  readonly url: string
  /** The node's working directory. */
  readonly directory: string
  /** Everything that the node has logged. */
  readonly log: readonly LogEntry[]
  readonly clock: TestClock
  /** A client of the context `default` that may do everything. Its caller is `plugin/test`. */
  readonly client: Client<S>
  /** Returns another client, for example one with fewer roles. Its roles are enforced even without access control. */
  open<Other extends Schema = S>(options?: Partial<PluginClientOptions>): Client<Other>
  /** Configures and activates a plugin, and resolves once it is in force. */
  activate(plugin: string, config?: Readonly<Record<string, ConfigValue>>, context?: string): Promise<void>
  /** Runs a `myelin` command against this node, and resolves with its output. Rejects if the command fails. */
  run(...args: readonly string[]): Promise<string>
  /** Closes the clients, stops the node and removes its directory. Rejects if a plugin fails to stop. */
  stop(): Promise<void>
}

type ConfigValue = string | number | boolean | readonly string[]

const LOOPBACK = '127.0.0.1'
const PROPERTIES = {
  'spring.config.location': 'optional:none/',
  'logging.format': 'json',
  'axoniq.axonserver.name': 'test',
  'axoniq.axonserver.hostname': 'localhost',
  'axoniq.axonserver.port': 0,
  'axoniq.axonserver.internal-port': 0,
  'server.port': 0,
  'myelin.bind-address': LOOPBACK,
  // A client that the test has not closed should not delay its end.
  'myelin.grpc.drain-timeout': '100ms'
}

/**
 * Starts a real node with a temporary directory and free ports. It reads no configuration files or environment variables. Relative paths
 * and package names of plugins are resolved from the current directory.
 */
export async function startServer<S extends Schema = Schema>(
  options: TestServerOptions = {}
): Promise<TestServer<S>> {
  const directory = await mkdtemp(join(tmpdir(), 'myelin-test-'))
  const removeDirectory = () => rm(directory, { recursive: true, force: true, maxRetries: 3 })
  const log: LogEntry[] = []
  const inputs = inputsOf(options, directory)
  let kernel: Kernel
  const clock = createTestClock(() => kernel.resolve(EventStoreToken))
  try {
    await mkdir(join(directory, 'secrets'))
    for (const [name, content] of Object.entries(options.secrets ?? {}))
      await writeFile(join(directory, 'secrets', name), content)
    kernel = await Kernel.start({
      ...inputs,
      services: [{ token: ScheduleClock, instance: clock }],
      output: collectLog(log)
    })
  } catch (error) {
    await removeDirectory()
    throw error
  }
  const url = `http://${LOOPBACK}:${kernel.resolve(HttpEndpoint).port}`
  const token = await readFile(join(directory, 'security/.token'), 'utf8').then(
    text => text.trim(),
    () => undefined
  )
  const stopping = new AbortController()
  const open = <Other extends Schema = S>(given?: Partial<PluginClientOptions>) =>
    kernel.resolve(Clients).open<Other>({
      name: 'test',
      context: 'default',
      roles: ROLES,
      signal: stopping.signal,
      causation: true,
      tracing: true,
      ...given
    })
  const connection = ['-S', url, ...(token === undefined ? [] : ['-t', token])]
  const run = (...args: readonly string[]) => runCommand(args, connection, kernel, inputs)
  return {
    address: `${LOOPBACK}:${kernel.resolve(GrpcEndpoint).port}`,
    url,
    directory,
    log,
    clock,
    client: open(),
    open,
    run,
    async activate(plugin, config = {}, context = 'default') {
      const properties = Object.entries(config).map(([name, value]) => `${name}=${value}`)
      if (properties.length > 0)
        await run('configure-plugin', '-p', plugin, '-c', context, '-prop', ...properties)
      await run('activate-plugin', '-p', plugin, '-c', context)
    },
    async stop() {
      stopping.abort()
      // The node's timers do not keep the process alive, and one of them may be all that ends the wait for a handler.
      const keepAlive = setInterval(() => {}, 1000)
      const [failure] = await kernel.stop().finally(() => clearInterval(keepAlive))
      await removeDirectory()
      if (failure !== undefined) throw failure
    }
  }
}

/** Returns a log stream that parses its lines into `log`. */
export function collectLog(log: LogEntry[]) {
  return {
    write(line: string, done?: () => void): boolean {
      if (line !== '') log.push(JSON.parse(line) as LogEntry)
      done?.()
      return true
    }
  }
}

function inputsOf({ plugins = [], dcb = false, properties }: TestServerOptions, cwd: string) {
  const listed = plugins
    .filter(plugin => typeof plugin === 'string')
    .map(entry =>
      entry.replace(
        /^([+-]?)(.*)/s,
        (_, sign, name) => (sign || '+') + (name.startsWith('.') ? resolve(name) : name)
      )
    )
  const all = {
    ...PROPERTIES,
    [`axoniq.axonserver.standalone${dcb ? '-dcb' : ''}`]: true,
    'myelin.plugin-path': withAncestors(process.cwd()).join(','),
    ...(listed.length > 0 && { 'myelin.plugins': listed.join(',') }),
    ...properties
  }
  const list = all['myelin.plugins']
  return {
    argv: Object.entries(all).map(([name, value]) => `--${name}=${value}`),
    env: {},
    cwd,
    plugins: [
      ...readPluginList(list === undefined ? [] : String(list).split(',')).entries,
      ...plugins.filter(plugin => typeof plugin !== 'string')
    ]
  }
}

function withAncestors(directory: string): string[] {
  return dirname(directory) === directory ? [directory] : [directory, ...withAncestors(dirname(directory))]
}

async function runCommand(
  args: readonly string[],
  connection: readonly string[],
  kernel: Kernel,
  inputs: ReturnType<typeof inputsOf>
): Promise<string> {
  let [output, errors] = ['', '']
  const unsupported = () => Promise.reject(new Error('Only commands that call a running server can run here'))
  const environment: CliEnvironment = {
    version: kernel.info.version,
    print: text => {
      output += text
    },
    async printChunks(chunks) {
      for await (const chunk of chunks) output += chunk
    },
    printError: text => {
      errors += text
    },
    startServer: unsupported,
    runDemo: unsupported,
    checkServer: unsupported,
    commands: [],
    showStatus: () => {},
    interruption: () => new AbortController().signal,
    findCommands: async () => findPluginCommands(inputs)
  }
  const exitCode = await runCommandLine([...args, ...connection], environment)
  if (exitCode === 0) return output
  throw Object.assign(new Error(`myelin ${args[0]} failed: ${(errors || output).trim()}`), { exitCode })
}
