import { type ChildProcess, fork } from 'node:child_process'
import { constants, setPriority } from 'node:os'
import { ServerError } from '../../src/wire/index.js'
import type { StepAnswer, StepRequest, Steps } from './evaluator-steps.js'

export interface EvaluatorLimits {
  /** myelin.search.memory-max */
  readonly heapBytesMax: number
  /** myelin.search.step-timeout */
  readonly stepTimeoutMs: number
}

/** A process that evaluates one search at a time. Whatever a query does to it, the node goes on. */
export class Evaluator {
  readonly #child: ChildProcess
  #pending: { resolve(result: never): void; reject(error: unknown): void } | undefined
  #failure: ServerError | undefined
  #isInBackground = false
  #isSpent = false

  constructor(private readonly limits: EvaluatorLimits) {
    const megabytes = Math.ceil(limits.heapBytesMax / 2 ** 20)
    const { TZ, LD_LIBRARY_PATH } = process.env
    this.#child = fork(new URL('./evaluator-main.js', import.meta.url), {
      // One thread, so that a search takes one core at most and its priority holds for all of its work.
      execArgv: [
        `--max-old-space-size=${megabytes}`,
        '--max-semi-space-size=4',
        '--single-threaded',
        '--disallow-code-generation-from-strings'
      ],
      // The environment of the node has secrets, and options that are meant for the node alone.
      env: { TZ, LD_LIBRARY_PATH },
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'ignore', 'ipc']
    })
    this.#child.on('message', (answer: StepAnswer) => {
      // A step that was interrupted may have left a library in any state.
      if ('isInterrupted' in answer) this.#isSpent = true
      if ('result' in answer) this.#pending?.resolve(answer.result as never)
      else this.#pending?.reject(new ServerError(answer.code, answer.message))
      this.#pending = undefined
    })
    this.#child.on('error', error => this.#fail(lost(error.message)))
    this.#child.on('exit', (code, signal) =>
      this.#fail(
        signal === 'SIGABRT' || signal === 'SIGTRAP'
          ? outOfMemory(megabytes)
          : lost(signal ?? `exit code ${code}`)
      )
    )
  }

  /** Whether it can take another search. A priority that was lowered cannot be raised again. */
  get isReusable(): boolean {
    return (
      this.#failure === undefined && this.#pending === undefined && !this.#isInBackground && !this.#isSpent
    )
  }

  ask<Step extends keyof Steps>(
    step: Step,
    input: Parameters<Steps[Step]>[0]
  ): Promise<ReturnType<Steps[Step]>> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure)
      this.#pending = { resolve, reject }
      this.#child.send({ step, input, timeoutMs: this.limits.stepTimeoutMs } satisfies StepRequest)
    })
  }

  /** From now on it gives way to the node when processors are scarce. */
  moveToBackground(): void {
    const { pid } = this.#child
    if (this.#isInBackground || this.#failure !== undefined || pid === undefined) return
    this.#isInBackground = true
    try {
      setPriority(pid, constants.priority.PRIORITY_BELOW_NORMAL)
    } catch {
      // Where the system forbids it, the search runs with the priority of the node.
    }
  }

  kill(): void {
    // Right after a failed start, Node would send the signal to process 0, which is the whole group of this node.
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL')
  }

  #fail(error: ServerError): void {
    this.#failure ??= error
    this.#pending?.reject(this.#failure)
  }
}

function lost(reason: string): ServerError {
  return new ServerError(
    'AXONIQ-0001',
    `The process of the search has failed (${reason}). Search again; if it fails again, check the memory and process limits of the node`
  )
}

function outOfMemory(megabytes: number): ServerError {
  return new ServerError(
    'AXONIQ-2002',
    `The search needs more than ${megabytes} MB of memory. Narrow the query, or raise myelin.search.memory-max`
  )
}
