import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'

const TRIES = 5

/**
 * Asks for the password twice, until both are equal. A terminal does not show it. A script may send it only once. Prompt libraries such as
 * `@inquirer/password` fail on piped input.
 */
export async function askPassword(): Promise<string> {
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() })
  const terminal = process.stdin.isTTY === true
  const lines = createInterface({ input: process.stdin, output: silent, terminal })
  const answers = lines[Symbol.asyncIterator]()
  const ask = async (question: string) => {
    process.stderr.write(question)
    const { value, done } = await answers.next()
    if (terminal) process.stderr.write('\n')
    return done === true ? undefined : String(value)
  }
  try {
    for (let i = 0; i < TRIES; i++) {
      const password = await ask('Enter password for user: ')
      if (password === undefined) break
      const again = await ask('Re-enter password for user: ')
      if (password !== '' && password === (again ?? (terminal ? '' : password))) return password
      process.stderr.write('The passwords differ, or are empty: enter them again\n')
    }
    throw new Error('no password was entered')
  } finally {
    lines.close()
  }
}
