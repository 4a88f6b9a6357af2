import { spawn } from 'node:child_process'
import { inheritedEnvironment } from './server-process.js'
import { shippedServer } from './shipped-server.js'

export interface Outcome {
  /** The exit code, or null if a signal killed the process. */
  readonly exitCode: number | null
  readonly printed: string
  readonly complaint: string
}

/** Runs a `myelin` command in a child process, as a user would. */
export function myelin(cwd: string, ...args: string[]): Promise<Outcome> {
  return new Promise(resolve => {
    const child = spawn(process.execPath, [shippedServer(), ...args], { cwd, env: inheritedEnvironment })
    let printed = ''
    let complaint = ''
    child.stdout.on('data', chunk => {
      printed += chunk
    })
    child.stderr.on('data', chunk => {
      complaint += chunk
    })
    child.once('close', exitCode => resolve({ exitCode, printed, complaint }))
  })
}
