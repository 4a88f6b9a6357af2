import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { killOnExit } from './process-guard.js'
import { shippedServer } from './shipped-server.js'

export interface ServerProcessOptions {
  /** The working directory, by default a new temporary one. `remove` deletes it. */
  readonly directory?: string
  /** Passed as `--name=value` arguments, in addition to free ports. */
  readonly properties?: Readonly<Record<string, string>>
  /** Other arguments for `myelin start`. */
  readonly options?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** A command that wraps the server, for example strace. */
  readonly prefix?: readonly string[]
  readonly standalone?: boolean
  /** Whether to start without arguments, so that only files and the environment configure the server. */
  readonly withoutArguments?: boolean
  readonly startDeadlineMs?: number
  /** The package of the storage engine that the server must choose. Default: `MYELIN_TEST_ENGINE` for a new store, or else any. */
  readonly engine?: string
  /** The path of another checkout to run, which must already be bundled. */
  readonly checkout?: string
  /** The host at which this process reaches the server, by default `localhost`. */
  readonly host?: string
  /** A script and its arguments, to run instead of `myelin start`. Use it with `launch`. */
  readonly program?: readonly string[]
}

/** This process's environment without the test settings, which a server would report as unknown properties. */
export const inheritedEnvironment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^MYELIN_(TEST_|FUZZ_|REQUIRE_|RAFT_TESTDATA)/.test(name))
)

const running = new Set<ServerProcess>()
// A test that dies must not leave servers behind.
process.once('exit', () => {
  for (const server of running) server.killNow()
})

/** A real server process, started from the shipped executable in its own directory and on free ports. */
export class ServerProcess {
  output = ''
  grpcPort = 0
  httpPort = 0
  exitCode: number | null = null
  readonly exited: Promise<number | null>

  private constructor(
    readonly directory: string,
    readonly host: string,
    private readonly child: ChildProcess
  ) {
    this.exited = new Promise(resolve => child.once('exit', code => resolve(code)))
    running.add(this)
    void this.exited.then(code => {
      this.exitCode = code ?? -1
      running.delete(this)
    })
    const collect = (chunk: Buffer) => {
      this.output = (this.output + chunk.toString('utf8')).slice(-1_000_000)
    }
    child.stdout?.on('data', collect)
    child.stderr?.on('data', collect)
  }

  static async start(options: ServerProcessOptions = {}): Promise<ServerProcess> {
    // An existing store keeps the engine that wrote it.
    const hasStore =
      options.directory !== undefined && existsSync(join(options.directory, 'data/state/store.json'))
    const server = ServerProcess.launch(options)
    await server.waitFor(/Started AxonServer/, options.startDeadlineMs ?? 60_000)
    server.grpcPort = Number(/Gateway started on port: (\d+)/.exec(server.output)?.[1])
    server.httpPort = Number(/started on port\(s\): (\d+)/.exec(server.output)?.[1])
    const expected = options.engine ?? (hasStore ? undefined : process.env.MYELIN_TEST_ENGINE)
    // The line is missing if the test has configured the log.
    const engine = /state store opened engine="(\S+)/.exec(server.output)?.[1]
    if (expected !== undefined && engine !== undefined && engine !== expected) {
      await server.stop('SIGKILL')
      throw new Error(`the server uses ${engine}, but this run is meant to test ${expected}`)
    }
    return server
  }

  /** Starts a server without waiting for it to be ready. Use it for starts that are expected to fail. */
  static launch(options: ServerProcessOptions = {}): ServerProcess {
    const directory = options.directory ?? mkdtempSync(join(tmpdir(), 'myelin-server-'))
    const properties: Record<string, string> = {
      'axoniq.axonserver.hostname': 'localhost',
      'axoniq.axonserver.port': '0',
      'axoniq.axonserver.internal-port': '0',
      'server.port': '0',
      ...(options.standalone === false ? {} : { 'axoniq.axonserver.standalone': 'true' }),
      ...options.properties
    }
    const program = options.program ?? [
      options.checkout === undefined ? shippedServer() : join(options.checkout, 'bin', 'myelin.cjs'),
      'start',
      ...(options.options ?? []),
      ...(options.withoutArguments
        ? []
        : Object.entries(properties).map(([name, value]) => `--${name}=${value}`))
    ]
    const [file, ...args] = [...(options.prefix ?? []), process.execPath, ...program]
    const child = spawn(file!, args, {
      cwd: directory,
      env: { ...inheritedEnvironment, ...options.env },
      stdio: ['ignore', 'pipe', 'pipe'],
      // Uses a separate process group, so that a wrapper such as strace is stopped together with the server.
      detached: true
    })
    killOnExit(child)
    return new ServerProcess(directory, options.host ?? 'localhost', child)
  }

  get pid(): number {
    return this.child.pid!
  }

  get address(): string {
    return `${this.host}:${this.grpcPort}`
  }

  get url(): string {
    return `http://${this.host}:${this.httpPort}`
  }

  async waitFor(pattern: RegExp, deadlineMs: number): Promise<void> {
    const endMs = Date.now() + deadlineMs
    while (!pattern.test(this.output)) {
      if (this.exitCode !== null) throw new Error(`the server exited with ${this.exitCode}:\n${this.output}`)
      if (Date.now() > endMs)
        throw new Error(`the server did not print ${pattern} within ${deadlineMs} ms:\n${this.output}`)
      await new Promise(resolve => setTimeout(resolve, 10))
    }
  }

  /** Signals the process and resolves with its exit code. Sends SIGKILL if it has not exited after `deadlineMs`. */
  async stop(signal: NodeJS.Signals = 'SIGTERM', deadlineMs = 15_000): Promise<number | null> {
    this.signal(signal)
    const timer = setTimeout(() => this.signal('SIGKILL'), deadlineMs)
    const code = await this.exited
    clearTimeout(timer)
    return code
  }

  killNow(): void {
    this.signal('SIGKILL')
  }

  /** Sends a signal to the process and its children, unless it has exited. */
  signal(signal: NodeJS.Signals): void {
    if (this.exitCode === null) process.kill(-this.pid, signal)
  }

  /** Kills the process if it is still running, and deletes its directory. */
  async remove(): Promise<void> {
    await this.stop('SIGKILL')
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 })
  }
}
