import { closedLoop, type Load } from '../measuring/load.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import { installed } from '../systems/peer.js'
import { POSTGRESQL } from '../systems/postgresql.js'
import { keyOf } from '../systems/sample-event.js'
import { type System, withSystems } from '../systems/system.js'
import {
  type Application,
  hasEmmett,
  onEmmett,
  onMyelin,
  onPostgres
} from '../systems/typescript-applications.js'
import { EVENTS_PER_ENTITY, newEntities, warmUp } from '../workloads.js'

/** The lowest acceptable rates, relative to Emmett without the cache, and to PostgreSQL with it. */
const ROWS = [
  { title: 'decisions, 32 callers', callers: 32, toEmmett: 2, toPostgres: 1 },
  { title: 'decisions, 1 caller', callers: 1, toEmmett: 1.25, toPostgres: 1 }
]

interface Side {
  readonly name: string
  readonly system: System
  start(): Promise<Application>
}

/** Compares a TypeScript application on Myelin with the same one on PostgreSQL, written by hand and with Emmett. */
export async function typescript(run: Run): Promise<void> {
  const [startDatabase] = installed(run, [POSTGRESQL])
  if (startDatabase === undefined) return
  await withMyelin({ contexts: ['default'] }, myelin =>
    withSystems([startDatabase], async databases => {
      const database = databases[0]!
      const servers = [myelin.server().address]
      const emmett = { name: 'PostgreSQL, Emmett', system: database, start: () => onEmmett(database.url) }
      const sides: Side[] = [
        { name: 'PostgreSQL', system: database, start: () => onPostgres(database.url) },
        ...(hasEmmett(run) ? [emmett] : []),
        { name: 'Myelin', system: myelin, start: () => onMyelin({ servers }) },
        {
          name: 'Myelin, with the cache',
          system: myelin,
          start: () => onMyelin({ servers, entityCache: { maxBytes: 64 * 1024 * 1024 } })
        },
        {
          name: 'Myelin, with grpc-js',
          system: myelin,
          start: () => onMyelin({ servers, transport: 'grpc-js' })
        },
        { name: 'Myelin, with keys', system: myelin, start: () => onMyelin({ servers }, { hasKeys: true }) }
      ]
      await withSystems(
        sides.map(({ start }) => start),
        applications => compareRows(run, sides, applications)
      )
    })
  )
}

async function compareRows(run: Run, sides: readonly Side[], applications: readonly Application[]) {
  const schedule = run.schedule({ rounds: 9 })
  for (const { title, callers, toEmmett, toPostgres } of ROWS) {
    const subjects = []
    for (const [i, { name, system }] of sides.entries()) {
      const load = { operation: transfersOf(applications[i]!), inFlight: callers, pids: system.pids }
      // Both rows run the same code, and this is the quicker way to get it optimized.
      if (callers > 1) await warmUp(load, schedule.warmUpSeconds)
      subjects.push({ name, measure: (seconds: number) => closedLoop(load, seconds) })
    }
    const series = await run.compare(title, subjects, schedule)
    const check = (name: string, baseName: string, min: number) => {
      const [own, base] = [name, baseName].map(wanted => series.find(each => each.name === wanted))
      if (own && base)
        run.atLeast(`"${name}" relative to "${baseName}"`, ratioOf(own, base, 'perSecond'), min)
    }
    check('Myelin', 'PostgreSQL, Emmett', toEmmett)
    check('Myelin, with the cache', 'PostgreSQL', toPostgres)
  }
}

/** Gives each caller an account of its own, and a new one once that has ten transfers. */
function transfersOf(application: Application): Load['operation'] {
  const callers: { account: string; transfers: number }[] = []
  return loop => {
    if ((callers[loop]?.transfers ?? EVENTS_PER_ENTITY) === EVENTS_PER_ENTITY)
      callers[loop] = { account: keyOf(newEntities(1)), transfers: 0 }
    const caller = callers[loop]!
    return application.transfer(caller.account, caller.transfers++)
  }
}
