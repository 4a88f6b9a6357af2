import { spawn } from 'node:child_process'
import { inheritedEnvironment } from './server-process.js'
import { shippedServer } from './shipped-server.js'

export interface Outcome {
  /** The exit code, or null if a signal killed the process. */
  readonly exitCode: number | null
  readonly stdout: string
  readonly stderr: string
}

/** Runs a `myelin` command in a child process, as a user would. */
export function myelin(cwd: string, ...args: string[]): Promise<Outcome> {
  return new Promise(resolve => {
    const child = spawn(process.execPath, [shippedServer(), ...args], { cwd, env: inheritedEnvironment })
    let stdout = ''
    let stderr = ''
    child.stdout.on('data', chunk => {
      stdout += chunk
    })
    child.stderr.on('data', chunk => {
      stderr += chunk
    })
    child.once('close', exitCode => resolve({ exitCode, stdout, stderr }))
  })
}
