import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { LoggedValue } from '../../../simulation/history/operation.js'
import { run } from '../../../support/client-checks.js'
import { installGoProgram } from '../../../support/go-program.js'
import { repository } from '../../../support/repository.js'
import type { Operation } from '../history.js'

const SOURCES = join(repository, 'test', 'cluster', 'processes', 'porcupine')
/** How long Porcupine may search in each window of a history. It usually needs milliseconds. */
const WINDOW_TIMEOUT_MS = 60_000
const DEADLINE_MS = 300_000

/** The operations on one context, and all its events after them. */
export interface Recording {
  readonly operations: readonly Operation[]
  readonly log: readonly LoggedValue[]
}

/** See `Verdict` in main.go. */
export interface Verdict {
  readonly result: 'Ok' | 'Illegal' | 'Unknown'
  readonly operations: number
  readonly windows: number
  readonly windowMax: number
  readonly stuckAt?: string
}

/** Runs the Go program in this directory, which checks histories with Porcupine. */
export class Porcupine {
  private constructor(private readonly directory: string) {}

  /** Compiles the program. */
  static async build(): Promise<Porcupine> {
    const porcupine = new Porcupine(mkdtempSync(join(tmpdir(), 'myelin-porcupine-')))
    await installGoProgram('.', porcupine.directory, SOURCES).catch(error => {
      porcupine.remove()
      throw error
    })
    return porcupine
  }

  /** Rejects unless the history is found to be linearizable. It then keeps the history and its visualization, and says where. */
  async demandLinearizable(name: string, recording: Recording, timeoutMs?: number): Promise<Verdict> {
    const directory = mkdtempSync(join(tmpdir(), 'myelin-history-'))
    const kept = `See history.json and visualization.html in ${directory}`
    const verdict = await this.check(recording, directory, timeoutMs).catch(cause => {
      throw new Error(`Porcupine could not check the history of ${name}, which is in ${directory}`, { cause })
    })
    if (verdict.result === 'Illegal')
      throw new Error(`The history of ${name} is not linearizable at ${verdict.stuckAt}. ${kept}`)
    if (verdict.result !== 'Ok') throw new Error(`Porcupine timed out on the history of ${name}. ${kept}`)
    rmSync(directory, { recursive: true })
    return verdict
  }

  /** Returns Porcupine's verdict. Writes the history to `directory`, and also a visualization unless the result is `Ok`. */
  async check(
    recording: Recording,
    directory = this.directory,
    timeoutMs = WINDOW_TIMEOUT_MS
  ): Promise<Verdict> {
    const [history, visualization] = [join(directory, 'history.json'), join(directory, 'visualization.html')]
    // One line for each operation and event, so that the file can be searched.
    const lines = (items: readonly object[]) => items.map(item => JSON.stringify(item)).join(',\n')
    writeFileSync(
      history,
      `{"operations":[\n${lines(recording.operations)}\n],"log":[\n${lines(recording.log)}\n]}\n`
    )
    const program = join(this.directory, 'linearizability')
    const command = [program, `-timeout=${timeoutMs}ms`, history, visualization]
    const { code, output } = await run(command, { deadlineMs: DEADLINE_MS })
    if (code !== 0) throw new Error(`${command.join(' ')} exited with ${code}: ${output}`)
    return JSON.parse(output) as Verdict
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true })
  }
}
