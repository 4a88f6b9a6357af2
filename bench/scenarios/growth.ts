import { setTimeout as delay } from 'node:timers/promises'
import { timed } from '../measuring/load.js'
import { quantile, ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { residentMegabytes } from '../measuring/usage.js'
import { Myelin } from '../systems/myelin.js'
import { contextOf, withSystems } from '../systems/system.js'
import {
  compareSystems,
  EVENTS_PER_ENTITY,
  fill,
  STORED_EVENTS,
  WORKLOADS,
  type Workload
} from '../workloads.js'
import { compareLargeStores } from './large-store.js'

const RATIO_MAX = 1.5
const FILL_RATIO_MIN = 0.7
/** Time for the checkpoints and index merges that follow the filling. */
const QUIESCE_MS = 15_000
const ACTIVE_AGGREGATES = 1000

/** Compares a DCB context of 10 million events with one of 100,000, and with PostgreSQL. */
export function growth(run: Run): Promise<void> {
  return compareSizes(run, false, [WORKLOADS['source-32'], WORKLOADS.replay, WORKLOADS['append-64']])
}

/** Like `growth`, for a classic context. It relies on the index cache and the aggregate filter (docs/reference/capacity.md). */
export function classicGrowth(run: Run): Promise<void> {
  const readAgain: Workload = {
    ...WORKLOADS['aggregate-32'],
    title: 'read a recently read aggregate, 32 in flight',
    loop: client => () => client.source!(Math.floor(Math.random() * ACTIVE_AGGREGATES), EVENTS_PER_ENTITY)
  }
  return compareSizes(run, true, [readAgain, WORKLOADS['classic-replay'], WORKLOADS['classic-append-64']])
}

function compareSizes(run: Run, classic: boolean, workloads: readonly Workload[]): Promise<void> {
  const sizes = [STORED_EVENTS, run.overrides.events ?? 10_000_000]
  const context = contextOf({ classic })
  const names = sizes.map(size => `${size.toLocaleString('en')} events`)
  const starts = names.map(name => () => Myelin.start({ name, contexts: [context] }))
  if (sizes[1]! <= STORED_EVENTS) throw new Error(`--events must be more than ${STORED_EVENTS}`)
  return withSystems(starts, async systems => {
    await fill(systems[0]!, sizes[0]!, { classic })
    const rates = await fill(systems[1]!, sizes[1]!, { classic })
    const ends = [rates.slice(0, 3), rates.slice(-3)].map(tenths => [{ perSecond: quantile(tenths, 0.5) }])
    const [first, last] = run.record('filling the large store, first and last 30%', [
      { name: 'first', samples: ends[0]! },
      { name: 'last', samples: ends[1]! }
    ])
    run.atLeast('rate at the end, relative to the start', ratioOf(last!, first!, 'perSecond'), FILL_RATIO_MIN)
    await delay(QUIESCE_MS)
    // The restarts below undo the warm-up that this gives to the large store alone.
    if (!classic) await compareLargeStores(run, systems[1]!, sizes[1]!)

    const restarts = systems.map(system => ({
      name: system.name,
      async measure() {
        await system.server().stop('SIGKILL')
        return timed(() => system.startNode(0).then(() => system.waitUntilServing(0, context)))
      }
    }))
    const [small, large] = await run.compare('start after kill -9', restarts, { warmUpSeconds: 0 })
    run.atMost('relative to the small store', ratioOf(large!, small!, 'elapsedMs'), RATIO_MAX)

    for (const workload of workloads) {
      // A classic context builds its aggregate filter during the first appends.
      const [small, large] = await compareSystems(run, systems, workload, {
        seconds: 1,
        warmUpSeconds: classic ? 12 : 2
      })
      run.atMost('main thread relative to the small store', ratioOf(large!, small!, 'mainMicros'), RATIO_MAX)
    }
    run.record(
      'resident memory',
      systems.map(({ name, pids }) => ({ name, samples: [{ megabytes: residentMegabytes(pids) }] }))
    )
  })
}
