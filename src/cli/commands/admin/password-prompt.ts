import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'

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
