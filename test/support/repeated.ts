import { isDeepStrictEqual } from 'node:util'
import { until } from './cluster-processes.js'
import type { EventClient } from './event-client.js'

/** Asks until the answer equals `wanted`, or matches it if that is a pattern. Rejects with the last answer or error. */
export async function becomes(what: string, ask: () => unknown, wanted: unknown): Promise<void> {
  let last: unknown
  await until(what, async () => {
    try {
      last = await ask()
    } catch (error) {
      last = String(error)
      return false
    }
    return wanted instanceof RegExp ? wanted.test(String(last)) : isDeepStrictEqual(last, wanted)
  }).catch(({ message }: Error) => {
    throw new Error(`${message}. The last answer: ${JSON.stringify(last)}`)
  })
}

/** Repeats an append that an election fails. For the only writer of an aggregate: a conflict then means that an earlier try was stored. */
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
