import type { BytesClient } from '../../test/support/bytes-client.js'
import { Appender } from '../scenarios/append.js'

const PER_SECOND = 200

/** Sends single-event appends at a fixed rate (open loop) until `end` settles. Returns the p99 latency in milliseconds. */
export async function steadyAppends(clients: readonly BytesClient[], end: Promise<unknown>): Promise<number> {
  const latenciesMs: number[] = []
  const appends: Promise<void>[] = []
  const failures: unknown[] = []
  const append = async (client: BytesClient) => {
    const startedMs = performance.now()
    await new Appender(client, 1).append()
    latenciesMs.push(performance.now() - startedMs)
  }
  const begin = () => {
    const appended = append(clients[appends.length % clients.length]!)
    appends.push(appended.catch(error => void failures.push(error)))
  }
  const timer = setInterval(begin, 1000 / PER_SECOND)
  await end.finally(() => clearInterval(timer))
  await Promise.all(appends)
  if (failures.length > 0) throw failures[0]
  latenciesMs.sort((a, b) => a - b)
  return latenciesMs[Math.floor(latenciesMs.length * 0.99)]!
}
