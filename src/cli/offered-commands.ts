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
 * Adds the verbs of plugins. The configuration is read only for help and for a verb that Myelin does not have, so that a broken
 * plugin cannot affect the other verbs. Throws if the verb that the user names cannot be loaded.
 */
export async function addOfferedCommands(
  program: Command,
  { argv, surroundings, finish }: Invocation
): Promise<void> {
  const wanted = argv[0] === 'help' ? argv[1] : argv[0]
  const has = (name: string | undefined) => program.commands.some(verb => verb.name() === name)
  if (has(wanted) || wanted === '-V' || wanted === '--version') return
  const offers = await surroundings.findCommands().catch((error: Error) => {
    surroundings.printError(`The verbs of plugins are not available: ${error.message}\n`)
    return []
  })
  for (const offer of offers) {
    const { name, plugin } = offer
    if (has(name) || name === 'help')
      surroundings.printError(`The verb ${name} of ${plugin} is ignored, because its name is taken\n`)
    else if (name === wanted)
      addCommand(program, { ...(await load(offer)), name, group: 'Plugins' }, surroundings, finish)
    else program.command(name).helpGroup('Plugins:').summary(`a verb of ${plugin}`)
  }
}

async function load({ name, plugin, load }: CommandFile): Promise<CliCommand> {
  try {
    const command = (await load()) as CliCommand | undefined
    if (command?.summary && typeof command.run === 'function') return command
    throw new Error('its default export must be an object with summary and run')
  } catch (error) {
    throw new Error(`The verb ${name} of ${plugin} cannot be loaded: ${(error as Error).message}`, {
      cause: error
    })
  }
}
