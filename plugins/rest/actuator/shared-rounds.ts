import { coalesced, systemClock, systemScheduler } from '../../../src/kernel/index.js'

type Render<Data, Result> = (data: Data) => Result | Promise<Result>

/** A round serves many callers, so it takes turns of its own. */
const OWNER = '<actuator>'

/** Calls `visit` with each item, in as many turns of the scheduler as that takes. */
export function forEachInTurns<T>(items: Iterable<T>, visit: (item: T) => void): Promise<void> {
  return systemScheduler.forEach(OWNER, items, visit)
}

/**
 * Serves routes that need no credentials and could be flooded. Concurrent requests share a round, which calls `collect` once and then
 * renders one response per distinct `key`, one after the other. Rounds never overlap, and are followed by a cooldown; see `coalesced`.
 * The key must identify both the response and what its caller may see.
 */
export function sharedRounds<Data, Result>(
  collect: () => Promise<Data>
): (key: string, render: Render<Data, Result>) => Promise<Result> {
  let waiting = new Map<string, Render<Data, Result>>()
  const runRound = async () => {
    const renders = waiting
    waiting = new Map()
    const data = await collect()
    const results = new Map<string, Result>()
    for (const [key, render] of renders)
      results.set(key, await systemScheduler.call(() => render(data), OWNER))
    return results
  }
  const nextRound = coalesced(systemClock, runRound, { isSerial: true })
  return async (key, render) => {
    waiting.set(key, render)
    return (await nextRound()).get(key) as Result
  }
}
