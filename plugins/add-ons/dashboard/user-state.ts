import {
  ADMIN_CONTEXT,
  type Administration,
  type ContextDescription,
  type FormationStatus
} from '../../../src/cluster/index.js'
import type { Clock } from '../../../src/kernel/index.js'
import {
  ALL_RIGHTS,
  type CallRights,
  HIDDEN_QUOTE,
  mayReadQuote,
  quoteFilter
} from '../../../src/wire/index.js'
import type { ClusterStats } from './cluster-stats.js'
import type { NodeStats, NodeStream } from './node-stats.js'
import type {
  ContextState,
  FailedMessages,
  PersistentStreamSummary,
  Processor,
  State,
  StreamStats,
  Transformations
} from './state.js'

export interface StateSources {
  readonly administration: Administration
  readonly wait: Readonly<FormationStatus> | undefined
  readonly clock: Clock
}

export interface DashboardViewer {
  readonly rights: CallRights
  readonly wantsDetails: boolean
}

/** Builds the state that one user may see. Each list requires the same permission as the equivalent REST route. */
export function buildUserState(
  { administration, wait, clock }: StateSources,
  stats: ClusterStats,
  { rights, wantsDetails }: DashboardViewer
): State {
  const contexts = administration.contexts().filter(({ context }) => rights.sees(context))
  const visible = new Set(contexts.map(({ context }) => context))
  const isVisible = ({ context }: { context: string }) => visible.has(context)
  const streams = contexts
    .filter(({ context }) => rights.may(context, 'LIST_PERSISTENT_STREAMS'))
    .flatMap(
      ({ context, leader }) =>
        stats.byNode.get(leader ?? '')?.streams?.filter(row => row.context === context) ?? []
    )
  const details = () => ({
    clients: stats.clients.filter(isVisible),
    failures: stats.failures.filter(isVisible).map(row => failureFor(rights, row)),
    streams: streams.map(row => streamFor(rights, row)),
    handlers: stats.handlers
      .filter(isVisible)
      .map(row => (rights.may(row.context, 'GET_COMMANDS_QUEUE') ? row : { ...row, waiting: undefined }))
  })
  return {
    nowMs: clock.now(),
    node: administration.node,
    isInitialised: administration.isInitialised,
    isAdminNode: administration.isAdminNode,
    notJoined: wait?.reason,
    user: rights === ALL_RIGHTS ? undefined : rights.identity.name,
    mayAdminister: rights.may(ADMIN_CONTEXT, 'CREATE_CONTEXT'),
    mayListPlugins: rights.may(undefined, 'LIST_PLUGINS'),
    mayListAccounts: rights.may(undefined, 'LIST_USERS') && rights.may(undefined, 'LIST_APPS'),
    health: administration.health(rights),
    nodes: administration
      .nodes()
      .map(node => ({ ...node, process: stats.byNode.get(node.name)?.process }))
      .sort((one, other) => (one.name < other.name ? -1 : 1)),
    contexts: contexts.map(context => contextState(context, stats, rights)),
    groups: rights.may(undefined, 'LIST_REPLICATION_GROUPS') ? administration.groups() : [],
    connections: stats.connections.filter(isVisible),
    processors: stats.processors
      .filter(row => isVisible(row) && rights.may(row.context, 'GET_EVENT_PROCESSORS'))
      .map(row => processorFor(rights, row)),
    streams: streams.map(row => streamStats(row, stats)),
    details: wantsDetails ? details() : undefined
  }
}

function failureFor(rights: CallRights, { quote, ...row }: FailedMessages): FailedMessages {
  if (mayReadQuote(rights, row.context, row.kind === 'command' ? 'commands' : 'queries'))
    return quote === undefined ? row : { ...row, lastError: `${row.lastError} ${quote}` }
  // A node of release 0.5 puts the quote after the code.
  return row.reason === 'refused'
    ? { ...row, lastError: `${row.lastError.split(' ', 1)[0]} ${HIDDEN_QUOTE}` }
    : row
}

function streamStats(stream: NodeStream, { applicationOf }: ClusterStats): StreamStats {
  const { policy, filter, owner, parked, segments, clientIds = [], errorsPerSecond = 0, ...shown } = stream
  // The leader truncates either list, and release 0.5 sends only the segments.
  const clients = [...clientIds, ...segments.map(({ clientId }) => clientId)]
  const applications = [
    ...new Set(clients.flatMap(client => applicationOf(stream.context, client) ?? []))
  ].sort()
  const failingSegments = Math.max(Number(stream.isInError), segments.filter(({ error }) => error).length)
  const failedEvents = failingSegments + stream.parkedCount - (stream.waitingCount ?? 0)
  return { ...shown, applications, errorsPerSecond, failedEvents }
}

function streamFor(rights: CallRights, stream: PersistentStreamSummary): PersistentStreamSummary {
  const shown = quoteFilter(rights, stream.context)
  return {
    ...stream,
    segments: stream.segments.map(row => ({ ...row, error: shown(row.error) })),
    parked: stream.parked.map(row => ({ ...row, error: shown(row.error) }))
  }
}

function processorFor(rights: CallRights, processor: Processor): Processor {
  if (!processor.isInError) return processor
  const shown = quoteFilter(rights, processor.context)
  return {
    ...processor,
    segments: processor.segments.map(row => ({ ...row, errorState: shown(row.errorState) }))
  }
}

function contextState(
  { context: name, ...description }: ContextDescription,
  stats: ClusterStats,
  rights: CallRights
): ContextState {
  const leader = rights.may(name, 'RAFT_GET_STATUS') ? stats.byNode.get(description.leader ?? '') : undefined
  const followers = leader?.led.find(({ context }) => context === name)?.followers ?? []
  return {
    ...description,
    name,
    roles: description.roles.map(member => {
      const follower = followers.find(({ node, isAnswering }) => node === member.node && isAnswering)
      return { ...member, behindEntries: follower?.behindEntries, behindMs: follower?.behindMs }
    }),
    store: stats.stores.get(name),
    transformations: rights.may(name, 'PREPARE_TRANSFORMATION')
      ? transformationsOf(name, description.leader, stats.byNode)
      : undefined,
    mayReadEvents: name !== ADMIN_CONTEXT && rights.may(name, 'LIST_EVENTS'),
    mayListErasures: name !== ADMIN_CONTEXT && rights.may(name, 'LIST_ERASURES'),
    maySteer: rights.may(name, 'PAUSE_EVENT_PROCESSOR')
  }
}

/** Returns a context's transformations and each responding node's progress. The list comes from the leader, or else from any node. */
function transformationsOf(
  context: string,
  leader: string | null,
  byNode: ReadonlyMap<string, NodeStats>
): Transformations | undefined {
  const replicas = [...byNode]
    .flatMap(([node, { transformations = [] }]) =>
      transformations.filter(each => each.context === context).map(each => ({ ...each, node }))
    )
    .sort((one, other) => (one.node < other.node ? -1 : 1))
  const listing = replicas.find(({ node }) => node === leader) ?? replicas[0]
  return (
    listing && {
      newest: listing.newest,
      work: replicas.map(({ newest, ...work }) => ({ ...work, newestId: newest[0]?.id }))
    }
  )
}
