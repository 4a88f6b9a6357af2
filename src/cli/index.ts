import { Command, CommanderError } from 'commander'
import { addCommand } from './add-command.js'
import type { NamedCommand } from './cli-command.js'
import { ADMIN_COMMANDS } from './commands/admin/commands.js'
import { serverCommands } from './commands/server.js'
import { type CliEnvironment, USAGE_EXIT_CODE } from './environment.js'
import { addPluginCommands, firstWordOf, loadAddOnCommands } from './plugin-commands.js'

/** @public Used by scripts/generators/command-line.mjs. The tag is needed because knip cannot detect that use. */
export { COMMON_OPTIONS, ownOptions } from './add-command.js'
export type { NamedCommand } from './cli-command.js'
export { autoWidthTable } from './commands/admin/table.js'
export type {
  CliEnvironment,
  ConfigCheckResult,
  DemoRequest,
  StartRequest
} from './environment.js'
export {
  disablePretenuring,
  limitOldGeneration,
  limitYoungGeneration,
  releaseSparePages
} from './heap-limits.js'
export { type ParsedArguments, parseTimeOrAge, UsageError } from './options.js'
export { printChunks, StatusLine } from './output.js'
export { PidFile } from './pid-file.js'
export {
  exitOnUnexpectedErrors,
  exitOnUnhandledSignals,
  limitBufferPool,
  listenForInterruptions,
  listenForStop,
  optimizeEarly,
  restrictFilePermissions,
  type StopRequest
} from './server-process.js'
export {
  warnIfAdvertisedHostIsClosed,
  warnIfDataIsWorldReadable,
  warnIfUnauthenticated,
  writeBanner
} from './startup-messages.js'

const completionCommand: NamedCommand = {
  name: 'completion',
  group: 'Server',
  summary: 'print the completion script for bash, zsh or fish',
  description:
    'Add eval "$(myelin completion bash)" to ~/.bashrc, the same with zsh to ~/.zshrc after compinit, or "myelin completion fish | source" to config.fish.',
  operands: { usage: '<shell>', description: 'bash, zsh or fish', choices: ['bash', 'zsh', 'fish'] },
  isLocal: true,
  run: async args => (await import('./completion.js')).completionScript(args.operands[0]!)
}

/**
 * Returns the commands of the core and of the add-ons. If one of them is called `requested`, it leaves out the other commands of add-ons,
 * which it would have to load.
 */
export async function builtInCommands(
  environment: CliEnvironment,
  requested?: string
): Promise<NamedCommand[]> {
  const core = [...serverCommands(environment), ...environment.commands, completionCommand, ...ADMIN_COMMANDS]
  const own = core.filter(command => firstWordOf(command) === requested)
  // An add-on may add a subcommand to a command of the core.
  if (own.some(({ name }) => name === requested)) return core
  return [...core, ...(await loadAddOnCommands(requested, { isCore: own.length > 0 }))]
}

/** Parses the arguments, runs the command, and returns the process exit code. */
export async function runCommandLine(argv: readonly string[], environment: CliEnvironment): Promise<number> {
  let exitCode = 0
  const program = createProgram(environment)
  const finish = (code: number) => {
    exitCode = code
  }
  const commands = await builtInCommands(environment, argv[0])
  // Registering the others would only delay a server's start.
  for (const command of commands)
    if (argv[0] !== 'start' || command.name === 'start') addCommand(program, command, environment, finish)
  const isCompleting = argv[0] === 'complete' && argv[1] === '--'
  try {
    // A Tab must not run code that the working directory names, so it gets only the names of the plugins' commands.
    await addPluginCommands(program, isCompleting ? [] : argv, environment, finish)
  } catch (error) {
    environment.printError(`${(error as Error).message}\n`)
    return 1
  }
  if (isCompleting) {
    environment.print((await import('./completion.js')).complete(program, commands, argv.slice(2)))
    return 0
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
  const [name = 'help'] = argv[0] === 'help' ? argv.slice(1) : argv
  const command = program.commands.find(one => one.name() === name)
  // The parser's `help` reads only one word, so `help backup create` becomes `backup help create`.
  if (argv[0] === 'help' && command?.commands.length) return [name, 'help', ...argv.slice(2)]
  const isKnown = name.startsWith('-') || name === 'help' || command !== undefined
  return isKnown && argv.length > 0 ? normalizeArguments(argv) : [name]
}

/** Rewrites arguments that the parser cannot handle: multi-letter short options (`-prop`), and short options with `=` (`-h=node-1`). */
function normalizeArguments(argv: readonly string[]): readonly string[] {
  return argv.map(argument => argument.replace(/^-prop(?==|$)/, '--property').replace(/^(-[a-zA-Z])=/, '$1'))
}

function createProgram({ version, print, printError }: CliEnvironment): Command {
  // Without positional options, the program would take the --version of a command such as pause-plugin for its own.
  return new Command('myelin')
    .enablePositionalOptions()
    .description('An event store and message router that speaks the Axon Server protocol.')
    .version(version, '-V, --version', 'print the version')
    .commandsGroup('Server:')
    .configureHelp({ subcommandTerm: command => command.name() })
    .helpCommand('help [command]', 'show help for a command')
    .exitOverride()
    .configureOutput({ writeOut: print, writeErr: printError })
    .showHelpAfterError('(run "myelin help" to list the commands, including those of the installed add-ons)')
}
