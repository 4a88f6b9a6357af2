import { isDeepStrictEqual } from 'node:util'
import type { EventClient } from './event-client.js'
import { until } from './until.js'

/**
 * Polls until the result equals `expected`, or matches it if it is a regular expression. On timeout, rejects with the last result or error.
 */
export async function becomes(what: string, poll: () => unknown, expected: unknown): Promise<void> {
  let last: unknown
  await until(what, async () => {
    try {
      last = await poll()
    } catch (error) {
      last = String(error)
      return false
    }
    return expected instanceof RegExp ? expected.test(String(last)) : isDeepStrictEqual(last, expected)
  }).catch(({ message }: Error) => {
    throw new Error(`${message}. Last result: ${JSON.stringify(last)}`)
  })
}

/**
 * Appends events, retrying if an election makes the append fail. The caller must be the aggregate's only writer, so that a conflict means
 * that an earlier attempt was stored.
 */
export function appendOnce(client: EventClient, ...events: Parameters<EventClient['append']>): Promise<void> {
  const [aggregate, first, count] = events
  let mayBeStored = false
  const append = () =>
    client.append(...events).catch((error: Error) => {
      if (mayBeStored && new RegExp(`expected ${first + count}\\b`).test(error.message)) return
      mayBeStored ||= !error.message.includes('AXONIQ-2000')
      throw error
    })
  return becomes(`events of ${aggregate} are stored`, append, undefined)
}
