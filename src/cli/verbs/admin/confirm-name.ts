import { createInterface } from 'node:readline/promises'
import type { AdminOption, GivenOptions } from './admin-command.js'

export const YES_OPTION: AdminOption = {
  flags: '--yes',
  description: 'do not ask for the name at a terminal'
}

/** At a terminal, shows the warning and throws unless the name is typed. Scripts are not asked. */
export async function confirmName(given: GivenOptions, name: string, warning: string): Promise<void> {
  if (given.has('yes') || process.stdin.isTTY !== true) return
  await askForName(name, `${warning}\nType its name to go on: `)
}

/** Throws unless the next line of standard input is the name. */
export async function askForName(name: string, question: string): Promise<void> {
  process.stderr.write(question)
  const lines = createInterface({ input: process.stdin })
  const { value = '' } = await lines[Symbol.asyncIterator]().next()
  lines.close()
  if (value.trim() !== name) throw new Error(`Nothing was changed, because the answer was not ${name}`)
}
