import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

/**
 * Runs the simulator's CLI and returns its standard output, regardless of the exit code. It runs in a child process because the test
 * framework's async hooks make promises several times slower.
 */
export async function simulate(...args: string[]): Promise<string> {
  const command = [fileURLToPath(new URL('run.js', import.meta.url)), ...args]
  const env = { ...process.env, NODE_OPTIONS: '' }
  const run = promisify(execFile)(process.execPath, command, { env, maxBuffer: 2 ** 28 })
  return (await run.catch(error => error)).stdout
}
