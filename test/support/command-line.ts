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

/**
 * Runs a `myelin` command that calls a server, without the cost of a process. Use it where the command is only a means. It must name the
 * server with `-S`, and cannot read standard input.
 */
export async function runInProcess(args: readonly string[]) {
  const [{ runCommandLine }, { backupCommands }] = await Promise.all([
    import('../../src/cli/index.js'),
    import('../../plugins/backup/commands/index.js')
  ])
  const needsProcess = () =>
    Promise.reject(new Error(`"myelin ${args.join(' ')}" needs a process of its own`))
  let [output, errors] = ['', '']
  const exitCode = await runCommandLine(args, {
    version: '0.0.0',
    print: text => (output += text),
    printError: text => (errors += text),
    async printChunks(chunks) {
      for await (const chunk of chunks) output += chunk
    },
    showStatus() {},
    interruption: () => new AbortController().signal,
    startServer: needsProcess,
    runDemo: needsProcess,
    checkServer: needsProcess,
    findCommands: needsProcess,
    commands: backupCommands(needsProcess)
  })
  // An HTTP status can be the exit code, of which the operating system keeps one byte.
  return { exitCode: exitCode % 256, output, errors }
}
