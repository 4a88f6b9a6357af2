import type { Command } from 'commander'
import type { CommandFile } from '../kernel/index.js'
import type { NamedCommand } from './cli-command.js'

export interface StartRequest {
  /** The properties on the command line. */
  readonly argv: readonly string[]
  /** Print how long each part of the start took, and the stack if it fails. */
  readonly explain: boolean
}

export interface CheckResult {
  readonly text: string
  readonly exitCode: number
}

/** The functions that a verb may use. Only `main` uses the process itself. */
export interface Surroundings {
  readonly version: string
  print(text: string): void
  printPieces(pieces: AsyncIterable<string>): Promise<void>
  printError(text: string): void
  /** Runs the server until it is stopped, and gives the exit code. */
  startServer(request: StartRequest): Promise<number>
  /** Checks the configuration as a start would. `file` is read instead of the files in the usual places. */
  checkServer(argv: readonly string[], file: string | undefined): Promise<CheckResult>
  /** The verbs of built-in plugins. */
  readonly commands: readonly NamedCommand[]
  /** The verbs of the plugins in `myelin.plugins`. Reads the configuration. */
  findCommands(): Promise<readonly CommandFile[]>
}

/** Adds a verb to the command line. Its action calls `finish` with the exit code. */
export type Verb = (program: Command, surroundings: Surroundings, finish: (exitCode: number) => void) => void

/** Wrong use of the command line. */
export const USAGE_EXIT_CODE = 2
