import type { AdminCall } from './verbs/admin/admin-call.js'
import type { AdminOption, GivenOptions } from './verbs/admin/admin-command.js'

/** A verb of `myelin`. A plugin names a file with one as its default export in its `package.json`, under `myelin.commands`. */
export interface CliCommand {
  /** One line, for lists. */
  readonly summary: string
  /** Further sentences for help and documentation. */
  readonly description?: string
  readonly options?: readonly AdminOption[]
  /** What follows the verb without an option, such as `<name>` or `[files...]`. `given.operands` has the values. */
  readonly operands?: { readonly usage: string; readonly description: string }
  /** True: the command needs no server, so it does not get `-S`, `-t` and the other options for one. */
  readonly isLocal?: boolean
  /** Exit code of every failure. If absent, it is the HTTP status, or 1 without an answer. */
  readonly failureCode?: number
  /** Resolves with the text for standard output, its pieces, or the text with an exit code. `server` sends HTTP requests; `warn` writes a line to standard error. */
  run(
    given: GivenOptions,
    server: AdminCall,
    warn: (text: string) => void
  ): Promise<string | AsyncIterable<string> | { readonly text: string; readonly exitCode: number }>
}

export interface NamedCommand extends CliCommand {
  /** Two words make a verb below another one, such as `backup create`. */
  readonly name: string
  /** True: properties (`--name=value`) and other unknown arguments are passed on among the operands. */
  readonly takesProperties?: boolean
  /** Its heading in the list of verbs. */
  readonly group: string
}
