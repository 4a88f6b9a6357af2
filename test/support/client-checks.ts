import { spawn, spawnSync } from 'node:child_process'
import { accessSync, constants, statSync } from 'node:fs'
import { delimiter, resolve } from 'node:path'
import type { Test } from 'tap'

/** Looks up a program on the PATH, as a shell would. Many minimal systems have no `which`. */
export function findProgram(name: string): string | undefined {
  return (process.env.PATH ?? '')
    .split(delimiter)
    .map(directory => resolve(directory, name))
    .find(isExecutable)
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return statSync(path).isFile()
  } catch {
    return false
  }
}

/** The oldest versions that build and run the test programs, and the arguments that print a version. `.ci/setup` installs these. */
const TOOLCHAINS: Readonly<Record<string, { readonly minimum: string; readonly args: readonly string[] }>> = {
  go: { minimum: '1.27', args: ['version'] },
  java: { minimum: '25', args: ['--version'] },
  mvn: { minimum: '3.10', args: ['--batch-mode', '--version'] },
  python3: { minimum: '3.15', args: ['--version'] }
}

function isUsable(program: string): boolean {
  if (findProgram(program) === undefined) return false
  const toolchain = TOOLCHAINS[program]
  if (toolchain === undefined) return true
  const { stdout } = spawnSync(program, toolchain.args, { encoding: 'utf8' })
  const version = /\d[\d.]*/.exec(stdout)?.[0] ?? ''
  return version.localeCompare(toolchain.minimum, 'en', { numeric: true }) >= 0
}

/**
 * Returns the reason to skip a test if a program is missing or too old, or undefined if all are usable. Throws instead where the programs
 * are required, as in CI.
 */
export function missingProgram(...programs: readonly string[]): string | undefined {
  const missing = programs
    .filter(program => !isUsable(program))
    .map(program => (TOOLCHAINS[program] ? `${program} ${TOOLCHAINS[program].minimum} or later` : program))
  if (missing.length === 0) return undefined
  if (process.env.MYELIN_REQUIRE_CLIENTS === '1') throw new Error(`this test needs ${missing.join(', ')}`)
  return `not run: this test needs ${missing.join(', ')}`
}

export interface ProgramResult {
  readonly code: number | null
  readonly output: string
}

/** Runs a program to completion. Resolves with its exit code and its combined stdout and stderr. */
export function run(
  command: readonly string[],
  options: {
    readonly cwd?: string
    readonly env?: Readonly<Record<string, string>>
    readonly deadlineMs: number
    readonly onOutput?: (text: string) => void
  }
): Promise<ProgramResult> {
  return new Promise((resolve, reject) => {
    const [file, ...args] = command
    const child = spawn(file!, args, {
      cwd: options.cwd,
      env: { ...process.env, ...options.env },
      stdio: ['ignore', 'pipe', 'pipe'],
      timeout: options.deadlineMs,
      killSignal: 'SIGKILL'
    })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', chunk => {
        output += chunk
        options.onOutput?.(String(chunk))
      })
    }
    child.once('error', reject)
    child.once('close', code => resolve({ code, output }))
  })
}

/** Runs a program to completion, and rejects with its output if it fails. */
export async function succeed(...args: Parameters<typeof run>): Promise<void> {
  const { code, output } = await run(...args)
  if (code !== 0) throw new Error(output)
}

/** Turns the `ok -` and `not ok -` lines of a client program into assertions of the test. */
export function reportChecks(t: Test, finished: ProgramResult, expectedCount: number): void {
  const lines = finished.output.split('\n').filter(line => /^(not )?ok - /.test(line))
  for (const line of lines) {
    if (line.startsWith('ok')) t.pass(line.slice('ok - '.length))
    else t.fail(line)
  }
  t.equal(lines.length, expectedCount, `all ${expectedCount} checks ran`)
  t.equal(
    finished.code,
    0,
    finished.code === 0 ? 'the client exited successfully' : finished.output.slice(-5000)
  )
}
