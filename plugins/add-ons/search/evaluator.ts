import { type ChildProcess, fork } from 'node:child_process'
import { constants, getPriority, setPriority } from 'node:os'
import type { Clock, Timer } from '../../../src/kernel/index.js'
import { ServerError } from '../../../src/wire/index.js'
import type { EvaluatorApi, EvaluatorMessage, EvaluatorRequest } from './evaluator-steps.js'
import { type ProcessUsage, usageOf } from './process-usage.js'

export interface EvaluatorLimits {
  /** myelin.search.memory-max */
  readonly rssBytesMax: number
  /** myelin.search.step-timeout */
  readonly stepTimeoutMs: number
}

interface PendingStep {
  resolve(result: never): void
  reject(error: unknown): void
  readonly monitor: Timer
  /** How often the monitor has run. Unlike the clock, this count does not advance while the node itself is stalled. */
  samples: number
}

const MIB = 2 ** 20
/** The memory that a process needs besides V8's old generation: about 50 MiB when idle, the young generation, and buffers. */
const OVERHEAD_BYTES = 72 * MIB
/** A lower limit would leave no room for the heap. */
const RSS_BYTES_MIN = 96 * MIB
/** A larger process is not reused, because its memory would count against the limit of its next user. */
const REUSE_BYTES_MAX = 128 * MIB
const SAMPLE_INTERVAL_MS = 20
/** Added to the node's nice value. The kernel then gives the node about ten times the CPU share of an evaluator. */
const NICE_INCREMENT = 10
/** The step timeout is CPU time, so that a busy machine fails no step. A step that gets no CPU fails after this multiple of it. */
const WALL_TIME_FACTOR = 10
const START_MS_MAX = 60_000
const TIMER_MS_MAX = 2 ** 31 - 1

/**
 * A child process that evaluates one search at a time, so that no query can crash or stall the node. While a step runs, the node samples
 * the process and kills it if it exceeds a limit.
 */
export class Evaluator {
  /** Called with the resident set size whenever it has been measured. */
  onMemory: ((rssBytes: number) => void) | undefined
  readonly #child: ChildProcess
  readonly #rssBytesMax: number
  #pending: PendingStep | undefined
  #failure: ServerError | undefined
  /** The usage that the process reported after its last step. Undefined until it has started. */
  #reported: ProcessUsage | undefined
  #isUnused = true

  /** If `isUrgent`, the process keeps the node's priority until it has started, which could otherwise take a second on a busy machine. */
  constructor(
    private readonly limits: EvaluatorLimits,
    private readonly clock: Clock,
    isUrgent = false
  ) {
    this.#rssBytesMax = Math.max(limits.rssBytesMax, RSS_BYTES_MIN)
    this.#child = spawnEvaluator(this.#rssBytesMax - OVERHEAD_BYTES)
    if (isUrgent) this.#child.once('message', () => lowerPriority(this.#child))
    else lowerPriority(this.#child)
    this.#child.on('message', (message: EvaluatorMessage) => this.#receive(message))
    this.#child.on('error', error => this.kill(processFailed(error.message)))
    this.#child.on('exit', (code, signal) =>
      this.kill(
        signal === 'SIGABRT' || signal === 'SIGTRAP'
          ? outOfMemory(this.#rssBytesMax)
          : processFailed(signal ?? `exit code ${code}`)
      )
    )
  }

  /** Whether the process has not been given a step yet. */
  get isUnused(): boolean {
    return this.#isUnused
  }

  /** Whether the process can serve another search or stream. */
  get isReusable(): boolean {
    const isSmall = (this.#reported?.rssBytes ?? 0) <= Math.min(REUSE_BYTES_MAX, 0.75 * this.#rssBytesMax)
    return this.#failure === undefined && this.#pending === undefined && isSmall
  }

  /**
   * Runs one step in the process. Only one step may be in flight at a time. Until it ends, `onProgress` is called periodically with its CPU
   * time. Rejects with AXONIQ-2511 at the time limit, and with AXONIQ-2002 at the memory limit.
   */
  run<Step extends keyof EvaluatorApi>(
    step: Step,
    input: Parameters<EvaluatorApi[Step]>[0],
    onProgress?: (cpuMs: number) => void
  ): Promise<ReturnType<EvaluatorApi[Step]>> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure)
      this.#isUnused = false
      const timeoutMs = Math.min(WALL_TIME_FACTOR * this.limits.stepTimeoutMs, TIMER_MS_MAX)
      this.#child.send({ step, input, timeoutMs } satisfies EvaluatorRequest)
      const monitor = this.clock.every(SAMPLE_INTERVAL_MS, () => this.#sample(onProgress))
      this.#pending = { resolve, reject, monitor, samples: 0 }
    })
  }

  /** Kills the process. The step in flight and all later steps reject with `error`. */
  kill(error = processFailed('stopped by the node')): void {
    this.#failure ??= error
    this.#takePending()?.reject(this.#failure)
    // After a failed spawn there is no pid. `kill` would then signal pid 0, which stands for the node's whole process group.
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL')
  }

  #receive(message: EvaluatorMessage): void {
    this.#reported = message.usage
    this.#checkMemory(message.usage.rssBytes)
    if (message.kind === 'result') this.#takePending()?.resolve(message.result as never)
    else if (message.kind === 'error')
      this.#takePending()?.reject(new ServerError(message.code, message.text))
    else if (message.kind === 'timeout') this.kill(timedOut(this.limits.stepTimeoutMs))
    else if (this.#pending !== undefined) this.#pending.samples = 0
  }

  #sample(onProgress: ((cpuMs: number) => void) | undefined): void {
    const { stepTimeoutMs } = this.limits
    const elapsedMs = ++this.#pending!.samples * SAMPLE_INTERVAL_MS
    if (elapsedMs > START_MS_MAX + WALL_TIME_FACTOR * stepTimeoutMs) this.kill(processFailed('no response'))
    if (this.#reported === undefined || this.#failure !== undefined) return
    // Without /proc, elapsed time stands in for CPU time, and memory is checked only after each step.
    const usage = usageOf(this.#child.pid!)
    const cpuMs = usage === undefined ? elapsedMs : usage.cpuMs - this.#reported.cpuMs
    if (usage !== undefined) this.#checkMemory(usage.rssBytes)
    if (cpuMs > stepTimeoutMs) this.kill(timedOut(stepTimeoutMs))
    if (this.#failure === undefined) onProgress?.(cpuMs)
  }

  #checkMemory(rssBytes: number): void {
    if (rssBytes > this.#rssBytesMax) this.kill(outOfMemory(this.#rssBytesMax))
    else this.onMemory?.(rssBytes)
  }

  #takePending(): PendingStep | undefined {
    const pending = this.#pending
    this.#pending = undefined
    pending?.monitor.cancel()
    return pending
  }
}

function spawnEvaluator(heapBytesMax: number): ChildProcess {
  const { TZ, LD_LIBRARY_PATH } = process.env
  return fork(new URL('./evaluator-main.js', import.meta.url), {
    // Run single-threaded, so that a search uses at most one core and the process priority applies to all of its work.
    execArgv: [
      `--max-old-space-size=${Math.ceil(heapBytesMax / MIB)}`,
      '--max-semi-space-size=4',
      '--single-threaded',
      '--disallow-code-generation-from-strings'
    ],
    // Pass only these variables. The rest of the node's environment may contain secrets, or options that must not apply to the child.
    env: { TZ, LD_LIBRARY_PATH },
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'ignore', 'ipc']
  })
}

function lowerPriority(child: ChildProcess): void {
  try {
    if (child.pid !== undefined)
      setPriority(child.pid, Math.min(getPriority() + NICE_INCREMENT, constants.priority.PRIORITY_LOW))
  } catch {
    // If the operating system rejects the change, the process keeps the node's priority.
  }
}

function processFailed(reason: string): ServerError {
  return new ServerError(
    'AXONIQ-0001',
    `The search process failed (${reason}). Retry the search; if it fails again, check the node's memory and process limits`
  )
}

function timedOut(timeoutMs: number): ServerError {
  return new ServerError(
    'AXONIQ-2511',
    `The query took more than ${timeoutMs} ms to process one batch of events. Simplify the query's paths and patterns, or increase myelin.search.step-timeout`
  )
}

function outOfMemory(bytesMax: number): ServerError {
  return new ServerError(
    'AXONIQ-2002',
    `The search needs more than ${Math.ceil(bytesMax / MIB)} MB of memory. Narrow the query, or increase myelin.search.memory-max`
  )
}
