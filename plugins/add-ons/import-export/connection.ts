import { setMaxListeners } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import { type Client, ConnectionError, MyelinError, type Rpc } from '../../../src/client/index.js'
import { escapeLine } from '../../../src/kernel/index.js'

/** Lost connections, elections, stopping nodes, overload and unknown outcomes. Every call of an import is safe to repeat. */
const TRANSIENT_CODES = new Set(
  [1100, 1400, 1500, 1900, 2100, 3001, 6000, 10003].map(number => `AXONIQ-${number}`)
)
/** No token, no permission, no such method, and the wrong kind of context. */
const DEFINITE_CODES = new Set(['AXONIQ-1000', 'AXONIQ-1001', 'AXONIQ-1002', 'AXONIQ-2311'])
const PROBES_MAX = 4
const PROBE_INTERVAL_MS = 300
const BRIEF_TRY_MS_MAX = 30_000
const BACKOFF_MS_MIN = 50
const BACKOFF_MS_MAX = 2000

export interface ConnectionOptions {
  readonly signal: AbortSignal
  /** Called before each retry. */
  readonly onRetry: (message: string) => void
  /** How long to retry without progress. */
  readonly retryMsMax?: number
  /** How long an attempt may go without progress before it is repeated. */
  readonly idleMsMax?: number
}

/** A failure of a call that retrying has not resolved. Its message names the server. */
export class CallError extends Error {
  constructor(
    connection: string,
    override readonly cause: MyelinError
  ) {
    super(escapeLine(`${connection}: ${cause.message} (${cause.code})`))
  }
}

/** A client of one context, whose calls outlast elections and restarts. */
export class Connection {
  constructor(
    /** Identifies the context and its server in messages. */
    readonly name: string,
    readonly client: Client,
    private readonly options: ConnectionOptions
  ) {}

  get signal(): AbortSignal {
    return this.options.signal
  }

  /** Yields the items of `attempt`, and repeats it after a transient error. It must continue after the last item that it has yielded. */
  async *resuming<T>(attempt: (signal: AbortSignal) => AsyncIterable<T>): AsyncGenerator<T> {
    const { signal, onRetry, retryMsMax = 120_000, idleMsMax = 60_000 } = this.options
    let deadlineMs = Number.POSITIVE_INFINITY
    for (let backoffMs = BACKOFF_MS_MIN; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
      signal.throwIfAborted()
      const calls = new AbortController()
      setMaxListeners(0, calls.signal)
      const abort = () => calls.abort(signal.reason)
      signal.addEventListener('abort', abort)
      const idle = setTimeout(
        () => calls.abort(new ConnectionError(`No response within ${idleMsMax / 1000} s`)),
        idleMsMax
      )
      let hasProgressed = false
      try {
        for await (const item of attempt(calls.signal)) {
          hasProgressed = true
          yield item
          idle.refresh()
        }
        return
      } catch (error) {
        signal.throwIfAborted()
        if (!(error instanceof MyelinError)) throw error
        // A server may end a working stream with any error, for example because it was read too slowly.
        if (hasProgressed) [deadlineMs, backoffMs] = [Number.POSITIVE_INFINITY, BACKOFF_MS_MIN]
        else if (!isTransient(error) || performance.now() >= deadlineMs) throw new CallError(this.name, error)
        deadlineMs = Math.min(deadlineMs, performance.now() + retryMsMax)
        onRetry(`Retrying ${this.name}: ${error.message}`)
      } finally {
        clearTimeout(idle)
        signal.removeEventListener('abort', abort)
        calls.abort(ENDED)
      }
      await delay(backoffMs, undefined, { signal }).catch(() => {})
    }
  }

  /** Repeats `attempt` after transient errors, and returns its result. */
  async retrying<T>(attempt: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const [result] = await responsesOf(
      this.resuming(async function* (signal) {
        yield await attempt(signal)
      })
    )
    return result as T
  }

  /**
   * Makes a call that the server may not support or permit, and returns its refusal instead of throwing it. Servers report passing failures
   * with a generic code too, so such a refusal counts only if it recurs.
   */
  async probe<T>(call: () => Promise<T>): Promise<T | CallError> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await call()
      } catch (error) {
        if (!isRefusal(error)) throw error
        if (attempt === PROBES_MAX || DEFINITE_CODES.has(error.cause.code)) return error
        await delay(PROBE_INTERVAL_MS)
      }
    }
  }

  /**
   * Makes a call with an empty request, which is expected to fail on many servers and in many ways, some of which look transient. Returns
   * undefined if it fails a few times in a row.
   */
  async tryBriefly<Request, Response>(rpc: Rpc<Request, Response>): Promise<Response[] | undefined> {
    const signal = AbortSignal.any([this.signal, AbortSignal.timeout(BRIEF_TRY_MS_MAX)])
    for (let attempt = 1; ; attempt++) {
      try {
        return await responsesOf(this.client.call(rpc, [{}], { signal }))
      } catch (error) {
        if (attempt === PROBES_MAX || signal.aborted || DEFINITE_CODES.has((error as MyelinError).code))
          return undefined
        await delay(PROBE_INTERVAL_MS)
      }
    }
  }

  /** Makes a call with one request, and returns all of its responses. */
  list<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: Partial<NoInfer<Request>>
  ): Promise<Response[]> {
    return this.retrying(signal => responsesOf(this.client.call(rpc, [request], { signal })))
  }

  /** Makes a unary call. */
  async get<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: Partial<NoInfer<Request>>
  ): Promise<Response> {
    return (await this.list(rpc, request))[0]!
  }

  /** Like `list`, with encoded messages. */
  listEncoded({ path }: { readonly path: string }, request: Buffer): Promise<Buffer[]> {
    return this.retrying(signal => responsesOf(this.client.call(path, [request], { signal })))
  }
}

/** Cancels the calls that an attempt has left open. It is shared, because creating an error for each attempt is slow. */
const ENDED = new Error('The attempt has ended')

/** Returns whether an error is a server's refusal of a call. */
export function isRefusal(error: unknown): error is CallError {
  return error instanceof CallError && !isTransient(error.cause)
}

/** Returns whether a call has failed for lack of a token or of a permission. */
export function isDenial({ cause }: CallError): boolean {
  return cause.code === 'AXONIQ-1000' || cause.code === 'AXONIQ-1001'
}

/** Calls `action` for each item, with at most `concurrency` calls in progress. Starts no more once one has failed. */
export async function forEachConcurrently<T>(
  items: readonly T[],
  concurrency: number,
  action: (item: T, index: number) => Promise<void>
): Promise<void> {
  let next = 0
  const work = async () => {
    while (next < items.length) await action(items[next]!, next++)
  }
  await Promise.all(Array.from({ length: concurrency }, work)).finally(() => {
    next = items.length
  })
}

function isTransient({ code, message }: MyelinError): boolean {
  // A DCB context refuses DCB calls while its tag index catches up with events of the aggregate API.
  return TRANSIENT_CODES.has(code) || (code === 'AXONIQ-2311' && message.includes('is being converted'))
}
