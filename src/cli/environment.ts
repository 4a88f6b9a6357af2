import type { PluginCommandEntry } from '../kernel/index.js'
import type { NamedCommand, Terminal } from './cli-command.js'

export interface StartRequest {
  /** The properties from the command line. */
  readonly argv: readonly string[]
  /** Whether to print the duration of each startup step, and the stack trace on failure. */
  readonly explain: boolean
  /** Whether the ports bind to loopback by default. */
  readonly loopback: boolean
}

export interface DemoRequest {
  readonly httpPort: number | undefined
  readonly grpcPort: number | undefined
  readonly bindAddress: string
  readonly isJson: boolean
}

export interface ConfigCheckResult {
  readonly text: string
  /** What `-o json` prints. */
  readonly report: object
  readonly exitCode: number
}

/** Everything that commands need from the process. Only `main` accesses the process directly. */
export interface CliEnvironment extends Terminal {
  readonly version: string
  printChunks(chunks: AsyncIterable<string | Buffer>): Promise<void>
  printError(text: string): void
  /** Runs the server until it is stopped, and resolves with the exit code. */
  startServer(request: StartRequest): Promise<number>
  /** Runs the demo until it is stopped, and resolves with the exit code. */
  runDemo(request: DemoRequest): Promise<number>
  /** Validates the configuration as startup would. If given, `file` is read instead of the default locations. */
  checkServer(argv: readonly string[], file: string | undefined): Promise<ConfigCheckResult>
  /** The commands of the core plugins. */
  readonly commands: readonly NamedCommand[]
  /** Reads the configuration and lists the commands of the plugins in `myelin.plugins`. */
  findCommands(): Promise<readonly PluginCommandEntry[]>
}

/** The exit code for a wrong command line: `EX_USAGE` of sysexits.h. The low codes are results, such as those of `status`. */
export const USAGE_EXIT_CODE = 64
