import { once } from 'node:events'
import { MessageChannel, Worker } from 'node:worker_threads'
import type { ObjectEntry, ObjectStore } from '../../../src/storage/index.js'
import type { S3Options } from './properties.js'
import type { S3Limits, S3Requests } from './s3-requests.js'
import type { WorkerCall, WorkerData, WorkerReply } from './worker-main.js'

const LIMITS: S3Limits = { attemptsMax: 6, firstRetryMs: 500, silenceMs: 30_000, attemptMs: 180_000 }
/**
 * The worker ends after this long without a request, which frees its memory. It outlasts a schedule of every minute, because loading the
 * SDK takes more CPU time than such a backup.
 */
const IDLE_MS = 90_000

/** Runs `S3Requests` in a worker thread, so that loading the SDK, checksums and TLS do not delay the node's clients. */
export class S3Store implements ObjectStore {
  readonly scheme = 's3'
  #thread: { readonly worker: Worker; readonly failed: AbortSignal } | undefined
  /** At most one for each concurrent `put`. A new buffer for each would wait in the worker for a full garbage collection. */
  readonly #spareBuffers: SharedArrayBuffer[] = []
  #calls = 0
  /** The SDK reads a file with credentials only once, so a worker that has had an error ends as soon as it is idle. */
  #hasFailed = false
  #idleTimer: NodeJS.Timeout | undefined

  constructor(
    private readonly entry: URL,
    private readonly options: S3Options,
    private readonly limits = LIMITS
  ) {}

  get(url: string, bytesMax: number, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#call('get', { url, bytesMax }, signal)
  }

  async put(url: string, content: Uint8Array, signal: AbortSignal): Promise<void> {
    const spare = this.#spareBuffers.pop()
    const buffer = spare && spare.byteLength >= content.length ? spare : new SharedArrayBuffer(content.length)
    const shared = new Uint8Array(buffer, 0, content.length)
    shared.set(content)
    await this.#call('put', { url, content: shared }, signal)
    // After a failure, the worker may still be reading it.
    this.#spareBuffers.push(buffer)
  }

  delete(url: string, signal: AbortSignal): Promise<void> {
    return this.#call('delete', { url }, signal)
  }

  async *list(url: string, signal: AbortSignal): AsyncGenerator<ObjectEntry> {
    let cursor: string | undefined
    do {
      const page = await this.#call('list', { url, cursor }, signal)
      yield* page.entries
      cursor = page.cursor
    } while (cursor !== undefined)
  }

  /** Each call has a channel of its own, which keeps the process alive. Closing it cancels the request. */
  async #call<Method extends keyof S3Requests>(
    method: Method,
    request: Parameters<S3Requests[Method]>[0],
    signal: AbortSignal
  ): Promise<Awaited<ReturnType<S3Requests[Method]>>> {
    signal.throwIfAborted()
    this.#thread ??= this.#spawn()
    const { worker, failed } = this.#thread
    const { port1, port2 } = new MessageChannel()
    const ended = AbortSignal.any([signal, failed])
    clearTimeout(this.#idleTimer)
    this.#calls++
    try {
      worker.postMessage({ method, request, port: port2 } satisfies WorkerCall, [port2])
      const [reply] = (await once(port1, 'message', { signal: ended })) as [WorkerReply]
      if ('result' in reply) return reply.result as never
      this.#hasFailed = true
      throw new Error(reply.error)
    } catch (error) {
      throw ended.reason ?? error
    } finally {
      port1.close()
      if (--this.#calls === 0) this.#onIdle()
    }
  }

  #onIdle(): void {
    if (this.#hasFailed) this.#endWorker()
    else this.#idleTimer = setTimeout(() => this.#endWorker(), IDLE_MS).unref()
  }

  #spawn(): { worker: Worker; failed: AbortSignal } {
    const worker = new Worker(this.entry, {
      name: 's3',
      workerData: { options: this.options, limits: this.limits } satisfies WorkerData,
      // The SDK would print advice for developers.
      execArgv: ['--no-warnings'],
      resourceLimits: { maxYoungGenerationSizeMb: 4 }
    })
    const failed = new AbortController()
    worker.on('error', error => {
      if (this.#thread?.worker === worker) this.#thread = undefined
      failed.abort(error)
    })
    worker.unref()
    return { worker, failed: failed.signal }
  }

  #endWorker(): void {
    void this.#thread?.worker.terminate()
    this.#spareBuffers.length = 0
    this.#thread = undefined
    this.#hasFailed = false
  }
}
