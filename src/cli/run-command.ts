import type { NamedCommand, Terminal } from './cli-command.js'
import { AdminClient, HttpStatusError } from './commands/admin/admin-client.js'
import { resolveConnection } from './commands/admin/connection.js'
import { confirmName, isPrompting, requireConfirmable } from './commands/admin/prompts.js'
import { type CliEnvironment, USAGE_EXIT_CODE } from './environment.js'
import { OUTPUT_FORMATS, type ParsedArguments, UsageError } from './options.js'

const FAILED = 1
/** These must not be empty. A script's unset variable would select the default context, all events, or standard output. */
const SELECTING_OPTIONS = ['context', 'into', 'file', 'since', 'until', 'aggregate', 'tag']

/** Runs a command under the rules that all commands share, prints its result or its error, and returns the exit code. */
export async function runCommand(
  command: NamedCommand,
  args: ParsedArguments,
  environment: CliEnvironment
): Promise<number> {
  const warn = (text: string) => environment.printError(`${text}\n`)
  const isJson = args.text('output') === 'json'
  try {
    if (!command.isAxonCompatible) checkArguments(command, args)
    // A local command must work in the directory of a node that has crashed.
    const connection = await resolveConnection(args, command.isLocal ? undefined : process.cwd())
    const server = new AdminClient({ ...connection, warn, isJson })
    await confirm(command, args, server)
    const { terminal, printResult } =
      isJson && !command.isAxonCompatible
        ? jsonOutput(environment)
        : { terminal: environment, printResult: (text: string) => text && environment.print(text) }
    const result = (await command.run(args, server, warn, terminal)) ?? ''
    if (typeof result === 'object' && !('exitCode' in result)) {
      await environment.printChunks(result)
      return 0
    }
    const { text, exitCode } = typeof result === 'object' ? result : { text: result, exitCode: 0 }
    printResult(text, exitCode)
    return exitCode
  } catch (error) {
    return reportFailure(command, error as Error, environment)
  }
}

/** Prints why a command has failed, and returns its exit code. */
export function reportFailure(
  { name, isAxonCompatible, failureCode }: NamedCommand,
  error: Error,
  { printError }: CliEnvironment
): number {
  const prefix = isAxonCompatible ? `Error processing command '${name}'` : `myelin ${name}`
  const isHttpError = error instanceof HttpStatusError
  printError(`${prefix}${isHttpError ? ` on '${error.url}'` : ''}: ${error.message}\n`)
  if (isAxonCompatible || !(error instanceof UsageError || error.cause instanceof UsageError))
    return failureCode ?? (isHttpError ? error.status : FAILED)
  printError(`(run "myelin ${name} --help" for usage)\n`)
  return USAGE_EXIT_CODE
}

function checkArguments(command: NamedCommand, args: ParsedArguments): void {
  checkChoice('--output', args.nonEmpty('output', 'txt'), OUTPUT_FORMATS)
  checkChoice('the first argument', args.operands[0], command.operands?.choices)
  for (const { name, placeholder } of optionsWithValues(command)) {
    if (SELECTING_OPTIONS.includes(name)) args.refuseEmpty(name)
    if (placeholder === 'count') args.integer(name)
    if (placeholder === 'duration') args.durationMs(name)
  }
}

function checkChoice(what: string, value: string | undefined, choices: readonly string[] | undefined): void {
  if (value !== undefined && choices?.includes(value) === false)
    throw new UsageError(`${what} must be one of ${choices.join(', ')}, not "${value}"`)
}

function optionsWithValues({ options = [] }: NamedCommand) {
  return options.flatMap(({ flags }) => {
    const [, name, placeholder] = /--(\S+) <(.+)>/.exec(flags) ?? []
    return name === undefined ? [] : [{ name, placeholder }]
  })
}

async function confirm(command: NamedCommand, args: ParsedArguments, server: AdminClient): Promise<void> {
  // Scripts that were written for axonserver-cli cannot know of --yes.
  if (command.confirmation === undefined || (command.isAxonCompatible && !isPrompting(args))) return
  const confirmation = await command.confirmation(args, server)
  if (confirmation === undefined) return
  // An option that is left out often means "all", as in `streams discard --event`.
  for (const { name } of optionsWithValues(command)) args.refuseEmpty(name)
  if (args.has('dry-run')) return
  if (confirmation === 'after-preview') requireConfirmable(args, 'This command needs a confirmation.')
  else await confirmName(args, confirmation.name, confirmation.warning)
}

/** Keeps prose off standard output. A result in prose becomes `{ success, message }`, and any other goes to standard error. */
function jsonOutput(environment: CliEnvironment) {
  let hasPrinted = false
  const terminal: Terminal = {
    ...environment,
    print(text) {
      if (!isJsonText(text)) return environment.printError(text)
      hasPrinted = true
      environment.print(text)
    }
  }
  const printResult = (text: string, exitCode: number) => {
    if (isJsonText(text)) environment.print(text)
    else if (text !== '' || !hasPrinted)
      environment.print(`${JSON.stringify({ success: exitCode === 0, message: text.trimEnd() })}\n`)
  }
  return { terminal, printResult }
}

/** Returns whether the text is one JSON value, or one on each line. */
function isJsonText(text: string): boolean {
  const isValue = (part: string) => {
    try {
      return JSON.parse(part) !== undefined
    } catch {
      return false
    }
  }
  return isValue(text) || text.trimEnd().split('\n').every(isValue)
}
