import type { Command } from 'commander'
import { findAddOns, loadAddOnCommand, type PluginCommandEntry } from '../kernel/index.js'
import { addCommand } from './add-command.js'
import type { CliCommand, NamedCommand } from './cli-command.js'
import type { CliEnvironment } from './environment.js'

const PLUGINS_GROUP = 'Plugins'

/**
 * Loads the commands of the add-ons, whether or not `myelin.plugins` lists them: only the one called `requested`, or else all. A file
 * exports a command as a third-party plugin does, or else a list of named ones, for subcommands or for commands that share their code.
 * `isCore` says that the core has subcommands of `requested`, so that it is known even if no add-on has any.
 */
export async function loadAddOnCommands(
  requested?: string,
  { isCore = false } = {}
): Promise<NamedCommand[]> {
  const all = findAddOns().flatMap(addOn => [...addOn.commands.keys()].map(name => ({ addOn, name })))
  const matching = all.filter(({ name }) => name === requested)
  const lists = (matching.length > 0 || isCore ? matching : all).map(async ({ addOn, name }) => {
    const exported = (await loadAddOnCommand(addOn, name)) as CliCommand | NamedCommand | NamedCommand[]
    const commands = [exported].flat().map(command => ({ name, group: PLUGINS_GROUP, ...command }))
    return commands.filter(command => firstWordOf(command) === name)
  })
  return (await Promise.all(lists)).flat()
}

/** Returns the name under which a command, or the parent of a subcommand, is called. */
export function firstWordOf({ name }: NamedCommand): string {
  return name.split(' ')[0]!
}

/**
 * Registers the commands of third-party plugins. The configuration is read only for help, or if the requested command is not built in. A
 * broken plugin therefore cannot affect the built-in commands. Throws if the requested command cannot be loaded.
 */
export async function addPluginCommands(
  program: Command,
  argv: readonly string[],
  environment: CliEnvironment,
  finish: (exitCode: number) => void
): Promise<void> {
  const requested = argv[0] === 'help' ? argv[1] : argv[0]
  const has = (name: string | undefined) => program.commands.some(command => command.name() === name)
  if (has(requested) || requested === '-V' || requested === '--version') return
  const files = await environment.findCommands().catch((error: Error) => {
    environment.printError(`Plugin commands are unavailable: ${error.message}\n`)
    return []
  })
  for (const file of files) {
    const { name, plugin } = file
    if (has(name) || name === 'help')
      environment.printError(
        `Ignoring the command ${name} from plugin ${plugin}, because that name is already in use\n`
      )
    else if (name === requested)
      addCommand(
        program,
        { ...(await load(file)), name, group: PLUGINS_GROUP, isAxonCompatible: false },
        environment,
        finish
      )
    else program.command(name).helpGroup(`${PLUGINS_GROUP}:`).summary(`provided by ${plugin}`)
  }
}

async function load({ name, plugin, load }: PluginCommandEntry): Promise<CliCommand> {
  try {
    const command = (await load()) as CliCommand | undefined
    if (command?.summary && typeof command.run === 'function') return command
    throw new Error('its default export must be an object with "summary" and "run"')
  } catch (error) {
    throw new Error(`Cannot load the command ${name} from plugin ${plugin}: ${(error as Error).message}`, {
      cause: error
    })
  }
}
