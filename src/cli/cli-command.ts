import type { AdminClient } from './commands/admin/admin-client.js'
import type { OptionDefinition, ParsedArguments } from './options.js'

/** What a long-running command needs from the process. */
export interface Terminal {
  /** Writes to standard output. Unlike with a result that is a stream, the command continues if the reader has gone. */
  print(text: string): void
  /** Shows a line of progress on standard error, in place of the previous one. */
  showStatus(status: string): void
  /**
   * Returns a signal that the next SIGINT or SIGTERM aborts, instead of ending the process. A second one ends it. A command that goes on
   * after an interruption calls this again, and only the newest signal counts. Its `reason` is an `Interruption`.
   */
  interruption(): AbortSignal
}

/** The abort reason of `Terminal.interruption`. It lets a command tell SIGINT from SIGTERM. */
export class Interruption extends Error {
  override readonly name = 'AbortError'

  constructor(readonly signalName: NodeJS.Signals) {
    super(`Interrupted by ${signalName}`)
  }
}

/** What the user reads, and the name that the user then types. Undefined if the invocation destroys nothing. */
type Confirmation = { readonly name: string; readonly warning: string } | undefined

/** A `myelin` subcommand. A plugin adds one as the default export of a file listed under `myelin.commands` in `package.json`. */
export interface CliCommand {
  /** A one-line summary for the list of commands. */
  readonly summary: string
  /** Further details for the help text and the documentation. */
  readonly description?: string
  readonly options?: readonly OptionDefinition[]
  /** The positional arguments, such as `<name>` or `[files...]`. Their values are passed in `args.operands`. `choices` limits the first. */
  readonly operands?: {
    readonly usage: string
    readonly description: string
    readonly choices?: readonly string[]
  }
  /** Whether the command runs without a server. If so, it does not get `-S`, `-t` and the other connection options. */
  readonly isLocal?: boolean
  /** The exit code for any failure but a usage error. Defaults to the HTTP status, or 1 if there was no response. */
  readonly failureCode?: number
  /** Declares the command destructive, and gives it `--yes`. Without that or `--dry-run`, `run` is called only once the user confirms. */
  confirmation?(args: ParsedArguments, server: AdminClient): Confirmation | Promise<Confirmation>
  /**
   * Runs the command and resolves with its standard output. The result may be nothing, a string, a stream of chunks, or a string with an
   * exit code. `server` calls the server, `warn` writes a line to standard error, and `terminal` is for long-running work. Control
   * characters in all output are escaped. Only a chunk that is a `Buffer` reaches a file or a pipe unchanged.
   *
   * With `-o json`, a string that is not JSON is printed as `{ success, message }`. A stream must heed `server.isJson` itself.
   */
  run(
    args: ParsedArguments,
    server: AdminClient,
    warn: (text: string) => void,
    terminal: Terminal
  ): Promise<
    string | AsyncIterable<string | Buffer> | { readonly text: string; readonly exitCode: number } | undefined
  >
}

/** A command together with its name and its position in the help output. */
export interface NamedCommand extends Omit<CliCommand, 'confirmation'> {
  /** The name of the command. Two words define a subcommand, such as `backup create`. */
  readonly name: string
  /** Whether properties (`--name=value`) and other unknown arguments are passed through as operands. */
  readonly takesProperties?: boolean
  /** The heading under which the command is listed in the help. */
  readonly group: string
  /** A working example for the reference, without the leading `myelin`. Defaults to the name. */
  readonly example?: string
  /** Whether the command keeps the output and the exit codes of its namesake in `axonserver-cli`, and needs no `--yes` in a script. */
  readonly isAxonCompatible?: boolean
  /** As in `CliCommand`. With `after-preview`, a script still needs `--yes`, but `run` calls `confirmName` once it knows what is at stake. */
  confirmation?(
    args: ParsedArguments,
    server: AdminClient
  ): Confirmation | 'after-preview' | Promise<Confirmation | 'after-preview'>
}

/** A command of the core that calls a running server. `commands/admin/commands.ts` gives it its group. */
export type AdminCommand = Omit<NamedCommand, 'group'>
