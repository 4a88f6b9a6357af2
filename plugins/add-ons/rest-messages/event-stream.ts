import {
  type Clock,
  type ContentDescription,
  type HttpResponse,
  MyelinError,
  type Reservation,
  TIMED_OUT,
  withTimeout
} from '../../../src/plugin-api.js'
import { jsonChunks } from './json-chunks.js'

/** Idle time before an SSE comment is sent. The first comment flushes the headers; later comments keep proxies from closing the stream. */
const IDLE_MS = { first: 1000, later: 15_000 }

/**
 * Returns a response that streams server-sent events. If an error occurs before the first chunk, it determines the HTTP status. Later
 * errors are sent as `error` events.
 */
export function sseResponse(events: AsyncGenerator<string>, clock: Clock): HttpResponse<never> {
  return {
    type: 'text/event-stream',
    headers: { 'Cache-Control': 'no-store', 'X-Accel-Buffering': 'no' },
    body: withKeepAlive(events, clock)
  }
}

/** Describes the response of `sseResponse` for the OpenAPI document. */
export function describeSse(description: string, example: string): ContentDescription {
  return {
    description: `${description} A failure ends the stream with an \`error\` event.`,
    type: 'text/event-stream',
    schema: { type: 'string' },
    example
  }
}

/** Formats one server-sent event, with `name` as its event type if given. */
export function formatSse(data: string, name?: string): string {
  return `${name === undefined ? '' : `event:${name}\n`}data:${data.replace(/\r\n?|\n/g, '\ndata:')}\n\n`
}

/** Yields one server-sent event whose data is `value` as JSON. `fields` are complete lines that precede the data. */
export function jsonSse(value: unknown, memory: Reservation, fields = ''): Iterable<string> {
  return jsonChunks(value, memory, `${fields}data:`, '\n\n')
}

/**
 * Yields the chunks of each message, until `isDone` returns true for the number so far. A message is charged only until the next one is requested, so
 * routes must use this instead of `for await`, whose suspended frame would retain the message while it waits for the next one.
 */
export async function* chunksOfEach(
  messages: AsyncIterable<Buffer>,
  toChunks: (message: Buffer) => Iterable<string> | AsyncIterable<string>,
  isDone: (count: number) => boolean = () => false
): AsyncGenerator<string> {
  const iterator = messages[Symbol.asyncIterator]()
  async function* chunksOfNext(): AsyncGenerator<string, boolean> {
    const { done, value } = await iterator.next()
    if (!done) yield* toChunks(value)
    return !done
  }
  try {
    for (let count = 0; !isDone(count); count++) if (!(yield* chunksOfNext())) return
  } finally {
    await iterator.return?.()
  }
}

/** Formats an error as a server-sent event of type `error`. */
export function formatSseError(error: unknown): string {
  const code = error instanceof MyelinError ? `[${error.code}] ` : ''
  return formatSse(`${code}${(error as Error).message}`, 'error')
}

async function* withKeepAlive(events: AsyncGenerator<string>, clock: Clock): AsyncGenerator<string> {
  let hasStarted = false
  let next: Promise<IteratorResult<string>> | undefined
  try {
    for (; ; hasStarted = true) {
      const timeoutMs = hasStarted ? IDLE_MS.later : IDLE_MS.first
      const result = await withTimeout({ clock, timeoutMs }, () => (next ??= events.next()))
      if (result === TIMED_OUT) yield ':\n\n'
      else if (result.done) return
      else {
        next = undefined
        yield result.value
      }
    }
  } catch (error) {
    if (!hasStarted) throw error
    yield formatSseError(error)
  } finally {
    await events.return(undefined)
  }
}
