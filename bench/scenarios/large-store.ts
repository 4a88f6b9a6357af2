import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { zipf } from '../measuring/zipf.js'
import type { Myelin } from '../systems/myelin.js'
import { installed } from '../systems/peer.js'
import { POSTGRESQL } from '../systems/postgresql.js'
import { withSystems } from '../systems/system.js'
import { compareSides, EVENTS_PER_ENTITY, fill, type Workload } from '../workloads.js'

/** Compares sources from a Myelin that has been filled with this many events with those from a PostgreSQL that is filled in the same way. */
export function compareLargeStores(run: Run, myelin: Myelin, events: number): Promise<void> {
  const entities = events / EVENTS_PER_ENTITY
  const distributions = [
    { name: 'skewed', ratioMin: 1, entityOf: zipf(entities) },
    { name: 'uniform', ratioMin: 0.7, entityOf: (uniform: number) => Math.floor(uniform * entities) }
  ]
  return withSystems(installed(run, [POSTGRESQL]), async ([postgres]) => {
    if (postgres === undefined) return
    await fill(postgres, events)
    await postgres.settle()
    const stores = [
      { name: 'Myelin', system: myelin, prepare: () => loadPageCache(myelin.server().directory) },
      {
        name: postgres.name,
        system: postgres,
        prepare: () => loadPageCache(postgres.processes[0]!.directory)
      }
    ]
    // The faster row comes first, because it fills the servers' own caches sooner.
    for (const { name, ratioMin, entityOf } of distributions)
      for (const inFlight of [32, 1]) {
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
        run.atLeast(`rate relative to ${postgres.name}`, ratioOf(own!, peer!, 'perSecond'), ratioMin)
      }
  })
}

/** Reads all of a server's data. Some hosts reclaim idle pages, which would favour the store that was filled or measured last. */
async function loadPageCache(directory: string): Promise<void> {
  // The exit code is ignored, because the server may delete a file meanwhile.
  await once(
    spawn('find', '. -type f -exec cat {} +'.split(' '), { cwd: `${directory}/data`, stdio: 'ignore' }),
    'exit'
  )
}
