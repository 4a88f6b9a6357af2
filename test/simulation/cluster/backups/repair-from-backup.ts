import type { ClusterMetadata } from '../../../../src/cluster/metadata/cluster-metadata.js'
import { between, pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import { STEP_MS } from '../cluster-config.js'
import { EVENTS_DIRECTORY } from '../machines/disks.js'
import { INJECTED_ERROR, type Machine } from '../machines/machine.js'
import type { Operator } from '../operator/operator.js'
import { intactFrames } from '../oracle/event-parser.js'
import type { EventRecord } from '../oracle/history.js'
import { statusProblem } from '../oracle/status.js'
import { createBackup } from './backup-job.js'
import { BACKUP_LOCATION, DAILY } from './backup-volume.js'

/** Maximum number of events that a client appends at once. They have consecutive ids. */
const TRANSACTION_EVENTS_MAX = 3
const ADVICE_MS_MAX = 60_000

/** Corrupts an event on all members, and has the operator repair it from a backup with the command that the status recommends. */
export async function repairFromBackup(operator: Operator, metadata: ClusterMetadata): Promise<void> {
  const { world, random, console } = operator
  if (metadata.contexts.length === 0) return
  const context = pick(random, metadata.contexts)
  const members = metadata.membersOf(context).map(({ node }) => world.machine(node))
  const source = pick(random, members)
  await createBackup(console, source.serving!, { folder: `${DAILY}/${world.randomId()}` })
  const candidates = source.backupVolume.backups.flatMap(({ folder, contexts }) =>
    [...(contexts.find(({ group }) => group === context.group)?.tokens.keys() ?? [])]
      .map(id => ({ folder, event: world.ledger.events[id]! }))
      .filter(({ event }) => event.mustBeReadable && !isNearTransformation(event))
  )
  if (candidates.length === 0) return
  const { folder, event } = pick(random, candidates)
  const files = [...source.backupVolume.fs.files]
    .filter(([path]) => path.startsWith(`${folder}/`))
    .map(([path, { content }]) => [path.slice(folder.length), Buffer.from(content)] as const)
  const directory = `${EVENTS_DIRECTORY}/${context.directory}`
  const isRepaired = () =>
    members.some(({ serving }) => (serving?.eventStore.find(context)?.firstToken() ?? 0) > event.token!) ||
    members.some(({ disks }) => world.durability.readableOn(disks.events, directory).has(event.id))
  const corrupt = ({ disks: { events }, name }: Machine) => {
    for (const [path, file] of events.files) {
      const frame = intactFrames(file.content).find(({ id }) => id === event.id)
      if (frame === undefined || !path.startsWith(`${directory}/`)) continue
      world.note(`flipping a bit in ${event} in ${path} on ${name}`)
      events.flipBit(path, between(random, frame.from, frame.to - 1), random.below(8))
    }
  }
  event.isDestroyed = true
  world.counts.losses++
  members.forEach(corrupt)
  for (const { serving: server } of members)
    await console.send('scrub', async () => server!.cluster.repair.scrub(), server)

  const advisedNode = () => {
    const actions = source.serving!.administration.health().findings.flatMap(({ actions }) => actions)
    return actions
      .filter(action => action.kind === 'run')
      .find(({ missingOption }) => missingOption === '--from')?.node
  }
  const endMs = world.clock.now + ADVICE_MS_MAX
  while (!isRepaired() && advisedNode() === undefined) {
    demand(
      world.clock.now < endMs,
      'accurate status',
      () =>
        `${event} is corrupt on all members, but no repair is recommended: ${statusProblem(world) ?? 'the status is healthy'}`
    )
    await world.sleep(STEP_MS)
  }
  if (!isRepaired()) {
    const { serving: server, backupVolume } = world.machine(advisedNode()!)
    const copy = `${BACKUP_LOCATION}/copies/${world.randomId()}`
    for (const [path, content] of files) backupVolume.fs.put(copy + path, content)
    const repair = () =>
      console.send(
        `repair ${context.name} from a copy of ${folder} on ${source.name}`,
        () => server!.cluster.repair.repair(context.name, copy),
        server
      )
    let outcome = await repair()
    // An earlier fault may still be making renames fail. The status reports that, and the operator retries the command.
    while (!isRepaired() && statusProblem(world)?.includes(INJECTED_ERROR) && world.clock.now < endMs) {
      await world.sleep(1000)
      outcome = await repair()
    }
    demand(
      outcome === 'done' && isRepaired(),
      'restorable backup',
      () =>
        `${folder} on ${source.name} failed to repair ${event}: ${outcome === 'done' ? statusProblem(world) : console.lastError}`
    )
  }
  event.isDestroyed = false
}

/** Whether the event may share a transaction with a transformed one. A backup from before the transformation cannot repair those. */
function isNearTransformation({ id, history }: EventRecord): boolean {
  return history.events.some(
    other => other.transformation !== 'none' && Math.abs(other.id - id) < TRANSACTION_EVENTS_MAX
  )
}
