import { type Clock, TIMED_OUT, withTimeout } from '../../src/kernel/index.js'
import { statusOf } from '../../src/wire/grpc/index.js'
import type { HttpResponse } from '../../src/wire/index.js'

/** Comments make the headers go out, and then keep proxies from closing a quiet stream. */
const QUIET_MS = { first: 1000, later: 15_000 }

/** An answer of server-sent events. An error decides the status while nothing is sent; later it becomes the event `error`. */
export function eventStream(events: AsyncGenerator<string>, clock: Clock): HttpResponse {
  return {
    type: 'text/event-stream',
    headers: { 'Cache-Control': 'no-store', 'X-Accel-Buffering': 'no' },
    body: keptAlive(events, clock)
  }
}

export function serverEvent(data: string, name?: string): string {
  return `${name === undefined ? '' : `event:${name}\n`}data:${data.replace(/\r\n?|\n/g, '\ndata:')}\n\n`
}

export function errorEvent(error: unknown): string {
  return serverEvent(statusOf(error).description, 'error')
}

async function* keptAlive(events: AsyncGenerator<string>, clock: Clock): AsyncGenerator<string> {
  let hasBegun = false
  let next: Promise<IteratorResult<string>> | undefined
  try {
    for (; ; hasBegun = true) {
      const timeoutMs = hasBegun ? QUIET_MS.later : QUIET_MS.first
      const result = await withTimeout({ clock, timeoutMs }, () => (next ??= events.next()))
      if (result === TIMED_OUT) yield ':\n\n'
      else if (result.done) return
      else {
        next = undefined
        yield result.value
      }
    }
  } catch (error) {
    if (!hasBegun) throw error
    yield errorEvent(error)
  } finally {
    await events.return(undefined)
  }
}
