import { flushCompileCache } from 'node:module'
import { certsCommand } from '../plugins/tls/certs-command.js'
import {
  type CliEnvironment,
  type ConfigCheckResult,
  type DemoRequest,
  disablePretenuring,
  exitOnUnexpectedErrors,
  exitOnUnhandledSignals,
  limitBufferPool,
  limitOldGeneration,
  limitYoungGeneration,
  listenForInterruptions,
  listenForStop,
  optimizeEarly,
  PidFile,
  printChunks,
  releaseSparePages,
  restrictFilePermissions,
  runCommandLine,
  type StartRequest,
  StatusLine,
  type StopRequest,
  warnIfAdvertisedHostIsClosed,
  warnIfDataIsWorldReadable,
  warnIfUnauthenticated,
  writeBanner
} from './cli/index.js'
import { escapeControls } from './kernel/control-characters.js'
import { optional } from './kernel/di/dependency.js'
import type { PluginCommandEntry } from './kernel/index.js'
import type { Kernel } from './kernel/kernel.js'
import { DashboardAddress } from './kernel/kernel-info.js'
import { readProduct } from './kernel/product.js'
import { hasProxyVariable } from './wire/proxy/proxy-variables.js'

const statusLine = new StatusLine(text => write(process.stderr, text), process.stderr)
const print = printerOf(process.stdout)
const printError = printerOf(process.stderr)

/** The entry point of the executable. */
export async function main(argv: readonly string[]): Promise<void> {
  if (process.pid === 1) exitOnUnhandledSignals()
  // A server does this later, once it has loaded its code.
  if (argv[0] !== 'start') limitYoungGeneration()
  if (hasProxyVariable()) (await import('./wire/proxy/global-fetch.js')).proxyGlobalFetch()
  process.exitCode = await runCommandLine(argv, createEnvironment())
  statusLine.clear()
}

function createEnvironment(): CliEnvironment {
  return {
    version: readProduct().version,
    print,
    printChunks: chunks =>
      printChunks(chunks, process.stdout, () => process.stdout.isTTY && statusLine.clear()),
    printError,
    showStatus: status => statusLine.show(status),
    interruption: listenForInterruptions(),
    startServer: request => runServerProcess(stop => run(request, stop), request.explain),
    runDemo: request => runServerProcess(stop => runDemo(request, stop), false),
    checkServer,
    commands: [certsCommand],
    findCommands
  }
}

async function checkServer(argv: readonly string[], file: string | undefined): Promise<ConfigCheckResult> {
  const { checkServerConfiguration } = await import('./kernel/check-server.js')
  return checkServerConfiguration({ argv, ...processInputs(), ...(file !== undefined && { file }) })
}

async function findCommands(): Promise<readonly PluginCommandEntry[]> {
  const { findPluginCommands: findCommandFiles } = await import('./kernel/loader/plugin-commands.js')
  return findCommandFiles({ argv: [], ...processInputs() })
}

/** Runs the server until it receives a stop signal. Then exits explicitly, because a plugin may have leaked a socket or timer. */
async function runServerProcess(
  serve: (stop: StopRequest) => Promise<number>,
  explain: boolean
): Promise<never> {
  const stop = listenForStop()
  limitBufferPool()
  restrictFilePermissions()
  // Keep the process alive even if the plugins have no open handles and are only waiting on promises.
  setInterval(() => {}, 2 ** 30)
  try {
    process.exit(await serve(stop))
  } catch (error) {
    if (stop.signal.aborted) process.exit(0)
    printError(`${describe(error, explain)}\n`)
    process.exit(1)
  }
}

async function runDemo(request: DemoRequest, stop: StopRequest): Promise<number> {
  const { runDemo } = await import('./demo.js')
  limitOldGeneration()
  return runDemo(request, stop, createEnvironment())
}

async function run({ argv, explain, loopback }: StartRequest, stop: StopRequest): Promise<number> {
  const { Kernel } = await import('./kernel/kernel.js')
  const { publishEndpoint } = await import('./cli/endpoint/publish.js')
  const defaults = loopback ? [{ key: 'myelin.bind-address', value: '127.0.0.1', where: '--loopback' }] : []
  const kernel = await Kernel.prepare({ argv, defaults, ...processInputs(), cancel: stop.signal })
  limitYoungGeneration()
  limitOldGeneration()
  releaseSparePages()
  exitOnUnexpectedErrors(kernel)
  const log = kernel.logging.logger.child({ logger: 'io.axoniq.axonserver.AxonServer' })
  writeBanner(kernel.info, kernel.settings, log, print)
  const pidFile = PidFile.write(kernel.settings.string('axoniq.axonserver.pid-file-location')!, log)
  try {
    await kernel.start()
    optimizeEarly()
    disablePretenuring()
    if (kernel.settings.boolean('axoniq.axonserver.accesscontrol.enabled'))
      warnIfDataIsWorldReadable(kernel.settings.string('axoniq.axonserver.controldb-path')!, log)
    warnIfUnauthenticated(kernel.settings, log)
    void warnIfAdvertisedHostIsClosed(kernel.settings, log)
    publishEndpoint(kernel, process.cwd(), log)
    const printProse = kernel.settings.string('logging.format') === 'json' ? printError : print
    if (explain) printProse(`${kernel.explain().join('\n')}\n`)
    log.info(
      `Started AxonServer in ${seconds(performance.now() - startMs)} seconds (process running for ${seconds(process.uptime() * 1000)})`
    )
    const dashboardUrl = kernel.resolve(optional(DashboardAddress))?.url
    if (dashboardUrl !== undefined) log.info(`Dashboard: ${dashboardUrl}`)
    // Node.js would write the cache only on exit, which a killed process never reaches.
    flushCompileCache()
    return await runUntilStopped(kernel, stop)
  } finally {
    pidFile.remove()
  }
}

async function runUntilStopped(kernel: Kernel, stop: StopRequest): Promise<number> {
  const signal = await stop.requested
  kernel.log.info({ signal }, 'shutting down')
  const failures = await kernel.stop()
  return failures.length === 0 ? 0 : 1
}

const startMs = performance.now()

/** All that commands print passes through here or through `printChunks`, so none of them has to think of control characters. */
function printerOf(stream: NodeJS.WriteStream): (text: string) => void {
  return text => {
    statusLine.clear()
    write(stream, escapeControls(text))
  }
}

/** Writes to a standard stream and ignores EPIPE, which occurs if the reader exits early, as in `myelin contexts | head -1`. */
function write(stream: NodeJS.WriteStream, text: string): void {
  stream.write(text, (error?: NodeJS.ErrnoException | null) => {
    // The callback runs before the `error` event, which would crash the process without a listener.
    if (error?.code === 'EPIPE') stream.once('error', () => {})
  })
}

function processInputs() {
  return { env: process.env, cwd: process.cwd() }
}

function seconds(ms: number): string {
  return (ms / 1000).toFixed(3)
}

/** Formats an error for standard error. A KernelError is self-explanatory, so its cause's stack trace is shown only with `withStack`. */
function describe(error: unknown, withStack: boolean): string {
  if (!(error instanceof Error)) return String(error)
  const cause = error.cause instanceof Error ? `\n${error.cause.stack}` : ''
  if (error.name === 'KernelError') return withStack ? error.message + cause : error.message
  return error.stack ?? error.message
}
