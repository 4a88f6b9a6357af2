import { RootCommand, ShellCompDirective, script } from '@bomb.sh/tab'
import type { Command } from 'commander'
import type { NamedCommand } from './cli-command.js'
import { OUTPUT_FORMATS } from './options.js'

/** The library's script for bash passes the line to `eval`, so a Tab after `myelin export > FILE` would overwrite the file. */
const BASH_SCRIPT = `_myelin() {
  local IFS=$' \\n'
  COMPREPLY=($(myelin complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null | cut -s -f 1))
}
complete -o default -F _myelin myelin
`

/** Returns the script that makes a shell call `myelin complete -- WORDS` at each Tab. */
export function completionScript(shell: string): string {
  return shell === 'bash'
    ? BASH_SCRIPT
    : `${captureLog(() => script(shell, 'myelin', 'myelin')).join('\n')}\n`
}

/** Returns the candidates for the last of `words`, each on a line with its description, and then a line that directs the shell. */
export function complete(
  program: Command,
  commands: readonly NamedCommand[],
  words: readonly string[]
): string {
  const root = new RootCommand()
  root.optionLookupMode = 'local'
  const add = (command: Command, name: string) => {
    const entry = root.command(name, command.summary())
    for (const option of command.createHelp().visibleOptions(command)) {
      const [long, short] = [option.name(), option.short?.slice(1)]
      if (option.required)
        entry.option(long, option.description, offer(long === 'output' ? OUTPUT_FORMATS : []), short)
      else entry.option(long, option.description, short)
    }
    entry.argument('first', offer(commands.find(one => one.name === name)?.operands?.choices ?? []))
    for (const child of command.commands) add(child, `${name} ${child.name()}`)
  }
  for (const command of program.commands) add(command, command.name())
  root
    .command('help', 'show help for a command')
    .argument('command', offer(program.commands.map(one => one.name())))
  // Bash splits `--output=json` into three words.
  const lines = captureLog(() => root.parse(words.filter(word => word !== '=')))
  // The library always turns off the completion of file names, which many options and operands need.
  return `${lines.length > 1 ? lines.join('\n') : `:${ShellCompDirective.ShellCompDirectiveDefault}`}\n`
}

function offer(values: readonly string[]) {
  return (add: (value: string, description: string) => void) => {
    for (const value of values) add(value, '')
  }
}

/** The library can only print to the console, which it does synchronously. */
function captureLog(print: () => void): string[] {
  const { log } = console
  const lines: string[] = []
  console.log = line => lines.push(line)
  try {
    print()
  } finally {
    console.log = log
  }
  return lines
}
