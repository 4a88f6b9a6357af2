import { coalesced, systemClock } from '../../../src/kernel/index.js'
import { TimeSlice } from './time-slice.js'

type Render<Data, Result> = (data: Data, slice: TimeSlice) => Result | Promise<Result>

/**
 * Serves routes that need no credentials and could be flooded. Concurrent requests share a round, which calls `collect` once and then
 * renders one response per distinct `key`, one after the other. Rounds never overlap, and are followed by a cooldown; see `coalesced`.
 * The key must identify both the response and what its caller may see.
 */
export function sharedRounds<Data, Result>(
  collect: (slice: TimeSlice) => Promise<Data>
): (key: string, render: Render<Data, Result>) => Promise<Result> {
  let waiting = new Map<string, Render<Data, Result>>()
  const runRound = async () => {
    const renders = waiting
    waiting = new Map()
    const slice = new TimeSlice()
    const data = await collect(slice)
    const results = new Map<string, Result>()
    for (const [key, render] of renders) {
      if (slice.isOver) await slice.next()
      results.set(key, await render(data, slice))
    }
    return results
  }
  const nextRound = coalesced(systemClock, runRound, { isSerial: true })
  return async (key, render) => {
    waiting.set(key, render)
    return (await nextRound()).get(key) as Result
  }
}
