import type { Command } from 'commander'
import type { CommandFile } from '../kernel/index.js'
import type { CliCommand } from './cli-command.js'
import type { Surroundings } from './verb.js'
import { addCommand } from './verbs/admin/index.js'

interface Invocation {
  readonly argv: readonly string[]
  readonly surroundings: Surroundings
  readonly finish: (exitCode: number) => void
}

/**
 * Registers the commands of third-party plugins. The configuration is read only for help or for a command that is not built in, so that a
 * broken plugin cannot affect the other commands. Throws if the requested command cannot be loaded.
 */
export async function addOfferedCommands(
  program: Command,
  { argv, surroundings, finish }: Invocation
): Promise<void> {
  const wanted = argv[0] === 'help' ? argv[1] : argv[0]
  const has = (name: string | undefined) => program.commands.some(verb => verb.name() === name)
  if (has(wanted) || wanted === '-V' || wanted === '--version') return
  const offers = await surroundings.findCommands().catch((error: Error) => {
    surroundings.printError(`Plugin commands are unavailable: ${error.message}\n`)
    return []
  })
  for (const offer of offers) {
    const { name, plugin } = offer
    if (has(name) || name === 'help')
      surroundings.printError(
        `Ignoring the command ${name} from plugin ${plugin}, because that name is already in use\n`
      )
    else if (name === wanted)
      addCommand(program, { ...(await load(offer)), name, group: 'Plugins' }, surroundings, finish)
    else program.command(name).helpGroup('Plugins:').summary(`provided by ${plugin}`)
  }
}

async function load({ name, plugin, load }: CommandFile): Promise<CliCommand> {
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
