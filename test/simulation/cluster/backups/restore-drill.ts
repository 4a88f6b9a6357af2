import { restoreIntoCluster } from '../../../../plugins/add-ons/backup/restore-into-cluster.js'
import { reasonOf } from '../../../../src/kernel/index.js'
import { StorageCorruptionError } from '../../../../src/storage/index.js'
import { openDirectory } from '../../../plugins/add-ons/backup/directory-backups.js'
import { mounted } from '../../../support/mounted-file-system.js'
import { between, pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import { EntityClient, readEntity } from '../clients/entity-client.js'
import { replicaOn } from '../clients/routing.js'
import { EVENTS_DIRECTORY } from '../machines/disks.js'
import type { Machine } from '../machines/machine.js'
import type { Server } from '../machines/server.js'
import type { Operator } from '../operator/operator.js'
import { idIn, secretsIn } from '../oracle/event-parser.js'
import { createBackup } from './backup-job.js'
import type { ParsedContext } from './backup-parser.js'
import { BACKUP_LOCATION, DAILY, NODE_DIRECTORIES } from './backup-volume.js'

const RESTORED = 'restored'

interface Source {
  readonly machine: Machine
  readonly folder: string
  readonly context: ParsedContext
}

/**
 * Restores a context from a random backup into the healthy cluster under a new name, and reads it on every node. Must run after the final
 * audit, because the other checks would mistake the restored events for copies of the originals.
 */
export async function rehearseRestore(operator: Operator): Promise<void> {
  const { world, random, console } = operator
  const { nodes } = world.mostUpToDate!.metadata
  const machines = nodes.map(({ name }) => world.machine(name))
  await requireCurrentBackup(operator, pick(random, machines).serving!)
  const sources = world.machines.flatMap(machine =>
    machine.backupVolume.backups.flatMap(({ folder, contexts }) =>
      contexts.map(context => ({ machine, folder, context }))
    )
  )
  if (sources.length === 0) return
  const source = pick(random, sources)
  const target = world.leaderOf('_admin')!
  const dcbContext = await restore(source, target)
  if (dcbContext === undefined) return
  const roles = nodes.map(({ name }) => ({ node: name, role: 'PRIMARY' }))
  const outcome = await console.send(
    `create ${RESTORED} from ${source.context.name} in ${source.folder} on ${source.machine.name}`,
    ({ administration }) => administration.createContext({ context: RESTORED, roles, dcbContext }),
    target
  )
  demand(outcome === 'done', 'restorable backup', () => console.lastError)
  // Keeps faults off if a bit could flip in the only restored copy of an event.
  world.isCalm = world.has('bitFlips')
  await world.sleep(between(random, 0, 3000))
  await operator.restoreHealth()
  for (const machine of machines) await checkRestored(machine.serving!, source)
  const client = new EntityClient(world, random)
  await console.retry(`append to ${RESTORED}`, () => client.handleCommand(RESTORED, world.randomId()))
}

/** Requires a current backup, because one that always reported itself as not current would pass every other check. */
async function requireCurrentBackup({ world, console }: Operator, server: Server): Promise<void> {
  const report = await createBackup(console, server, {
    folder: `${DAILY}/${world.randomId()}`,
    storedOnly: true
  })
  demand(
    report?.current === true,
    'current backup',
    () =>
      `${server.name} failed to take a current backup in a healthy cluster: ${report?.warnings ?? console.lastError}`
  )
}

/**
 * Runs `myelin backup restore --into-cluster --as`. Resolves with whether the context is a DCB context, or with undefined if a corrupt
 * backup was correctly rejected.
 */
async function restore({ machine, folder, context }: Source, { machine: target }: Server) {
  const volumes = mounted(target.disks.events, BACKUP_LOCATION, machine.backupVolume.fs)
  // The simulated file system has no empty directories.
  const fs = { ...volumes, exists: async (path: string) => path === EVENTS_DIRECTORY || volumes.exists(path) }
  const what = `${context.name} in ${folder} on ${machine.name}`
  const stores = await restoreIntoCluster({
    fs,
    ...(await openDirectory(fs, folder)),
    names: new Map([[context.name, RESTORED]]),
    target: { directories: NODE_DIRECTORIES, suffix: '.events', usedPaths: [], freeBytesMin: 0 }
  }).catch((error: unknown) => {
    const isRefused = !context.isIntact && error instanceof StorageCorruptionError
    demand(isRefused, 'restorable backup', () => `${what} cannot be restored: ${reasonOf(error)}`)
  })
  demand(context.isIntact || !stores, 'restorable backup', () => `${what} is corrupt but was restored`)
  return stores?.[0]?.dcb
}

async function checkRestored(server: Server, { context, folder, machine }: Source): Promise<void> {
  const { world } = machine
  const require = (holds: boolean, what: string) =>
    demand(
      holds,
      'restorable backup',
      () => `${folder} of ${machine.name}, restored on ${server.name}, ${what}`
    )
  const eventOf = (bytes: Buffer) => world.ledger.events[idIn(bytes)!]!
  const result = await world.request(server, async () => {
    const replica = replicaOn(server, RESTORED)!
    const { store } = replica
    await store.caughtUp()
    const cursor = store.state.segments.cursor(store.firstToken())
    const served: Buffer[] = []
    for (let batch = await cursor.next(1000, 2 ** 20); batch.events.length > 0;) {
      served.push(...batch.events)
      batch = await cursor.next(1000, 2 ** 20)
    }
    cursor.close()
    for (const [id, token] of context.tokens) {
      const event = world.ledger.events[id]!
      const bytes = served[token - store.firstToken()]
      require(bytes !== undefined && eventOf(bytes) === event, `is missing ${event} at token ${token}`)
      require(secretsIn(bytes!).includes(id) ||
        event.transformation !== 'none', `has lost the content of ${event}`)
    }
    // The restored context delivers the events that were still scheduled.
    const extra = served.slice(context.tokens.size).find(bytes => eventOf(bytes).entity !== '')
    require(extra === undefined, `has ${extra && eventOf(extra)}, which is not in the backup`)
    const events = served.map(eventOf)
    for (const { entity } of events.filter(({ entity, sequence }) => entity !== '' && sequence === 0)) {
      const { found } = await readEntity(replica, entity)
      const expected = events.filter(event => event.entity === entity)
      require(found.map(({ event }) => idIn(event)).join() ===
        expected
          .map(({ id }) => id)
          .join(), `returned ${found.length} of the ${expected.length} events of ${entity}`)
    }
  })
  if (!result.isOk) require(false, `cannot be read: ${reasonOf(result.error)}`)
}
