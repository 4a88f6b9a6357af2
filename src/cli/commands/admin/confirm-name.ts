import { createInterface } from 'node:readline/promises'
import type { OptionDefinition, ParsedArguments } from '../../options.js'

export const YES_OPTION: OptionDefinition = {
  flags: '--yes',
  description: 'skip the confirmation prompt'
}

/** On a terminal, shows the warning and throws unless the user types `name`. Does not prompt in scripts or with `--yes`. */
export async function confirmName(args: ParsedArguments, name: string, warning: string): Promise<void> {
  if (isPrompting(args)) await promptForName(name, `${warning}\nType ${name} to confirm: `)
}

/** Returns whether `confirmName` would prompt. */
export function isPrompting(args: ParsedArguments): boolean {
  return !args.has('yes') && process.stdin.isTTY === true
}

/** Shows a prompt and throws unless the next line of standard input is `name`. */
export async function promptForName(name: string, prompt: string): Promise<void> {
  process.stderr.write(prompt)
  const lines = createInterface({ input: process.stdin })
  const { value = '' } = await lines[Symbol.asyncIterator]().next()
  lines.close()
  if (value.trim() !== name) throw new Error(`Nothing was changed, because the input did not match ${name}`)
}
