import { spawn } from 'node:child_process'
import { inheritedEnvironment } from './server-process.js'
import { shippedServer } from './shipped-server.js'

export interface Outcome {
  /** As a shell shows it. */
  readonly exitCode: number | null
  readonly printed: string
  readonly complaint: string
}

/** Runs a `myelin` command as its users do. */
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
