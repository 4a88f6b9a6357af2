import { type Command, type CommanderError, Option } from 'commander'
import type { NamedCommand } from '../../cli-command.js'
import type { CliEnvironment, CommandRegistrar } from '../../environment.js'
import { type OptionDefinition, ParsedArguments } from '../../options.js'
import { AdminClient, HttpStatusError } from './admin-client.js'
import { ADMIN_COMMANDS, COMMON_OPTIONS } from './commands.js'
import { resolveConnection } from './connection.js'

const FAILED = 1

/** Registers the admin commands and the commands of built-in plugins. */
export const registerAdminCommands: CommandRegistrar = (program, environment, finish) => {
  for (const command of [...environment.commands, ...ADMIN_COMMANDS])
    addCommand(program, command, environment, finish)
}

/** Rewrites arguments that the parser cannot handle: multi-letter short options (`-prop`), and short options with `=` (`-h=node-1`). */
export function normalizeAdminArguments(argv: readonly string[]): readonly string[] {
  if (!ADMIN_COMMANDS.some(({ name }) => name === argv[0])) return argv
  return argv.map(argument => argument.replace(/^-prop(?==|$)/, '--property').replace(/^(-[a-zA-Z])=/, '$1'))
}

/** Registers one command with the parser, including its options, output and error handling. */
export function addCommand(
  program: Command,
  command: NamedCommand,
  environment: CliEnvironment,
  finish: (exitCode: number) => void
): void {
  const { name, summary, description, operands, isLocal } = command
  const failed = (message: string) =>
    isLocal ? `myelin ${name}${message}\n` : `Error processing command '${name}'${message}\n`
  const subcommand = createSubcommand(program, command)
    .helpGroup(`${command.group}:`)
    .summary(summary)
    .description(`${capitalized(summary)}${description === undefined ? '' : ` ${description}`}`)
  if (operands !== undefined) subcommand.argument(operands.usage, operands.description)
  if (command.takesProperties) subcommand.allowUnknownOption().allowExcessArguments()
  if (!isLocal)
    subcommand
      // No -h, because register-node uses it for the host.
      .helpOption('--help', 'show help for this command')
      .showHelpAfterError(false)
      .configureOutput({
        outputError: text => {
          environment.print(subcommand.helpInformation())
          environment.printError(failed(`: ${text.replace(/^error: /, '').trimEnd()}`))
        }
      })
      .exitOverride((error: CommanderError) => {
        if (error.exitCode !== 0) finish(FAILED)
        throw error
      })
  for (const option of optionsOf(command)) subcommand.addOption(option)
  subcommand.action(async () => {
    const args = new ParsedArguments(byLongName(subcommand), subcommand.args)
    try {
      const warn = (text: string) => environment.printError(`${text}\n`)
      // A local command must work in the directory of a node that has crashed.
      const connection = await resolveConnection(args, isLocal ? undefined : process.cwd())
      const client = new AdminClient({ ...connection, warn, isJson: args.text('output') === 'json' })
      const result = await command.run(args, client, warn, environment)
      if (typeof result !== 'object') {
        if (result) environment.print(result)
      } else if ('exitCode' in result) {
        environment.print(result.text)
        finish(result.exitCode)
      } else await environment.printChunks(result)
    } catch (error) {
      const { message } = error as Error
      const isHttpError = error instanceof HttpStatusError
      environment.printError(failed(`${isHttpError ? ` on '${error.url}'` : ''}: ${message}`))
      finish(command.failureCode ?? (isHttpError ? error.status : FAILED))
    }
  })
}

function createSubcommand(program: Command, { name, group }: NamedCommand): Command {
  const [first, second] = name.split(' ') as [string, string?]
  if (second === undefined) return program.command(first)
  const parent =
    program.commands.find(subcommand => subcommand.name() === first) ??
    program.command(first).helpGroup(`${group}:`)
  const subcommand = parent.command(second)
  parent.summary(parent.commands.map(child => child.name()).join(', '))
  return subcommand
}

function optionsOf(command: NamedCommand): Option[] {
  const own = (command.options ?? []).map(toOption)
  if (command.isLocal) return own
  const taken = new Set(own.map(({ short }) => short))
  const common = COMMON_OPTIONS.map(option => {
    const [short] = option.flags.split(',')
    return toOption(taken.has(short) ? { ...option, flags: option.flags.replace(/^-., /, '') } : option)
  })
  return [...own, ...common]
}

function toOption({
  flags,
  description,
  variable,
  isRequired = false,
  isRepeatable
}: OptionDefinition): Option {
  const option = new Option(flags.replace(/^-prop, /, ''), description).makeOptionMandatory(isRequired)
  option.flags = flags
  if (isRepeatable) option.argParser((value, earlier: string[] = []) => [...earlier, value])
  return variable === undefined ? option : option.env(variable)
}

/** Returns the option values by long name. `--no-contexts` is returned under that name, although the parser sets `contexts` to false. */
function byLongName(subcommand: Command): Readonly<Record<string, unknown>> {
  const value = (option: Option) => {
    const parsed: unknown = subcommand.getOptionValue(option.attributeName())
    return option.negate ? parsed === false : parsed
  }
  return Object.fromEntries(subcommand.options.map(option => [option.long!.slice(2), value(option)]))
}

function capitalized(text: string): string {
  return `${text[0]!.toUpperCase()}${text.slice(1)}.`
}
