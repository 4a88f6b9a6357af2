import { type ChildProcess, fork } from 'node:child_process'
import type { Client } from '../../../src/client/index.js'
import { type Clock, DelayedTask, type Reservation, Semaphore } from '../../../src/kernel/index.js'
import { type ErrorCode, overloadError, ServerError } from '../../../src/wire/index.js'
import { Relay, type RelayRequest, type RelayResponse } from './relay.js'

export type ToEraser = RelayResponse | { readonly kind: 'erase'; readonly request: Buffer }

export type FromEraser =
  | RelayRequest
  | { readonly kind: 'hold'; readonly bytes: number }
  | { readonly kind: 'done'; readonly response: Buffer }
  | { readonly kind: 'failed'; readonly error: Error; readonly code: ErrorCode | undefined }

export interface EraserJob {
  /** An encoded `EraseRequest` that has been validated. */
  readonly request: Buffer
  /** Makes the calls of the process, and so limits what it may do. */
  readonly client: Pick<Client, 'call'>
  /** Charged for the events that the process holds, which are outside its heap. */
  readonly memory: Reservation
  readonly signal: AbortSignal
}

export const PROCESSES_MAX = 2
const HEAP_MB_MAX = 384
/** The client sends a preview first, and applications often erase several people in a row. */
const IDLE_MS = 5000

/**
 * Runs erasures in child processes. An erasure parses and searches payloads of any shape, which can take seconds and a gigabyte for one of
 * them. A worker thread would not do, because it can take the node with it when it runs out of memory.
 */
export class Erasers {
  /** At most one request of each context waits here. */
  readonly #permits = new Semaphore(PROCESSES_MAX)
  readonly #idle = new Set<ChildProcess>()
  readonly #retirement: DelayedTask

  constructor(clock: Pick<Clock, 'after'>) {
    this.#retirement = new DelayedTask(clock, () => this.stopIdle())
  }

  /** Resolves with the encoded `EraseResponse`. Rejects with AXONIQ-2002 if the process runs out of memory. */
  run(job: EraserJob): Promise<Buffer> {
    return this.#permits.run(async () => {
      job.signal.throwIfAborted()
      const [child = this.#spawn()] = this.#idle
      this.#idle.delete(child)
      const outcome = await this.#runIn(child, job).catch((error: unknown) => {
        kill(child)
        throw error
      })
      this.#idle.add(child)
      this.#retirement.reschedule(IDLE_MS)
      if (outcome.kind === 'done') return outcome.response
      throw outcome.code === undefined ? outcome.error : new ServerError(outcome.code, outcome.error.message)
    })
  }

  stopIdle(): void {
    this.#retirement.cancel()
    for (const child of this.#idle) kill(child)
    this.#idle.clear()
  }

  /** Rejects if the process cannot be used again. */
  async #runIn(child: ChildProcess, { request, client, memory, signal }: EraserJob) {
    const send = (message: ToEraser) => void child.send(message, () => {})
    const relay = new Relay(client, send)
    const { promise, resolve, reject } = Promise.withResolvers<FromEraser & { kind: 'done' | 'failed' }>()
    // The listener goes at once, so that no later call of the process is made.
    const fail = (error: unknown) => {
      child.off('message', onMessage)
      reject(error)
    }
    const onMessage = (message: FromEraser) => {
      if (message.kind === 'done' || message.kind === 'failed') resolve(message)
      else if (message.kind !== 'hold') relay.receive(message)
      else if (memory.fits(message.bytes)) memory.charge(message.bytes)
      else fail(overloadError(memory, message.bytes))
    }
    const onError = ({ message }: Error) => fail(processFailed(message))
    const onExit = (code: number | null, cause: string | null) => {
      const isOutOfMemory = cause === 'SIGABRT' || cause === 'SIGTRAP'
      fail(isOutOfMemory ? outOfMemory() : processFailed(cause ?? `exit code ${code}`))
    }
    const onAbort = () => fail(signal.reason)
    child.on('message', onMessage).on('error', onError).on('exit', onExit)
    signal.addEventListener('abort', onAbort)
    try {
      // A process that could not be started reports that later.
      if (child.connected) send({ kind: 'erase', request })
      return await promise
    } finally {
      child.off('message', onMessage).off('error', onError).off('exit', onExit)
      signal.removeEventListener('abort', onAbort)
      relay.close()
    }
  }

  #spawn(): ChildProcess {
    const { TZ, LD_LIBRARY_PATH } = process.env
    const child = fork(new URL('./eraser-main.js', import.meta.url), {
      execArgv: [`--max-old-space-size=${HEAP_MB_MAX}`, '--max-semi-space-size=8', '--single-threaded-gc'],
      // The rest of the node's environment may contain secrets, or options that must not apply to the child.
      env: { TZ, LD_LIBRARY_PATH },
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'ignore', 'ipc']
    })
    const forget = () => this.#idle.delete(child)
    return child.on('error', forget).on('exit', forget)
  }
}

/** After a failed spawn there is no pid. `kill` would then signal pid 0, which stands for the node's whole process group. */
function kill(child: ChildProcess): void {
  if (child.pid !== undefined) child.kill('SIGKILL')
}

function processFailed(reason: string): ServerError {
  return new ServerError(
    'AXONIQ-0001',
    `The erasure is not finished, because its process failed (${reason}). Repeat it; if it fails again, check the node's memory and process limits`
  )
}

function outOfMemory(): ServerError {
  return new ServerError(
    'AXONIQ-2002',
    `The erasure is not finished, because it needs more than ${HEAP_MB_MAX} MB of memory for the payloads that it reads. Use "myelin erase"`
  )
}
