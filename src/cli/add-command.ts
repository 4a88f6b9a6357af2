import { type Command, Option } from 'commander'
import type { NamedCommand } from './cli-command.js'
import { CONNECTION_OPTIONS } from './commands/admin/connection.js'
import { YES_OPTION } from './commands/admin/prompts.js'
import type { CliEnvironment } from './environment.js'
import { type OptionDefinition, ParsedArguments, UsageError } from './options.js'
import { reportFailure, runCommand } from './run-command.js'

const OUTPUT_OPTION: OptionDefinition = {
  flags: '-o, --output <format>',
  description: 'txt (default) or json'
}

/** The options that a command gets without declaring them. A local command gets only `-o`. */
export const COMMON_OPTIONS = [OUTPUT_OPTION, ...CONNECTION_OPTIONS]

/** Returns the options of a command other than the common ones. */
export function ownOptions({ options = [], confirmation }: NamedCommand): readonly OptionDefinition[] {
  return confirmation === undefined ? options : [...options, YES_OPTION]
}

/** Registers one command with the parser. `finish` receives its exit code. */
export function addCommand(
  program: Command,
  command: NamedCommand,
  environment: CliEnvironment,
  finish: (exitCode: number) => void
): void {
  const { summary, description, operands, isAxonCompatible } = command
  const subcommand = createSubcommand(program, command)
    .helpGroup(`${command.group}:`)
    .summary(summary)
    .description(`${capitalized(summary)}${description === undefined ? '' : ` ${description}`}`)
    // In axonserver-cli, -h is a host.
    .helpOption(isAxonCompatible ? '--help' : '-h, --help', 'show help for this command')
    .showHelpAfterError(false)
    .configureOutput({
      outputError: text => {
        if (isAxonCompatible) environment.print(subcommand.helpInformation())
        finish(reportFailure(command, new UsageError(text.replace(/^error: /, '').trimEnd()), environment))
      }
    })
  if (operands !== undefined) subcommand.argument(operands.usage, operands.description)
  if (command.takesProperties) subcommand.allowUnknownOption().allowExcessArguments()
  const readOptions = addOptions(subcommand, command)
  subcommand.action(async () =>
    finish(await runCommand(command, new ParsedArguments(readOptions(), subcommand.args), environment))
  )
}

function createSubcommand(program: Command, { name, group, summary }: NamedCommand): Command {
  const [first, second] = name.split(' ') as [string, string?]
  if (second === undefined) return program.command(first)
  const namesIn = ({ commands }: Command) => commands.map(child => child.name()).join(', ')
  const parent =
    program.commands.find(subcommand => subcommand.name() === first) ??
    program
      .command(first)
      .helpGroup(`${group}:`)
      // The parser would answer a missing subcommand with the whole help.
      .addHelpText('before', ({ error, command }) =>
        error ? command.error(`myelin ${first}: expected one of ${namesIn(command)}`) : ''
      )
  const subcommand = parent.command(second)
  parent.summary(parent.commands.length === 1 ? summary : namesIn(parent))
  return subcommand
}

/** Adds all options of a command. Returns a function that reads their values by long name. */
function addOptions(subcommand: Command, command: NamedCommand): () => Record<string, unknown> {
  const byName = new Map<string, Option>()
  for (const definition of [
    ...ownOptions(command),
    ...(command.isLocal ? [OUTPUT_OPTION] : COMMON_OPTIONS)
  ]) {
    const { flags } = definition
    // A command's own short flag wins over a common one.
    const isTaken = subcommand.options.some(({ short }) => flags.startsWith(`${short},`))
    const option = toOption(isTaken ? flags.replace(/^-., /, '') : flags, definition)
    subcommand.addOption(option)
    byName.set(option.name(), option)
  }
  return () => Object.fromEntries([...byName].map(([name, option]) => [name, readOption(subcommand, option)]))
}

function toOption(
  flags: string,
  { description, variable, isRequired = false, isRepeatable }: OptionDefinition
): Option {
  const option = new Option(flags.replace(/^-prop, /, ''), description).makeOptionMandatory(isRequired)
  option.flags = flags
  if (isRepeatable) option.argParser((value, earlier: string[] = []) => [...earlier, value])
  return variable === undefined ? option : option.env(variable)
}

/** `--no-contexts` is read as true, although the parser sets `contexts` to false. */
function readOption(subcommand: Command, option: Option): unknown {
  const parsed: unknown = subcommand.getOptionValue(option.attributeName())
  return option.negate ? parsed === false : parsed
}

function capitalized(text: string): string {
  return `${text[0]!.toUpperCase()}${text.slice(1)}.`
}
