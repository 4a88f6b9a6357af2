import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { fileURLToPath } from 'node:url'
import { killOnExit } from '../support/process-guard.js'
import { repository } from '../support/repository.js'
import { cpuSecondsOf } from './durations.js'
import type { FileRequest } from './process-main.js'
import { END_OF_FILE, type Report, readReport } from './report.js'

const PROGRAM = fileURLToPath(new URL('process-main.js', import.meta.url))
/** A test that blocks the event loop cannot notice its own timeout. Its process is killed this much later. */
const KILL_DELAY_MS = 30_000
/** A process that a test has leaked may keep the pipes open. They are closed this long after the test process has exited. */
const PIPE_DELAY_MS = 10_000

/** A Node.js process that runs test files, one at a time. It exits after a file that fails. */
export class TestProcess {
  /** The paths of the files that it has run or is running, in order. */
  readonly paths: string[] = []
  /** The CPU time that it had used when its last file ended. */
  cpuSeconds = 0
  readonly #child: ChildProcess
  readonly #closed: Promise<number | null>
  #output = ''
  #errors = ''
  #onEndOfFile = () => {}

  constructor(env: NodeJS.ProcessEnv) {
    const child = spawn(process.execPath, [PROGRAM], {
      cwd: repository,
      env,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: true
    })
    killOnExit(child)
    child.stdout!.setEncoding('utf8').on('data', (text: string) => {
      const searchFrom = this.#output.length - END_OF_FILE.length
      this.#output += text
      if (this.#output.includes(END_OF_FILE, searchFrom)) this.#onEndOfFile()
    })
    child.stderr!.setEncoding('utf8').on('data', text => (this.#errors += text))
    const pipesClosed = Promise.all([once(child.stdout!, 'close'), once(child.stderr!, 'close')])
    this.#closed = once(child, 'exit').then(async ([exitCode]) => {
      setTimeout(() => child.stdio.map(pipe => pipe?.destroy()), PIPE_DELAY_MS).unref()
      await pipesClosed
      return exitCode
    })
    this.#child = child
  }

  /** Runs a file. Unless it is shared, the process then exits, and its exit code is part of the result. */
  async run(request: FileRequest): Promise<Report> {
    this.paths.push(request.path)
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), request.timeoutMs + KILL_DELAY_MS)
    const ended = new Promise<0>(resolve => (this.#onEndOfFile = () => resolve(0)))
    // If the process has died, its exit code reports that.
    this.#child.send(request, () => {})
    let exitCode = await Promise.race([ended, this.#closed])
    this.cpuSeconds = cpuSecondsOf(this.#child.pid!)
    // A file that calls `process.exit(0)` has not run to its end.
    if (exitCode === 0 && !this.#output.includes(END_OF_FILE)) exitCode = null
    else if (!request.isShared) exitCode = await this.close()
    clearTimeout(timer)
    const report = readReport(this.#output, exitCode, this.#errors)
    this.#output = this.#errors = ''
    return report
  }

  /** Lets the process exit, and returns its exit code, or null if a signal ended it. */
  close(): Promise<number | null> {
    if (this.#child.connected) this.#child.disconnect()
    return this.#closed
  }

  /** Leaves the process only the CPU time that others do not want. */
  lowerPriority(): void {
    const nice = constants.priority.PRIORITY_LOW
    setPriority(this.#child.pid!, nice)
    try {
      // Linux may divide CPU time between sessions first, and a detached process has its own session. See autogroups in sched(7).
      writeFileSync(`/proc/${this.#child.pid}/autogroup`, String(nice))
    } catch {
      // Without autogroups, the process priority is sufficient.
    }
  }
}
