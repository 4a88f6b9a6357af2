import { ADMIN_CONTEXT } from '../../../../src/cluster/index.js'
import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import { decodeConfChange } from '../../../../src/consensus/core/index.js'
import { decodeMemberTable } from '../../../../src/consensus/driver/members/membership.js'
import type { Member, Membership } from '../../../../src/consensus/index.js'
import { dcbFeature } from '../../../../src/eventstore/index.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { pick } from '../../world/randoms.js'
import type { ClusterWorld } from '../cluster-world.js'
import { EVENTS_DIRECTORY } from '../machines/disks.js'
import type { Machine } from '../machines/machine.js'
import type { Server } from '../machines/server.js'
import type { EventRecord } from '../oracle/history.js'

/** A context needs `count` of these members. */
interface Requirement {
  readonly members: readonly Member[]
  readonly count: number
}

/** Chooses as few machines as make the context available, and leaves out `unwanted` if it can. */
export function chooseQuorum(
  world: ClusterWorld,
  random: SeededRandom,
  context: ContextRecord,
  unwanted: Machine | undefined
): Set<Machine> {
  const chosen = new Set<Machine>()
  for (const { members, count } of requirementsOf(world.servers, context)) {
    const machines = members.map(({ node }) => world.machine(node))
    while (machines.filter(machine => chosen.has(machine)).length < count) {
      const others = machines.filter(machine => !chosen.has(machine) && machine !== unwanted)
      chosen.add(others.length === 0 ? unwanted! : pick(random, others))
    }
  }
  return chosen
}

/**
 * Returns whether these servers make a context available, as docs/concepts/guarantees.md defines it. A server counts if its own metadata
 * tells it to run the member. Whether it does so is for the liveness phase to check.
 */
export function isAvailable(servers: readonly Server[], context: ContextRecord): boolean {
  const requirements = requirementsOf(servers, context)
  const isPresent = (member: Member) => servers.some(server => hosts(server, context, member))
  return (
    requirements.length > 0 &&
    servers.some(({ router }) => router.refusal(context.name, 'messages') === undefined) &&
    requirements.every(({ members, count }) => members.filter(isPresent).length >= count)
  )
}

/** Returns the newest membership that any of the servers has applied. */
export function newestMembership(
  servers: readonly Server[],
  { group }: ContextRecord
): Membership | undefined {
  const indexOn = ({ consensus }: Server) => consensus.applied(group).index
  const newest = servers.toSorted((a, b) => indexOn(b) - indexOn(a))[0]
  return newest?.consensus.membershipOf(group)
}

/** Returns whether the server's own metadata lists it as this member of the context. */
export function hosts(server: Server, context: ContextRecord, { id, node }: Member): boolean {
  const { metadata, name } = server
  const own = context.name === ADMIN_CONTEXT ? metadata.admin : metadata.find(context.name)
  if (name !== node || !metadata.initialised || own?.group !== context.group) return false
  const self = server.consensus.membershipOf(context.group)?.self
  return self === undefined
    ? metadata.membersOf(own).some(member => member.node === node && member.id === id)
    : self === id
}

/** While the members change, a context needs a quorum and the active backups of the old members, and those of the new ones. */
function requirementsOf(servers: readonly Server[], context: ContextRecord): Requirement[] {
  const membership = newestMembership(servers, context)
  if (membership === undefined || membership.conf.voters.length === 0) return []
  const { conf, gate = [], members } = membership
  const withIds = (ids: readonly number[]) => members.filter(({ id }) => ids.includes(id))
  const majority = (voters: Member[]) => ({ members: voters, count: Math.floor(voters.length / 2) + 1 })
  const backups = (active: Member[]) => ({
    members: active,
    count: Math.min(servers[0]!.consensus.minActiveBackups, active.length)
  })
  const tables = [members, ...servers.flatMap(server => proposedMembers(server, context))]
  return [
    ...[conf.voters, conf.outgoing].filter(ids => ids.length > 0).map(ids => majority(withIds(ids))),
    backups(withIds(gate)),
    ...tables.slice(1).map(table => majority(table.filter(({ role }) => role === 'PRIMARY'))),
    ...tables.map(table => backups(table.filter(({ role }) => role === 'ACTIVE_BACKUP')))
  ]
}

/** Returns the members that each membership change would lead to, if the server has it in its log and has not applied it yet. */
function proposedMembers({ consensus }: Server, { group }: ContextRecord): (readonly Member[])[] {
  const log = consensus.raftOf(group)?.raft.log
  if (log === undefined) return []
  return log.confIndexes
    .filter(index => index > consensus.applied(group).index && index >= log.firstIndex)
    .flatMap(index => log.slice(index, index + 1, 0) ?? [])
    .flatMap(({ data }) => {
      const members = decodeMemberTable(decodeConfChange(data).context)?.members
      return members === undefined ? [] : [members]
    })
}

/**
 * Returns whether the context may need events that only other machines have. A member that lags cannot receive the state while an event is
 * corrupt on all servers, and a replica that has not indexed the offloaded events needs a SECONDARY for every search.
 */
export function needsEventsFromElsewhere(servers: readonly Server[], context: ContextRecord): boolean {
  const { world } = servers[0]!.machine
  if (context.name === ADMIN_CONTEXT) return false
  const intact = servers.map(({ machine }) =>
    world.durability.readableOn(machine.disks.events, `${EVENTS_DIRECTORY}/${context.directory}`)
  )
  const searchesOffloaded = servers.some(
    ({ eventStore }) => eventStore.find(context)?.state.stateOf(dcbFeature).searchesOffloadedEvents
  )
  // An expired event is searched like any other until it has been deleted.
  const firstToken = Math.min(
    ...servers.map(({ eventStore }) => eventStore.find(context)?.firstToken() ?? Infinity)
  )
  const isSearched = ({ mustBeReadable, token = -1 }: EventRecord) => mustBeReadable || token >= firstToken
  return world.ledger
    .historyOf(context)
    .events.filter(event => world.flipped.has(event.id) || (searchesOffloaded && isSearched(event)))
    .some(({ id }) => !intact.some(ids => ids.has(id)))
}
