import { Command, CommanderError } from 'commander'
import { normalizeAdminArguments, registerAdminCommands } from './commands/admin/index.js'
import { registerConfigCommand, registerDemoCommand, registerStartCommand } from './commands/server.js'
import { type CliEnvironment, USAGE_EXIT_CODE } from './environment.js'
import { addPluginCommands } from './plugin-commands.js'

export type { NamedCommand } from './cli-command.js'
/** @public Used by scripts/generators/command-line.mjs. The tag is needed because knip cannot detect that use. */
export { ADMIN_COMMANDS, COMMON_OPTIONS } from './commands/admin/commands.js'
export { autoWidthTable } from './commands/admin/table.js'
export type {
  CliEnvironment,
  ConfigCheckResult,
  DemoRequest,
  StartRequest
} from './environment.js'
export { limitOldGeneration, limitYoungGeneration } from './heap-limits.js'
export type { ParsedArguments } from './options.js'
export { printChunks, StatusLine } from './output.js'
export { PidFile } from './pid-file.js'
export {
  exitOnUnexpectedErrors,
  limitBufferPool,
  listenForStop,
  optimizeEarly,
  restrictFilePermissions,
  type StopRequest,
  saveCompileCache
} from './server-process.js'
export {
  warnIfAdvertisedHostIsClosed,
  warnIfDataIsWorldReadable,
  warnIfUnauthenticated,
  writeBanner
} from './startup-messages.js'

/** Parses the arguments, runs the command, and returns the process exit code. */
export async function runCommandLine(argv: readonly string[], environment: CliEnvironment): Promise<number> {
  let exitCode = 0
  const program = createProgram(environment)
  const finish = (code: number) => {
    exitCode = code
  }
  registerStartCommand(program, environment, finish)
  registerDemoCommand(program, environment, finish)
  registerConfigCommand(program, environment, finish)
  // Registering them would only delay a server's start.
  if (argv[0] !== 'start') registerAdminCommands(program, environment, finish)
  try {
    await addPluginCommands(program, argv, environment, finish)
  } catch (error) {
    environment.printError(`${(error as Error).message}\n`)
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

/** Strips the options from an unknown command. Otherwise `-h` would make the parser print help instead of rejecting the command. */
function argumentsFor(program: Command, argv: readonly string[]): readonly string[] {
  const [name = 'help'] = argv
  const isKnown =
    name.startsWith('-') || name === 'help' || program.commands.some(command => command.name() === name)
  return isKnown && argv.length > 0 ? normalizeAdminArguments(argv) : [name]
}

function createProgram({ version, print, printError }: CliEnvironment): Command {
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
