import {
  ADMIN_CONTEXT,
  DELETES_LAST_COPY_PROPERTY,
  NODE_ROLES,
  RETENTION_TIME_PROPERTY
} from '../../../../src/cluster/index.js'
import type { ClusterMetadata } from '../../../../src/cluster/metadata/cluster-metadata.js'
import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import { keyedSnapshotFeature, transformationFeature } from '../../../../src/eventstore/index.js'
import { between, pick } from '../../world/randoms.js'
import { EntityClient } from '../clients/entity-client.js'
import { classicEvent } from '../clients/messages.js'
import { CONTEXT_NAMES, replicaOn } from '../clients/routing.js'
import type { Server } from '../machines/server.js'
import { watchCompaction } from '../oracle/erasure.js'
import type { Trigger } from '../triggers.js'
import type { Console } from './console.js'

const INVALID_VALUE = 'AXONIQ-2311'
const MASKED_CHECKS_MAX = 3
const APPLYING_WAITS_MAX = 16
/** Minimum retention time. It is longer than the clock of a single node is ever wrong. */
const RETENTION_SECONDS_MIN = 8
const DAY_MS = 24 * 3600 * 1000

/** A routine operator action. `metadata` is one node's current view, and may be stale. */
export type Action = (console: Console, metadata: ClusterMetadata) => Promise<unknown>

/** The routine actions with their relative frequencies. The operator does not wait for one change to settle before making the next. */
export const ACTIONS: readonly [Trigger, weight: number, Action][] = [
  ['contexts', 2, createOrDeleteContext],
  ['preserve', 1, onContext(preserveAndCreate)],
  ['earlyMemberChange', 1, onContext(removeInitialMember)],
  ['members', 5, changeMember],
  ['nodes', 2, registerOrUnregister],
  ['applications', 2, changeApplication],
  ['leadership', 1, onContext(transferLeadership)],
  ['tiering', 2, onContext(addTier)],
  ['deletion', 1, onContext(changeDeletion)],
  [
    'unitlessRetention',
    1,
    onContext((console, context) => setRetention(console, context, '90', 90 * DAY_MS))
  ],
  ['transformations', 2, onContext(transform)],
  ['nodeRoles', 3, changeNodeRole]
]

function onContext(
  act: (console: Console, context: ContextRecord, metadata: ClusterMetadata) => Promise<unknown>
): Action {
  return async (console, metadata) =>
    metadata.contexts.length > 0 && act(console, pick(console.random, metadata.contexts), metadata)
}

async function removeInitialMember(console: Console, context: ContextRecord): Promise<unknown> {
  await preserveAndCreate(console, context)
  const { founders: [member] = [], replicationGroup: group = '' } =
    (await console.currentMetadata()).find(context.name) ?? {}
  return (
    member &&
    console.send(`remove ${member.node} from ${group}`, ({ administration }) =>
      administration.removeMember(group, member.node)
    )
  )
}

async function createOrDeleteContext(console: Console, metadata: ClusterMetadata): Promise<void> {
  const { world, random } = console
  const missing = CONTEXT_NAMES.filter(name => metadata.find(name) === undefined)
  if (missing.length > 0 && random.chance(0.8)) {
    const context = pick(random, missing)
    const nodes = metadata.nodes.filter(() => random.chance(0.8))
    const roles = nodes.map(({ name }, i) => ({
      node: name,
      role: i < 3 ? 'PRIMARY' : pick(random, NODE_ROLES)
    }))
    const dcbContext = context === 'seats'
    await console.sendUntilCertain(`create ${context} on ${JSON.stringify(roles)}`, ({ administration }) =>
      administration.createContext({ context, roles, dcbContext })
    )
    return
  }
  const name = pick(random, CONTEXT_NAMES)
  const command = random.chance(0.7) ? 'deleteContext' : 'purgeContext'
  const before = (await console.currentMetadata()).find(name)
  if (before === undefined) return
  const { retentionMs } = world.ledger.historyOf(before)
  world.ledger.historyOf(before).isErasureOrdered = true
  world.ledger.erasing = name
  provokeAppends(console, name)
  const after = (
    await console.sendUntilCertain(`${command} ${name}`, ({ administration }) =>
      administration[command](name)
    )
  ).find(name)
  world.ledger.erasing = undefined
  if (after !== undefined)
    world.ledger.purges.set(name, { beforeId: before.contextId, afterId: after.contextId })
  await provokePowerLoss(console)
  if (after !== undefined)
    Object.assign(world.ledger.historyOf(after), { isErasureOrdered: false, retentionMs })
}

/** Starts clients that append until they fail, so that entries are in flight when the context ends. */
function provokeAppends({ world, random }: Console, context: string): void {
  if (!world.has('busyDeletion')) return
  const client = new EntityClient(world, random)
  const work = async () => {
    await world.sleep(between(random, 0, 10))
    for (let i = 0; i < 8 && (await client.handleCommand(context, world.randomId())); i++);
  }
  for (let i = 0; i < 4; i++) world.spawn(work())
}

export async function preserveAndCreate(console: Console, { name }: ContextRecord): Promise<void> {
  const { world, random } = console
  const metadata = await console.currentMetadata()
  const context = metadata.find(name)
  if (context === undefined) return
  const history = world.ledger.historyOf(context)
  const desired = metadata.membersOf(context)
  // The guide says to include the former SECONDARY. That goes for one whose removal is still waiting for others to fetch its events, too.
  const departing = world.servers
    .flatMap(({ consensus }) => consensus.membershipOf(context.group)?.members ?? [])
    .filter(({ node, role }) => role === 'SECONDARY' && !desired.some(member => member.node === node))
    .filter(({ node }) => context.settled < metadata.groupOf(context).revision && isStaying(metadata, node))
  let roles = [
    ...new Map([...desired, ...departing].map(({ node, role }) => [node, { node, role }])).values()
  ]
  history.hasOrphanedReplicas = true
  provokeAppends(console, name)
  const after = await console.sendUntilCertain(`delete ${name} and preserve it`, ({ administration }) =>
    administration.deleteContext(name, { preserveEventStore: true })
  )
  if (after.find(name) !== undefined) return
  world.ledger.preserved.set(name, history)
  history.retentionMs = Number.POSITIVE_INFINITY
  await provokePowerLoss(console)
  await world.sleep(between(random, 0, 3000))
  const create = ({ administration }: Server) =>
    administration.createContext({ context: name, roles, dcbContext: history.isDcb })
  let isRetry = false
  await console.retry(`create ${name} again`, async () => {
    // The context must include a node that has the newest store, which may be any of them.
    if (isRetry && console.lastErrorCode === INVALID_VALUE)
      roles = (await console.currentMetadata()).nodes.map(
        ({ name: node }) =>
          roles.find(one => one.node === node && one.role !== 'MESSAGING_ONLY') ?? { node, role: 'PRIMARY' }
      )
    isRetry = true
    return (
      (await console.sendUntilCertain(`create ${name} again on ${JSON.stringify(roles)}`, create)).find(
        name
      ) !== undefined
    )
  })
}

function isStaying({ nodes }: ClusterMetadata, node: string): boolean {
  return nodes.some(({ name, leaving }) => name === node && leaving === undefined)
}

/** In runs `--with powerLoss`, cuts the power while the nodes clean up after a deletion, a window that random faults rarely hit. */
async function provokePowerLoss({ world, random }: Console): Promise<void> {
  if (!world.config.emphasized.has('powerLoss') || world.isCalm) return
  await world.sleep(between(random, 0, 200))
  for (const machine of world.machines) if (!machine.isHeldDown) machine.losePower()
}

async function changeMember(console: Console, metadata: ClusterMetadata): Promise<unknown> {
  const { world, random } = console
  const context = pick(random, [metadata.admin, ...metadata.contexts, ...metadata.contexts])
  const group = context.replicationGroup
  const node = pick(random, metadata.nodes).name
  if (random.chance(0.75)) {
    const role = group === ADMIN_CONTEXT || random.chance(0.4) ? 'PRIMARY' : pick(random, NODE_ROLES)
    return console.send(`make ${node} ${role} of ${group}`, ({ administration }) =>
      administration.setMember(group, { node, role })
    )
  }
  const preserveEventStore = group !== ADMIN_CONTEXT && world.has('preserve') && random.chance(0.3)
  if (preserveEventStore) world.ledger.historyOf(context).hasOrphanedReplicas = true
  return console.send(
    `remove ${node} from ${group}${preserveEventStore ? ', preserving its event store' : ''}`,
    ({ administration }) => administration.removeMember(group, node, { preserveEventStore })
  )
}

function changeNodeRole(console: Console, metadata: ClusterMetadata): Promise<unknown> {
  const { random } = console
  const node = pick(random, metadata.nodes).name
  const role = pick(random, ['PRIMARY', ...NODE_ROLES])
  const futureOnly = random.chance(0.2)
  return console.send(
    `give ${node} the role ${role}${futureOnly ? ' in future contexts' : ''}`,
    ({ administration }) => administration.setNodeRole({ node, role }, { futureOnly })
  )
}

async function registerOrUnregister(console: Console, metadata: ClusterMetadata): Promise<unknown> {
  const { world, random } = console
  const machine = pick(random, world.machines)
  const { name } = machine
  if (metadata.nodes.some(node => node.name === name)) return random.chance(0.5) && console.unregister(name)
  if (machine.isLost) return
  machine.start()
  await world.sleep(500)
  return console.register(machine, pick(random, metadata.nodes).name, random.chance(0.7) ? 'all' : [])
}

function changeApplication(console: Console, { access }: ClusterMetadata): Promise<unknown> {
  const { world, random } = console
  const name = pick(random, ['shop', 'billing'])
  if (access.applications.some(application => application.name === name) && random.chance(0.6))
    return console.send(`delete application ${name}`, server => server.access.deleteApplication(name))
  const application = {
    name,
    description: '',
    token: `token-of-some-length-${world.randomId()}`,
    grants: [],
    metaData: {}
  }
  return console.send(`give application ${name} a token`, server =>
    server.access.saveApplication(application)
  )
}

function transferLeadership(console: Console, { name }: ContextRecord): Promise<unknown> {
  return console.send(`transfer the leadership of ${name}`, ({ administration }) =>
    administration.transferLeadership(name)
  )
}

async function addTier(console: Console, context: ContextRecord, metadata: ClusterMetadata): Promise<void> {
  const group = context.replicationGroup
  const node = pick(console.random, metadata.nodes).name
  if (metadata.membersOf(context).every(({ role }) => role !== 'SECONDARY'))
    await console.send(`make ${node} SECONDARY of ${group}`, ({ administration }) =>
      administration.setMember(group, { node, role: 'SECONDARY' })
    )
  await setRetention(console, context, `${between(console.random, 1, 5)}s`)
}

/** Enables deletion by age in all contexts, after making sure that one of them is a DCB context. */
export async function startDeletion(console: Console): Promise<void> {
  if ((await console.currentMetadata()).find('seats') === undefined)
    await console.sendUntilCertain('create seats', ({ administration }) =>
      administration.createContext({ context: 'seats', dcbContext: true })
    )
  for (const context of (await console.currentMetadata()).contexts)
    await setRetention(console, context, `${RETENTION_SECONDS_MIN}s`, RETENTION_SECONDS_MIN * 1000)
}

function changeDeletion(console: Console, context: ContextRecord): Promise<void> {
  const seconds = between(console.random, RETENTION_SECONDS_MIN, 20)
  return console.random.chance(0.8)
    ? setRetention(console, context, `${seconds}s`, seconds * 1000)
    : setRetention(console, context, '')
}

/** Sets a retention time. If `deletesAfterMs` is given, it is what the operator means by `time`, and the last copy may be deleted. */
async function setRetention(
  console: Console,
  { name }: ContextRecord,
  time: string,
  deletesAfterMs = Number.POSITIVE_INFINITY
): Promise<void> {
  const context = (await console.currentMetadata()).find(name)
  if (context === undefined) return
  const history = console.world.ledger.historyOf(context)
  const properties = {
    [RETENTION_TIME_PROPERTY]: time,
    [DELETES_LAST_COPY_PROPERTY]: String(Number.isFinite(deletesAfterMs))
  }
  history.retentionMs = Math.min(history.retentionMs, deletesAfterMs)
  const after = await console.sendUntilCertain(
    `set ${JSON.stringify(properties)} on ${name}`,
    ({ administration }) => administration.updateContext(name, properties)
  )
  const { metaData = {} } = after.find(name) ?? {}
  if (Object.entries(properties).every(([key, value]) => (metaData[key] ?? '') === value))
    history.retentionMs = deletesAfterMs
}

/** Replaces or blanks some events, or masks them in a DCB context, and then compacts the context. Gives up at the first step that fails. */
export async function transform(console: Console, { name }: ContextRecord): Promise<void> {
  const { world, random } = console
  const server = world.leaderOf(name)
  const replica = server && replicaOn(server, name)
  if (replica === undefined) return
  const { history } = replica
  const events = history.events.filter(
    event =>
      event.mustBeReadable && event.token !== undefined && event.snapshot !== 'pending' && random.chance(0.15)
  )
  if (events.length === 0) return
  for (const event of events) if (event.snapshot === 'none') event.snapshot = 'forbidden'
  const calls = replica.store.feature(transformationFeature)
  const apply = async () => {
    for (const { entity } of events.filter(({ snapshot }) => snapshot === 'stored'))
      await replica.store.feature(keyedSnapshotFeature).delete(Buffer.from(entity), 2n ** 62n)
    for (const { id, state } of await calls.list()) if (state === 'ACTIVE') await calls.cancel(id)
    const id = await calls.start('erasure')
    const changes = events.map((event, sequence) => {
      const replacement =
        !history.isDcb && random.chance(0.5)
          ? undefined
          : classicEvent(event, Buffer.from('y'.repeat(random.below(200))))
      return { id, sequence, token: event.token!, replacement }
    })
    while (changes.length > 0) changes.splice(0, await calls.change(changes, replica.store.fence.key))
    for (const event of events) if (event.transformation === 'none') event.transformation = 'ordered'
    await calls.apply(id, events.length - 1, 'operator')
    // Until the transformation is fully applied, readers may see a mix of old and new events.
    for (let waits = 0; (await calls.list()).find(each => each.id === id)?.state !== 'APPLIED'; waits++) {
      if (waits === APPLYING_WAITS_MAX) throw new Error('the transformation is still being applied')
      await new Promise<void>(resolve => server!.process.later(500, resolve))
    }
    for (const event of events) if (event.transformation === 'ordered') event.transformation = 'applied'
  }
  if ((await console.send(`transform ${events.length} events of ${name}`, apply, server)) !== 'done') return
  // A later event of the entity would violate the condition too.
  const newest = events.filter(event => history.isDcb && history.eventsOf(event.entity).at(-1) === event)
  for (const event of newest.slice(-MASKED_CHECKS_MAX))
    await new EntityClient(world, random).checkMasked(event)
  await world.sleep(between(random, 0, 2000))
  if ((await console.send(`compact ${name}`, () => calls.compact(), server)) !== 'done') return
  for (const event of history.events)
    if (event.transformation === 'applied') event.transformation = 'compacted'
  world.spawn(
    watchCompaction(world, history, replica.store.state.stateOf(transformationFeature).saved.compactions)
  )
}
