import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'

/** A test suite that may kill a mutant. */
export interface Layer {
  readonly name: string
  readonly timeoutMs: number
  /** Arguments for `node`, run from the repository root. */
  readonly args: readonly string[]
  /** The path that must exist for the layer to run. */
  readonly needs: string
}

export interface RunResult {
  readonly isKilled: boolean
  /** The name of the first failing test, or how the run ended. */
  readonly by: string
}

const RUN_TESTS = 'dist/test/mutation/run-tests.js'

/** Returns the test layers, cheapest first. */
export function layers(testdata: string | undefined): Layer[] {
  const all: Layer[] = [
    {
      name: 'unit tests',
      timeoutMs: 60_000,
      args: [RUN_TESTS, 'dist/test/consensus/core'],
      needs: 'dist/test/consensus/core'
    },
    {
      name: 'scenarios',
      timeoutMs: 60_000,
      args: [RUN_TESTS, 'dist/test/scenarios'],
      needs: 'dist/test/scenarios'
    },
    {
      name: 'conformance',
      timeoutMs: 60_000,
      args: [RUN_TESTS, 'dist/test/conformance'],
      needs: 'dist/test/conformance'
    },
    {
      name: 'simulator',
      timeoutMs: 300_000,
      args: ['dist/test/simulation/run.js', '--level', 'core', '--seeds', '240', '--steps', '600', '--quiet'],
      needs: 'dist/test/simulation/run.js'
    }
  ]
  return testdata === undefined ? all.filter(({ name }) => name !== 'conformance') : all
}

/** Returns the runs to try for a layer. The expected test file goes first, because it nearly always kills the mutant much faster. */
export function attempts(layer: Layer, catcher: string): readonly Layer[] {
  if (layer.args[0] !== RUN_TESTS || !existsSync(join(layer.needs, `${catcher}.test.js`))) return [layer]
  return [{ ...layer, args: [...layer.args, catcher] }, layer]
}

export function isAvailable({ needs }: Layer, root: string): boolean {
  return existsSync(join(root, needs))
}

const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

export function run({ args, timeoutMs }: Layer, root: string): Promise<RunResult> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, {
      cwd: root,
      env: { ...process.env, TAP_BAIL: '1' },
      stdio: ['ignore', 'pipe', 'pipe'],
      timeout: timeoutMs,
      killSignal: 'SIGKILL'
    })
    running.add(child)
    let output = ''
    const collect = (chunk: Buffer) => {
      output = (output + chunk.toString()).slice(-64 * 1024)
    }
    child.stdout.on('data', collect)
    child.stderr.on('data', collect)
    child.on('error', reject)
    child.on('close', code => {
      running.delete(child)
      if (/\b(SyntaxError|ReferenceError): /.test(output))
        reject(new Error(`the mutant is not valid code, so it tests nothing:\n${output.slice(-2000)}`))
      resolve({ isKilled: code !== 0, by: code === null ? 'timed out' : firstFailure(output) })
    })
  })
}

/** Returns the name of the failing test. Tests bail at the first failure, so it is the last one that started. */
function firstFailure(output: string): string {
  const test = [...output.matchAll(/^# Subtest: (.*)$/gm)].at(-1)?.[1]
  const seed = /^.*seed.*$/im.exec(output)?.[0]
  return test ?? seed?.trim() ?? 'unknown failure'
}
