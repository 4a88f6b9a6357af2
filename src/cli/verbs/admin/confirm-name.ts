import { createInterface } from 'node:readline/promises'
import type { AdminOption, GivenOptions } from './admin-command.js'

export const YES_OPTION: AdminOption = {
  flags: '--yes',
  description: 'skip the confirmation prompt'
}

/** On a terminal, shows the warning and throws unless the user types `name`. Does not prompt in scripts or with `--yes`. */
export async function confirmName(given: GivenOptions, name: string, warning: string): Promise<void> {
  if (given.has('yes') || process.stdin.isTTY !== true) return
  await askForName(name, `${warning}\nType ${name} to confirm: `)
}

/** Shows a prompt and throws unless the next line of standard input is `name`. */
export async function askForName(name: string, question: string): Promise<void> {
  process.stderr.write(question)
  const lines = createInterface({ input: process.stdin })
  const { value = '' } = await lines[Symbol.asyncIterator]().next()
  lines.close()
  if (value.trim() !== name) throw new Error(`Nothing was changed, because the input did not match ${name}`)
}
