import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { CliEnvironment } from '../../src/cli/index.js'
import { shellQuote } from '../../src/kernel/index.js'
import { inheritedEnvironment } from './server-process.js'
import { shippedServer } from './shipped-server.js'

export interface Outcome {
  /** The exit code, or -1 if a signal killed the process. */
  readonly exitCode: number
  readonly output: string
  readonly errors: string
}

/** Runs a `myelin` command as a process, with `input` on its standard input. */
export function runMyelin(args: readonly string[], cwd?: string, input = ''): Promise<Outcome> {
  return new Promise(resolve => {
    const child = spawn(process.execPath, [shippedServer(), ...args], { cwd, env: inheritedEnvironment })
    // The command may exit without reading its input.
    child.stdin.on('error', () => {}).end(input)
    let output = ''
    let errors = ''
    child.stdout.on('data', chunk => (output += chunk))
    child.stderr.on('data', chunk => (errors += chunk))
    child.once('close', code => resolve({ exitCode: code ?? -1, output, errors }))
  })
}

/** An answer for `runAtTerminal`, after which it does not press Enter. */
export const CTRL_C = '\x03'

/** Runs a `myelin` command at a terminal, and types the result of `answer` when it asks for confirmation. `output` has both streams. */
export async function runAtTerminal(args: readonly string[], answer: () => string | Promise<string>) {
  const line = [process.execPath, shippedServer(), ...args].map(shellQuote).join(' ')
  const child = spawn('script', ['--quiet', '--return', '--command', line, '/dev/null'], {
    env: { ...inheritedEnvironment, SHELL: '/bin/sh' }
  })
  const closed = once(child, 'close')
  let output = ''
  for await (const chunk of child.stdout) {
    output += chunk
    if (!output.endsWith('to confirm: ')) continue
    const text = await answer()
    child.stdin.write(text === CTRL_C ? text : `${text}\n`)
  }
  return { exitCode: (await closed)[0] as number, output: output.replaceAll('\r', '') }
}

/**
 * Runs a `myelin` command that calls a server, without the cost of a process. Use it where the command is only a means. It must name the
 * server with `-S`, and cannot read standard input.
 */
export async function runInProcess(
  args: readonly string[],
  overrides: Partial<CliEnvironment> = {}
): Promise<Outcome> {
  const { runCommandLine } = await import('../../src/cli/index.js')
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
    commands: [],
    ...overrides
  })
  // An HTTP status can be the exit code, of which the operating system keeps one byte.
  return { exitCode: exitCode % 256, output, errors }
}
