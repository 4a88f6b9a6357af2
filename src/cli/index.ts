import { Command, CommanderError } from 'commander'
import { addOfferedCommands } from './offered-commands.js'
import { type Surroundings, USAGE_EXIT_CODE, type Verb } from './verb.js'
import { admin, adminArguments } from './verbs/admin/index.js'
import { config } from './verbs/config.js'
import { start } from './verbs/start.js'

export { writeBanner } from './banner.js'
export type { NamedCommand } from './cli-command.js'
export { collectLessOften } from './garbage-collection.js'
export { PidFile } from './pid-file.js'
export { printPieces } from './print-pieces.js'
export { keepFilesPrivate, warnOfReadableData } from './private-files.js'
export { listenForStop, type StopRequest } from './stop-request.js'
export { endOnUnexpectedErrors } from './unexpected-errors.js'
export type {
  CheckResult,
  StartRequest,
  Surroundings
} from './verb.js'
export type { GivenOptions } from './verbs/admin/admin-command.js'
/** @public Used by scripts/generators/command-line.mjs, which knip cannot detect. */
export { ADMIN_COMMANDS, COMMON_OPTIONS } from './verbs/admin/commands.js'

const VERBS: readonly Verb[] = [start, config, admin]

/** Parses the arguments, runs the command, and returns the process exit code. */
export async function runCommandLine(argv: readonly string[], surroundings: Surroundings): Promise<number> {
  let exitCode = 0
  const program = createProgram(surroundings)
  const finish = (code: number) => {
    exitCode = code
  }
  for (const verb of VERBS) verb(program, surroundings, finish)
  try {
    await addOfferedCommands(program, { argv, surroundings, finish })
  } catch (error) {
    surroundings.printError(`${(error as Error).message}\n`)
    return 1
  }
  try {
    await program.parseAsync(argumentsFor(program, argv), { from: 'user' })
    return exitCode
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    return error.exitCode === 0 ? 0 : exitCode || USAGE_EXIT_CODE
  }
}

/** Strips the options from an unknown command. Otherwise the parser would treat `-h` as a request for help and not report the command. */
function argumentsFor(program: Command, argv: readonly string[]): readonly string[] {
  const [verb = 'help'] = argv
  const isKnown =
    verb.startsWith('-') || verb === 'help' || program.commands.some(command => command.name() === verb)
  return isKnown && argv.length > 0 ? adminArguments(argv) : [verb]
}

function createProgram({ version, print, printError }: Surroundings): Command {
  return new Command('myelin')
    .description('An event store and message router that speaks the Axon Server protocol.')
    .version(version, '-V, --version', 'print the version')
    .commandsGroup('Server:')
    .configureHelp({ subcommandTerm: command => command.name() })
    .helpCommand('help [command]', 'show help for a command')
    .exitOverride()
    .configureOutput({ writeOut: print, writeErr: printError })
    .showHelpAfterError('(run "myelin help" to list the commands)')
}
