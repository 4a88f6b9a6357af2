import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { escapeControls } from '../../../kernel/index.js'
import { type OptionDefinition, type ParsedArguments, UsageError } from '../../options.js'

export const YES_OPTION: OptionDefinition = {
  flags: '--yes',
  description: 'skip the confirmation prompt'
}

/** Returns whether `confirmName` would prompt. */
export function isPrompting(args: ParsedArguments): boolean {
  return !args.has('yes') && process.stdin.isTTY === true
}

/** Throws if there is neither `--yes` nor a terminal. Reading the answer from a pipe could hang a script, or swallow its input. */
export function requireConfirmable(args: ParsedArguments, warning: string): void {
  if (!args.has('yes') && !isPrompting(args))
    throw new UsageError(`${warning} Nothing was changed: add --yes, or confirm at a terminal`)
}

/** Shows the warning, and throws unless the user types `name` at a terminal. Does nothing with `--yes`. `signal` ends the prompt. */
export async function confirmName(
  args: ParsedArguments,
  name: string,
  warning: string,
  signal?: AbortSignal
): Promise<void> {
  if (args.has('yes')) return
  requireConfirmable(args, warning)
  process.stderr.write(escapeControls(`${warning}\nType ${name} to confirm: `))
  const lines = createInterface({ input: process.stdin, signal })
  const { value = '' } = await lines[Symbol.asyncIterator]().next()
  lines.close()
  if (value.trim() !== name) throw new Error(`Nothing was changed, because the input did not match ${name}`)
}

const ATTEMPTS_MAX = 5

/**
 * Prompts for a password and its confirmation until they match, without echoing them. Piped input may omit the confirmation. This is
 * hand-written because prompt libraries such as `@inquirer/password` fail on piped input.
 */
export async function promptForPassword(): Promise<string> {
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() })
  const terminal = process.stdin.isTTY === true
  const lines = createInterface({ input: process.stdin, output: silent, terminal })
  const input = lines[Symbol.asyncIterator]()
  const readLine = async (prompt: string) => {
    process.stderr.write(prompt)
    const { value, done } = await input.next()
    if (terminal) process.stderr.write('\n')
    return done === true ? undefined : String(value)
  }
  try {
    for (let i = 0; i < ATTEMPTS_MAX; i++) {
      const password = await readLine('Enter password for user: ')
      if (password === undefined) break
      const again = await readLine('Re-enter password for user: ')
      if (password !== '' && password === (again ?? (terminal ? '' : password))) return password
      process.stderr.write('The passwords are empty or do not match. Try again\n')
    }
    throw new Error('no password was entered')
  } finally {
    lines.close()
  }
}
