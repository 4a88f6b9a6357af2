import { type ProcessorStatus, processorOverview, processorWarnings } from '../../src/messaging/index.js'
import type { EventPosition, NodeStats } from './node-stats.js'
import type { Client, ConnectionStats, FailedMessages, Handler, Processor, StoreStats } from './state.js'
import { sumConnections, sumFailures, sumHandlers } from './sums.js'

/** The combined stats of all nodes that responded, before they are filtered by a user's permissions. */
export interface ClusterStats {
  readonly byNode: ReadonlyMap<string, NodeStats>
  /** For each context, the stats of the replica that has the most events. */
  readonly stores: ReadonlyMap<string, StoreStats>
  readonly clients: readonly Client[]
  readonly connections: readonly ConnectionStats[]
  readonly handlers: readonly Handler[]
  readonly failures: readonly FailedMessages[]
  readonly processors: readonly Processor[]
}

/** The status of an event processor, and whether it is balanced automatically. */
export type ProcessorListEntry = ProcessorStatus & Pick<Processor, 'isKeptBalanced'>

/** Combines the stats of all nodes, and computes the lag of each event processor. */
export function combineStats(
  byNode: ReadonlyMap<string, NodeStats>,
  statuses: readonly ProcessorListEntry[],
  nowMs: number
): ClusterStats {
  const nodes = [...byNode.values()]
  const replicas = nodes.flatMap(node => node.stores).sort((one, other) => one.lastToken - other.lastToken)
  const stores = new Map(replicas.map(store => [store.context, store]))
  const timestamps = nodes.flatMap(node => node.timestamps)
  const processors = statuses.map(status => {
    const next = slowestSegmentPosition(status)
    const found = timestamps.find(({ context, token }) => context === next?.context && token === next.token)
    return describeProcessor(
      status,
      stores.get(status.context),
      found && Math.max(0, nowMs - found.timestampMs)
    )
  })
  return {
    byNode,
    stores,
    clients: nodes
      .flatMap(node => node.clients)
      .sort((one, other) => (one.id + one.context < other.id + other.context ? -1 : 1)),
    connections: sumConnections(nodes.flatMap(node => node.connections)).filter(row => row.instances > 0),
    handlers: sumHandlers(nodes.flatMap(node => node.handlers)).filter(row => row.instances > 0),
    failures: sumFailures(nodes.flatMap(node => node.failures ?? [])),
    processors: processors.sort((one, other) =>
      one.name + one.context < other.name + other.context ? -1 : 1
    )
  }
}

/** Returns the position of the next event that the slowest segment must handle, or undefined if no segment is claimed. */
export function slowestSegmentPosition({ context, instances }: ProcessorStatus): EventPosition | undefined {
  const tokens = instances.flatMap(({ segments }) => segments.map(segment => segment.tokenPosition))
  if (tokens.length === 0) return undefined
  return { context, token: Math.max(0, tokens.reduce((one, other) => Math.min(one, other)) + 1) }
}

function describeProcessor(
  status: ProcessorListEntry,
  store: StoreStats | undefined,
  behindMs: number | undefined
): Processor {
  const { name, context, tokenStoreIdentifier, mode, isStreaming, instances } = status
  const { trackers, freeThreadInstances, canPause, canPlay, canSplit, canMerge } = processorOverview(status)
  const eventsAfter = (token: number) => store && Math.max(0, store.lastToken - token)
  const next = slowestSegmentPosition(status)
  const behindEvents = next && eventsAfter(next.token - 1)
  return {
    freeThreadInstances,
    canPause,
    canPlay,
    canSplit,
    canMerge,
    name,
    context,
    tokenStoreIdentifier,
    mode,
    isStreaming,
    applications: [...new Set(instances.map(({ client }) => client.componentName))].sort(),
    isInError:
      instances.some(({ isInError }) => isInError) || trackers.some(({ errorState }) => errorState !== ''),
    isKeptBalanced: status.isKeptBalanced,
    warnings: isStreaming ? processorWarnings(status) : [],
    segments: trackers.map(segment =>
      Object.assign(segment, { behindEvents: eventsAfter(segment.tokenPosition) })
    ),
    behindEvents,
    behindMs: behindEvents === 0 ? 0 : behindMs
  }
}
