import { type ChildProcess, fork } from 'node:child_process'
import { constants, setPriority } from 'node:os'
import { ServerError } from '../../src/wire/index.js'
import type { EvaluatorApi, EvaluatorRequest, EvaluatorResponse } from './evaluator-steps.js'

export interface EvaluatorLimits {
  /** myelin.search.memory-max */
  readonly heapBytesMax: number
  /** myelin.search.step-timeout */
  readonly stepTimeoutMs: number
}

/** A child process that evaluates one search at a time, so that no query can crash or stall the node. */
export class Evaluator {
  readonly #child: ChildProcess
  #pending: { resolve(result: never): void; reject(error: unknown): void } | undefined
  #failure: ServerError | undefined
  #isInBackground = false
  #isTainted = false

  constructor(private readonly limits: EvaluatorLimits) {
    const megabytes = Math.ceil(limits.heapBytesMax / 2 ** 20)
    const { TZ, LD_LIBRARY_PATH } = process.env
    this.#child = fork(new URL('./evaluator-main.js', import.meta.url), {
      // Run single-threaded, so that a search uses at most one core and the process priority applies to all of its work.
      execArgv: [
        `--max-old-space-size=${megabytes}`,
        '--max-semi-space-size=4',
        '--single-threaded',
        '--disallow-code-generation-from-strings'
      ],
      // Pass only these variables. The rest of the node's environment may contain secrets, or options that must not apply to the child.
      env: { TZ, LD_LIBRARY_PATH },
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'ignore', 'ipc']
    })
    this.#child.on('message', (response: EvaluatorResponse) => {
      // An interrupted step may have left a library in an inconsistent state.
      if ('isInterrupted' in response) this.#isTainted = true
      if ('result' in response) this.#pending?.resolve(response.result as never)
      else this.#pending?.reject(new ServerError(response.code, response.message))
      this.#pending = undefined
    })
    this.#child.on('error', error => this.#fail(processFailed(error.message)))
    this.#child.on('exit', (code, signal) =>
      this.#fail(
        signal === 'SIGABRT' || signal === 'SIGTRAP'
          ? outOfMemory(megabytes)
          : processFailed(signal ?? `exit code ${code}`)
      )
    )
  }

  /** Whether the process can run another search. It cannot after `moveToBackground`, because restoring its priority needs privileges. */
  get isReusable(): boolean {
    return (
      this.#failure === undefined && this.#pending === undefined && !this.#isInBackground && !this.#isTainted
    )
  }

  /** Runs one step in the process. Only one step may be in flight at a time. */
  run<Step extends keyof EvaluatorApi>(
    step: Step,
    input: Parameters<EvaluatorApi[Step]>[0]
  ): Promise<ReturnType<EvaluatorApi[Step]>> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure)
      this.#pending = { resolve, reject }
      this.#child.send({ step, input, timeoutMs: this.limits.stepTimeoutMs } satisfies EvaluatorRequest)
    })
  }

  /** Lowers the process's scheduling priority, so that the node takes precedence when CPU is scarce. */
  moveToBackground(): void {
    const { pid } = this.#child
    if (this.#isInBackground || this.#failure !== undefined || pid === undefined) return
    this.#isInBackground = true
    try {
      setPriority(pid, constants.priority.PRIORITY_BELOW_NORMAL)
    } catch {
      // If the operating system rejects the change, the search keeps the node's priority.
    }
  }

  kill(): void {
    // After a failed spawn there is no pid. `kill` would then signal pid 0, which stands for the node's whole process group.
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL')
  }

  #fail(error: ServerError): void {
    this.#failure ??= error
    this.#pending?.reject(this.#failure)
  }
}

function processFailed(reason: string): ServerError {
  return new ServerError(
    'AXONIQ-0001',
    `The search process failed (${reason}). Retry the search; if it fails again, check the node's memory and process limits`
  )
}

function outOfMemory(megabytes: number): ServerError {
  return new ServerError(
    'AXONIQ-2002',
    `The search needs more than ${megabytes} MB of memory. Narrow the query, or increase myelin.search.memory-max`
  )
}
