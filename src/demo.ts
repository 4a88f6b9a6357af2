import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { describeEndpoint, publishEndpoint } from './cli/endpoint/publish.js'
import { portIfFree, replaceZeroPorts } from './cli/free-ports.js'
import {
  type CliEnvironment,
  type DemoRequest,
  exitOnUnexpectedErrors,
  runCommandLine,
  type StopRequest
} from './cli/index.js'
import {
  DashboardAddress,
  findUnauthenticatedPorts,
  formatAddress,
  readProduct,
  reasonOf
} from './kernel/index.js'
import { Kernel } from './kernel/kernel.js'

/** `examples/university`, which is bundled separately, because it imports `myelin/client` as any application does. */
interface Application {
  runUniversity(server: string, signal: AbortSignal, onReady: () => unknown): Promise<void>
}

const PROPERTIES = {
  'spring.config.location': 'optional:none/',
  'axoniq.axonserver.name': 'demo',
  'axoniq.axonserver.standalone': true,
  'axoniq.axonserver.controldb-backup-location': 'backups',
  'myelin.cluster.bind-address': '127.0.0.1',
  'myelin.plugins': '+encryption',
  // The temporary directory may be in memory, so keep the files small.
  'myelin.journal.segment-size': '4MB',
  'myelin.journal.reserve-size': '1MB',
  'logging.file.name': 'myelin.log',
  'logging.file.max-history': 1,
  // A client that somebody else has connected should not delay Ctrl-C.
  'myelin.grpc.drain-timeout': '500ms'
}

/** The commands that prepare the node for the application, and give the administration pages something to show. */
const SETUP = [
  'register-context -c courses --dcb',
  'configure-plugin -p encryption -c courses -prop key=secret:master fields=StudentEnrolled:$.student:$.email',
  'activate-plugin -p encryption -c courses',
  'register-application -a website -r USE_CONTEXT@courses,USE_CONTEXT@default',
  'register-user -u registrar -r ADMIN --no-password'
]

/**
 * Runs `myelin demo`: a node in a temporary directory, and the sample application, both in this process. The node reads no configuration
 * files or environment variables, so it cannot touch real data. The directory is removed when the process exits.
 */
export async function runDemo(
  request: DemoRequest,
  stop: StopRequest,
  environment: CliEnvironment
): Promise<number> {
  const directory = createDirectory()
  const kernel = await startNode(request, directory, stop.signal)
  try {
    const { http, grpc } = describeEndpoint(kernel)!
    const address = formatAddress(grpc!.host, grpc!.port)
    const run = (command: string) =>
      runCommand(command, `http://${formatAddress(http.host, http.port)}`, environment)
    for (const command of SETUP) await run(command)
    const bundle = join(readProduct().directory, 'dist/bundle/examples/university.js')
    const { runUniversity } = (await import(pathToFileURL(bundle).href)) as Application
    let isReady = false
    await runUniversity(address, stop.signal, async () => {
      await run('backup create first')
      isReady = true
      const summary = { dashboard: kernel.resolve(DashboardAddress).url, grpc: address, directory }
      environment.print(
        request.isJson ? `${JSON.stringify(summary)}\n` : describeDemo(kernel, address, directory)
      )
    }).catch(error => {
      if (!isReady) throw error
      // Somebody may have deleted its context or its stream in the dashboard, and wants to see what happens.
      environment.printError(
        `The sample application has stopped, but the node is still running: ${reasonOf(error)}\n`
      )
    })
    await stop.requested
    return 0
  } finally {
    await kernel.stop()
  }
}

function createDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-demo-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
  // Closing the terminal would otherwise end the process without an `exit` event.
  process.on('SIGHUP', () => process.exit(129))
  mkdirSync(join(directory, 'secrets'))
  writeFileSync(join(directory, 'secrets/master'), randomBytes(32).toString('base64'), { mode: 0o600 })
  return directory
}

async function startNode(request: DemoRequest, cwd: string, cancel: AbortSignal): Promise<Kernel> {
  const [httpPort, grpcPort, internalPort] = await replaceZeroPorts([
    request.httpPort ?? (await portIfFree(8024)),
    request.grpcPort ?? (await portIfFree(8124)),
    0
  ])
  const properties = {
    ...PROPERTIES,
    'myelin.bind-address': request.bindAddress,
    'server.port': httpPort!,
    'axoniq.axonserver.port': grpcPort!,
    'axoniq.axonserver.internal-port': internalPort!
  }
  const argv = Object.entries(properties).map(([name, value]) => `--${name}=${value}`)
  // The log goes only to its file.
  const output = new Writable({ write: (_chunk, _encoding, done) => done() })
  const kernel = await Kernel.start({ argv, env: {}, cwd, cancel, output })
  exitOnUnexpectedErrors(kernel)
  publishEndpoint(kernel, cwd, kernel.log)
  return kernel
}

/** Runs a `myelin` command without its output. `-S` is always given, because `MYELIN_SERVER` may name a real cluster. */
async function runCommand(command: string, url: string, environment: CliEnvironment): Promise<void> {
  let output = ''
  const print = (text: string) => {
    output += text
  }
  const exitCode = await runCommandLine([...command.split(' '), '-S', url], {
    ...environment,
    print,
    printError: print,
    showStatus: () => {},
    async printChunks(chunks) {
      for await (const chunk of chunks) print(String(chunk))
    }
  })
  if (exitCode !== 0) throw new Error(`The demo could not run "myelin ${command}": ${output.trim()}`)
}

function describeDemo(kernel: Kernel, address: string, directory: string): string {
  const warning =
    findUnauthenticatedPorts(kernel.settings).length === 0
      ? ''
      : 'Warning: the demo has no access control, so anyone on the network can administer it.\n'
  return `The Myelin demo is running: students are enrolling in courses.

  Dashboard       ${kernel.resolve(DashboardAddress).url}
  gRPC            ${address}
  Sample code     ${join(readProduct().directory, 'examples/university')}
  Node directory  ${directory}

${warning}To try commands such as "myelin status", change to the node directory in another terminal.
Press Ctrl-C to stop the demo and remove its data.
`
}
