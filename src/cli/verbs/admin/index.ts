import { type Command, type CommanderError, Option } from 'commander'
import type { NamedCommand } from '../../cli-command.js'
import type { Surroundings, Verb } from '../../verb.js'
import { accessToken } from './access-token.js'
import { AdminCall, AnswerError } from './admin-call.js'
import { type AdminOption, GivenOptions } from './admin-command.js'
import { ADMIN_COMMANDS, COMMON_OPTIONS } from './commands.js'
import { tlsOptions } from './tls-options.js'

const FAILED = 1

/** Registers the commands of the built-in plugins and the admin commands. */
export const admin: Verb = (program, surroundings, finish) => {
  for (const command of [...surroundings.commands, ...ADMIN_COMMANDS])
    addCommand(program, command, surroundings, finish)
}

/** Rewrites `-prop` and `-h=node-1` for the parser, which supports only single-letter short options and would include `=` in the value. */
export function adminArguments(argv: readonly string[]): readonly string[] {
  if (!ADMIN_COMMANDS.some(({ name }) => name === argv[0])) return argv
  return argv.map(argument => argument.replace(/^-prop(?==|$)/, '--property').replace(/^(-[a-zA-Z])=/, '$1'))
}

/** Registers one command with the parser, including its options, output and error handling. */
export function addCommand(
  program: Command,
  command: NamedCommand,
  surroundings: Surroundings,
  finish: (exitCode: number) => void
): void {
  const { name, summary, description, operands, isLocal } = command
  const failed = (message: string) =>
    isLocal ? `myelin ${name}${message}\n` : `Error processing command '${name}'${message}\n`
  const verb = createVerb(program, command)
    .helpGroup(`${command.group}:`)
    .summary(summary)
    .description(`${sentence(summary)}${description === undefined ? '' : ` ${description}`}`)
  if (operands !== undefined) verb.argument(operands.usage, operands.description)
  if (command.takesProperties) verb.allowUnknownOption().allowExcessArguments()
  if (!isLocal)
    verb
      // No -h, because register-node uses it for the host.
      .helpOption('--help', 'show help for this command')
      .showHelpAfterError(false)
      .configureOutput({
        outputError: text => {
          surroundings.print(verb.helpInformation())
          surroundings.printError(failed(`: ${text.replace(/^error: /, '').trimEnd()}`))
        }
      })
      .exitOverride((error: CommanderError) => {
        if (error.exitCode !== 0) finish(FAILED)
        throw error
      })
  for (const option of optionsOf(command)) verb.addOption(option)
  verb.action(async () => {
    const given = new GivenOptions(byLongName(verb), verb.args)
    try {
      const warn = (text: string) => surroundings.printError(`${text}\n`)
      const result = await command.run(given, await callFor(given, warn), warn)
      if (typeof result !== 'object') {
        if (result) surroundings.print(result)
      } else if ('exitCode' in result) {
        surroundings.print(result.text)
        finish(result.exitCode)
      } else await surroundings.printPieces(result)
    } catch (error) {
      const { message } = error as Error
      const isAnswer = error instanceof AnswerError
      surroundings.printError(failed(`${isAnswer ? ` on '${error.url}'` : ''}: ${message}`))
      finish(command.failureCode ?? (isAnswer ? error.status : FAILED))
    }
  })
}

function createVerb(program: Command, { name, group }: NamedCommand): Command {
  const [first, second] = name.split(' ') as [string, string?]
  if (second === undefined) return program.command(first)
  const parent =
    program.commands.find(verb => verb.name() === first) ?? program.command(first).helpGroup(`${group}:`)
  const verb = parent.command(second)
  parent.summary(parent.commands.map(child => child.name()).join(', '))
  return verb
}

async function callFor(given: GivenOptions, warn: (text: string) => void): Promise<AdminCall> {
  const server = given.text('server') ?? `${given.has('https') ? 'https' : 'http'}://localhost:8024`
  if (!/^https?:\/\/[^/]/i.test(server) || !URL.canParse(server)) {
    throw new Error(
      `-S must have the form http://host:port, with an IPv6 address in brackets, not "${server}"`
    )
  }
  return new AdminCall({
    server,
    warn,
    tls: tlsOptions(given),
    token: await accessToken(given.text('access-token'), new URL(server)),
    isJson: given.text('output') === 'json'
  })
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

function toOption({ flags, description, variable, isRequired = false }: AdminOption): Option {
  const option = new Option(flags.replace(/^-prop, /, ''), description).makeOptionMandatory(isRequired)
  option.flags = flags
  return variable === undefined ? option : option.env(variable)
}

/** Returns the option values by long name. The parser treats `--no-contexts` as `--contexts=false`; here it is a flag in its own right. */
function byLongName(verb: Command): Readonly<Record<string, unknown>> {
  const value = (option: Option) => {
    const given: unknown = verb.getOptionValue(option.attributeName())
    return option.negate ? given === false : given
  }
  return Object.fromEntries(verb.options.map(option => [option.long!.slice(2), value(option)]))
}

function sentence(text: string): string {
  return `${text[0]!.toUpperCase()}${text.slice(1)}.`
}
