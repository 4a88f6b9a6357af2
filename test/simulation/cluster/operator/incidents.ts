import { ADMIN_CONTEXT, ADMIN_GROUP } from '../../../../src/cluster/index.js'
import type { ClusterMetadata } from '../../../../src/cluster/metadata/cluster-metadata.js'
import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import { between, pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import { repairFromBackup } from '../backups/repair-from-backup.js'
import { EntityClient } from '../clients/entity-client.js'
import { CONTEXT_NAMES } from '../clients/routing.js'
import { Disks, EVENTS_DIRECTORY } from '../machines/disks.js'
import { INJECTED_ERROR, type Machine } from '../machines/machine.js'
import { secretsIn } from '../oracle/event-parser.js'
import { expectForkDetection, expectMajorityToStay } from '../oracle/forks.js'
import type { EventRecord } from '../oracle/history.js'
import type { Trigger } from '../triggers.js'
import { preserveAndCreate, transform } from './actions.js'
import type { Operator } from './operator.js'

/**
 * A major fault. It starts in a healthy cluster without background faults, and is skipped if the cluster could not be expected to survive
 * it.
 */
export type Incident = (operator: Operator, metadata: ClusterMetadata) => Promise<void>

export const INCIDENTS: readonly [Trigger, Incident][] = [
  ['wipe', replacingDisks(({ world }) => new Disks(world.random))],
  ['journalLoss', replacingDisks(({ disks }) => disks.withoutJournal(), { keepsEvents: true })],
  ['stateLoss', replacingDisks(({ disks }) => disks.withEventsOnly(), { keepsEvents: true })],
  ['wipeFirst', wipeFirst],
  ['lateVolume', lateVolume],
  ['diskRollback', (operator, metadata) => rollBack(operator, metadata, coldCopy)],
  ['vmResume', (operator, metadata) => rollBack(operator, metadata, vmSnapshot)],
  ['staleFile', staleFile],
  ['repairFromBackup', repairFromBackup],
  ['failingPreserve', failingPreserve],
  ['quorumLoss', quorumLoss],
  ['lostPrimary', lostPrimary]
]

function replacingDisks(replacement: (machine: Machine) => Disks, { keepsEvents = false } = {}): Incident {
  return async (operator, metadata) => {
    const machine = dispensableMachine(operator, metadata, { keepsEvents })
    if (machine === undefined) return
    machine.kill()
    machine.mount(replacement(machine))
    joinThroughOther(machine, metadata)
    operator.world.counts.losses++
    machine.start()
  }
}

async function wipeFirst(operator: Operator, metadata: ClusterMetadata): Promise<void> {
  const { world, random } = operator
  const first = world.machines.find(({ name, autoclusterFirst }) => name === autoclusterFirst)
  if (first === undefined || !dispensableMachines(operator, metadata).includes(first)) return
  first.kill()
  first.mount(new Disks(world.random))
  world.counts.losses++
  const arePeersSlow = random.chance(0.5)
  // Without a list of peers, a node cannot distinguish unresponsive peers from having none (ADR 26).
  first.autoclusterPeers = arePeersSlow
    ? metadata.nodes.map(({ name }) => name).filter(name => name !== first.name)
    : []
  const resumes = arePeersSlow ? world.servers.map(({ process }) => process.pause()) : []
  first.start(arePeersSlow ? 1 : between(random, 1, 3000))
  await world.sleep(between(random, 1000, 5000))
  for (const resume of resumes) resume()
}

async function lateVolume(operator: Operator, metadata: ClusterMetadata): Promise<void> {
  const { world, random } = operator
  const machine = dispensableMachine(operator, metadata, { keepsEvents: true })
  if (machine === undefined) return
  await stop(machine)
  const { disks } = machine
  machine.mount(new Disks(world.random), { keepsOld: true })
  joinThroughOther(machine, metadata)
  machine.start()
  await world.sleep(between(random, 1000, 8000))
  await stop(machine)
  machine.mayExit = true
  machine.mount(disks, { keepsOld: true })
  machine.start()
}

/** Saves the state of a machine and lets it continue. Resolves with a function that rolls it back. */
type Snapshot = (machine: Machine) => Promise<() => void>

async function coldCopy(machine: Machine): ReturnType<Snapshot> {
  await stop(machine)
  const copy = machine.disks.copy()
  machine.start()
  return () => {
    machine.mount(copy)
    machine.start()
  }
}

/**
 * Simulates a VM snapshot. Memory cannot be copied, so the suspended process is the snapshot, and a second process takes its place on a
 * copy of its disks.
 */
async function vmSnapshot(machine: Machine): ReturnType<Snapshot> {
  const { server, disks, world } = machine
  // Both processes share the backup volume, so no backup may be running.
  while (server!.backups.status.running !== undefined) await world.sleep(100)
  const resume = server!.process.pause()
  machine.server = undefined
  machine.mount(disks.copy())
  machine.start(0)
  return () => {
    machine.mount(disks)
    machine.server = server
    machine.isHeldDown = false
    resume()
  }
}

/**
 * Rolls a node back. In the severe variant, the node has acknowledged events together with only one other node, the witness, and then forms
 * a quorum with the rest while the witness is down. That forks the history, which no software can resolve, so the run ends once the fork is
 * reported.
 */
async function rollBack(operator: Operator, metadata: ClusterMetadata, snapshot: Snapshot): Promise<void> {
  const { world, random } = operator
  const machine = dispensableMachine(operator, metadata)
  if (machine === undefined) return
  const others = world.servers.map(server => server.machine).filter(other => other !== machine)
  const witness = random.chance(0.6) ? pick(random, others) : undefined
  const restore = await snapshot(machine)
  await world.sleep(3000)
  const lagging = witness === undefined ? [] : others.filter(other => other !== witness)
  for (const other of lagging) await stop(other)
  await world.sleep(between(random, 4000, 9000))
  if (witness !== undefined) {
    await extendLostHistory(operator, metadata)
    await stop(witness)
  }
  machine.kill()
  world.note(`${machine.name} is rolled back`)
  world.counts.losses++
  machine.mayExit = true
  restore()
  if (witness === undefined) return
  const checkFork = expectForkDetection(witness, metadata)
  world.isForked = true
  for (const history of world.ledger.histories.values()) history.abandon(history.events)
  for (const other of others) other.mayExit = true
  for (const other of lagging) other.start()
  // A witness that returns early encounters the other history in the log; one that returns late encounters it in a state transfer.
  await world.sleep(between(random, 2000, pick(random, [4000, 20_000])))
  if (world.has('reissuedIds')) await reissueContextId(operator)
  // A vote cannot reveal a fork in the middle of a term, which a resumed process starts (ADR 27).
  const checkMajority = snapshot === coldCopy ? expectMajorityToStay(witness, metadata) : undefined
  // A leader would stop the witness before it can campaign, so let it return while the others restart.
  const restarting = checkMajority !== undefined && world.has('longHistories') ? [machine, ...lagging] : []
  for (const other of restarting) await stop(other)
  for (const other of [witness, ...restarting]) other.start()
  await world.sleep(15_000)
  checkFork()
  checkMajority?.()
}

/** Adds to the history that is about to be lost. A command has no effect if its group lacks a quorum. */
async function extendLostHistory(
  { world, console, random }: Operator,
  { contexts }: ClusterMetadata
): Promise<void> {
  if (world.has('reissuedIds')) {
    await console.send('create trial', ({ administration }) =>
      administration.createContext({ context: 'trial' })
    )
    await console.send('delete trial', ({ administration }) => administration.deleteContext('trial'))
  }
  if (!world.has('longHistories')) return
  for (let left = between(random, 17, 40); left > 0; left--)
    for (const name of [ADMIN_CONTEXT, ...contexts.map(context => context.name)]) {
      const leader = world.leaderOf(name)
      if (leader === undefined) continue
      await console.send(
        `transfer the leadership of ${name}`,
        ({ administration }) => administration.transferLeadership(name),
        leader
      )
      await world.sleep(50)
    }
  // Lets the members compact their logs.
  await world.sleep(world.config.checkpointIntervalMs + 2000)
}

/** Creates a context in the history that continues after the rollback, and has events acknowledged in it. */
async function reissueContextId({ world, console, random }: Operator): Promise<void> {
  const context = 'reissued'
  const leader = world.leaderOf(ADMIN_CONTEXT)
  if (leader === undefined) return
  await console.send(
    `create ${context}`,
    ({ administration }) => administration.createContext({ context }),
    leader
  )
  await world.sleep(3000)
  await new EntityClient(world, random).handleCommand(context, 'entity')
  await world.sleep(world.config.checkpointIntervalMs)
}

async function staleFile(operator: Operator, metadata: ClusterMetadata): Promise<void> {
  const { world, random } = operator
  const machine = dispensableMachine(operator, metadata)
  const context = metadata.find('default')
  if (machine === undefined || context === undefined) return
  const backup = machine.disks.copy().events
  await transform(operator.console, context)
  await world.sleep(8000)
  await stop(machine)
  const { events } = machine.disks
  const isErased = (id: number) => world.ledger.events[id]!.transformation === 'compacted'
  const candidates = backup.paths.filter(
    path => events.files.has(path) && secretsIn(backup.contentOf(path)).some(isErased)
  )
  // Skips the newest file, which was still growing, so its old copy would be missing events.
  if (candidates.length > 1) {
    const path = pick(random, candidates.slice(0, -1))
    world.note(`an old version of ${path} is restored on ${machine.name}`)
    events.put(path, backup.contentOf(path))
    world.durability.excuseLosses()
  }
  machine.start()
}

async function failingPreserve(operator: Operator, metadata: ClusterMetadata): Promise<void> {
  const { world, random, console } = operator
  if (metadata.contexts.length === 0) return
  const context = pick(random, metadata.contexts)
  const { serving: server, disks } = world.machine(pick(random, metadata.membersOf(context)).node)
  disks.events.injectFault((operation, path) =>
    operation === 'open' && path.includes(`/${context.directory}/preserved`)
      ? new Error(`${INJECTED_ERROR}, open ${path}`)
      : undefined
  )
  const preserving = preserveAndCreate(console, context)
  world.spawn(preserving)
  await world.sleep(1000)
  const { appliedIndex } = server!.cluster.admin
  await world.sleep(3 * world.config.checkpointIntervalMs + 5000)
  const checkpointed = server!.eventStore.checkpointer.newest(ADMIN_GROUP)?.position.index ?? 0
  demand(
    checkpointed >= appliedIndex,
    'failure isolation',
    () =>
      `${server!.name} cannot preserve ${context.name}, and has not checkpointed the metadata since entry ${checkpointed}`
  )
  disks.events.injectFault(undefined)
  await preserving
}

/**
 * Permanently destroys several nodes. Every context keeps a replica with all of its old events, and an intact copy of each event, because
 * no remedy could bring those back.
 */
async function quorumLoss(operator: Operator, metadata: ClusterMetadata): Promise<void> {
  const { world, random } = operator
  const members = metadata.nodes.map(({ name }) => world.machine(name))
  const survivor = pick(random, members)
  const victims = members.filter(machine => machine !== survivor && random.chance(0.8))
  const replicas = metadata.contexts.map(context => {
    const storing = metadata.membersOf(context).filter(({ role }) => role !== 'MESSAGING_ONLY')
    const left = storing.filter(({ node }) => !victims.includes(world.machine(node)))
    const isWhole = ({ node, role }: (typeof left)[number]) =>
      !world.machine(node).serving?.eventStore.find(context)?.state.segments.retention.hasOffloaded &&
      (role === 'SECONDARY' || storing.every(other => other.role !== 'SECONDARY'))
    return { left, whole: left.filter(isWhole).map(({ node }) => node) }
  })
  const isAnyChoiceGood = replicas.every(({ left, whole }) => left.length > 0 && whole.length === left.length)
  const isOneChoiceGood = members.some(({ name }) => replicas.every(({ whole }) => whole.includes(name)))
  if (victims.length === 0 || !(isAnyChoiceGood || isOneChoiceGood)) return
  const isCorruptOnAll = (context: ContextRecord, i: number) => {
    const intact = replicas[i]!.left.map(({ node }) =>
      world.durability.readableOn(
        world.machine(node).disks.events,
        `${EVENTS_DIRECTORY}/${context.directory}`
      )
    )
    // Expired events count too, because they cannot be deleted without being read.
    const isLost = ({ id }: EventRecord) => world.flipped.has(id) && !intact.some(ids => ids.has(id))
    return world.ledger.historyOf(context).events.some(isLost)
  }
  if (metadata.contexts.some(isCorruptOnAll)) return
  await destroy(operator, victims, members)
}

/**
 * Destroys the only primary of a context while one of its two backups is down. If the context continues from that backup, the other one
 * quarantines the last copy of acknowledged events.
 */
async function lostPrimary(operator: Operator, metadata: ClusterMetadata): Promise<void> {
  const { world, random, console } = operator
  const isOnThreePrimaries = (context: ContextRecord) =>
    metadata.membersOf(context).filter(({ role }) => role === 'PRIMARY').length === 3
  const context = metadata.find(pick(random, CONTEXT_NAMES))
  const isPlain =
    metadata.nodes.length === 3 && [metadata.admin, ...metadata.contexts].every(isOnThreePrimaries)
  if (context === undefined || !isPlain || world.flipped.size > 0 || world.has('tiering')) return
  const members = metadata.membersOf(context).map(({ node }) => world.machine(node))
  const [lagging, witness, primary] = members as [Machine, Machine, Machine]
  for (const { name: node } of [lagging, witness])
    await console.sendUntilCertain(`make ${node} PASSIVE_BACKUP of ${context.name}`, ({ administration }) =>
      administration.setMember(context.replicationGroup, { node, role: 'PASSIVE_BACKUP' })
    )
  await operator.restoreHealth()
  await stop(lagging)
  await world.sleep(between(random, 2000, 6000))
  // After a power loss, the witness has events in its log that are not in its files.
  if (random.chance(0.5)) witness.losePower()
  for (const machine of [lagging, witness]) machine.start()
  await destroy(operator, [primary], members)
}

/** Destroys some of the members for good, and lets the operator recover from that. */
async function destroy(operator: Operator, victims: Machine[], members: Machine[]): Promise<void> {
  const { world } = operator
  operator.remedies.mayHaveLostQuorum = true
  for (const machine of victims) {
    machine.losePower()
    Object.assign(machine, { isLost: true, isHeldDown: true })
    world.counts.losses++
  }
  for (const machine of members) machine.mayExit = true
  for (const machine of victims) machine.mount(new Disks(world.random))
  await operator.restoreHealth()
  operator.remedies.mayHaveLostQuorum = false
  for (const machine of world.machines) {
    Object.assign(machine, { isLost: false, mayExit: false })
    machine.autoclusterFirst &&= world.mostUpToDate!.name
  }
}

function dispensableMachine(
  operator: Operator,
  metadata: ClusterMetadata,
  options = { keepsEvents: false }
): Machine | undefined {
  const machines = dispensableMachines(operator, metadata, options)
  const machine = machines.length === 0 ? undefined : pick(operator.random, machines)
  if (machine !== undefined) operator.world.note(`the incident affects ${machine.name}`)
  return machine
}

/** Returns the nodes without which every group still has a quorum. Unless `keepsEvents` is set, other nodes must also have their events. */
function dispensableMachines(
  { world }: Operator,
  metadata: ClusterMetadata,
  { keepsEvents } = { keepsEvents: false }
): Machine[] {
  const hasQuorumWithout = (name: string, context: ContextRecord) => {
    const primaries = metadata.membersOf(context).filter(({ role }) => role === 'PRIMARY')
    return primaries.length >= 3 || primaries.every(({ node }) => node !== name)
  }
  return metadata.nodes
    .map(({ name }) => world.machine(name))
    .filter(({ name }) =>
      [metadata.admin, ...metadata.contexts].every(context => hasQuorumWithout(name, context))
    )
    .filter(machine => {
      const ids = [...world.durability.readableOn(machine.disks.events)]
      return (
        keepsEvents ||
        world.durability.isSafeWithout(
          machine,
          ids.map(id => world.ledger.events[id]!)
        )
      )
    })
}

/**
 * Points `autocluster.first` at another node, as the manual advises once a cluster has formed. The `wipeFirst` incident omits this step.
 */
function joinThroughOther(machine: Machine, { nodes }: ClusterMetadata): void {
  machine.autoclusterFirst &&= nodes.find(({ name }) => name !== machine.name)!.name
}

async function stop(machine: Machine): Promise<void> {
  machine.isHeldDown = true
  await machine.shutDown()
}
