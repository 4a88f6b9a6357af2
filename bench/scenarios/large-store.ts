import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { zipf } from '../measuring/zipf.js'
import type { Myelin } from '../systems/myelin.js'
import { installed } from '../systems/peer.js'
import { POSTGRESQL } from '../systems/postgresql.js'
import { type System, withSystems } from '../systems/system.js'
import { compareSides, EVENTS_PER_ENTITY, fill, type Workload } from '../workloads.js'

/** The limits for the rate relative to PostgreSQL, by the number of sources in flight. */
const RATIOS_MIN = { skewed: { 32: 1, 1: 0.8 }, uniform: { 32: 0.7, 1: 0.4 } }

/**
 * Compares sources from a Myelin that has been filled with this many events with those from a PostgreSQL that is filled in the same way,
 * and whose buffers have the size of Myelin's read cache.
 */
export function compareLargeStores(run: Run, myelin: Myelin, events: number): Promise<void> {
  const entities = events / EVENTS_PER_ENTITY
  const skewed = zipf(entities)
  const distributions = [
    { name: 'skewed', entityOf: skewed },
    { name: 'uniform', entityOf: (uniform: number) => Math.floor(uniform * entities) }
  ] as const
  return withSystems(installed(run, [POSTGRESQL]), async ([postgres]) => {
    if (postgres === undefined) return
    await fill(postgres, events)
    await postgres.settle()
    await postgres.resizeBuffers(await readCacheBytes(myelin))
    const stores = [
      { name: 'Myelin', system: myelin, prepare: () => loadPageCache(myelin.server().directory) },
      {
        name: postgres.name,
        system: postgres,
        prepare: () => loadPageCache(postgres.processes[0]!.directory)
      }
    ]
    // The skewed rows come first, and need a cache that has learned what is popular. For the others, any full cache is as good as another.
    for (const { system, prepare } of stores) {
      await prepare()
      await warmCache(system, entities, skewed)
    }
    for (const { name, entityOf } of distributions)
      for (const inFlight of [32, 1] as const) {
        const workload: Workload = {
          title: `source in ${events / 1e6} million events, ${name}, ${inFlight} in flight`,
          inFlight,
          loop: client => () => client.source!(entityOf(Math.random()), EVENTS_PER_ENTITY)
        }
        const sides = stores.map(store => ({ ...store, workload }))
        const [own, peer] = await compareSides(run, workload.title, sides, {
          rounds: 5,
          seconds: 1.5,
          warmUpSeconds: 4
        })
        run.atLeast(
          `rate relative to ${postgres.name}`,
          ratioOf(own!, peer!, 'perSecond'),
          RATIOS_MIN[name][inFlight]
        )
      }
  })
}

async function readCacheBytes(myelin: Myelin): Promise<number> {
  const response = await fetch(`${myelin.server().url}/actuator/metrics/myelin.read.cache.limit`)
  const { measurements } = (await response.json()) as { measurements: { value: number }[] }
  return measurements[0]!.value
}

async function warmCache(
  system: System,
  sources: number,
  entityOf: (uniform: number) => number
): Promise<void> {
  const client = await system.connect()
  let left = sources
  const loop = async () => {
    while (left-- > 0) await client.source!(entityOf(Math.random()), EVENTS_PER_ENTITY)
  }
  await Promise.all(Array.from({ length: 32 }, loop)).finally(() => client.close())
}

/** Reads all of a server's data. Some hosts reclaim idle pages, which would favour the store that was filled or measured last. */
async function loadPageCache(directory: string): Promise<void> {
  // The exit code is ignored, because the server may delete a file meanwhile.
  await once(
    spawn('find', '. -type f -exec cat {} +'.split(' '), { cwd: `${directory}/data`, stdio: 'ignore' }),
    'exit'
  )
}
