import {
  type ProcessorSample,
  type ProcessorStatus,
  processorOverview,
  processorWarnings,
  segmentLag
} from '../../../src/messaging/index.js'
import type { NodeStats } from './node-stats.js'
import type { Client, ConnectionStats, FailedMessages, Handler, Processor, StoreStats } from './state.js'
import { sumConnections, sumFailures, sumHandlers } from './sums.js'

/** The combined stats of all nodes that responded, before they are filtered by a user's permissions. */
export interface ClusterStats {
  readonly byNode: ReadonlyMap<string, NodeStats>
  /** For each context, the stats of the replica that has the most events. */
  readonly stores: ReadonlyMap<string, StoreStats>
  readonly clients: readonly Client[]
  /** Returns the application of a client that is connected to any node. */
  readonly applicationOf: (context: string, clientId: string) => string | undefined
  readonly connections: readonly ConnectionStats[]
  readonly handlers: readonly Handler[]
  readonly failures: readonly FailedMessages[]
  readonly processors: readonly Processor[]
}

/** The status of an event processor, its progress, and whether it is balanced automatically. */
export type ProcessorListEntry = ProcessorStatus &
  Pick<Processor, 'isKeptBalanced'> & { readonly sample: ProcessorSample | undefined }

/** Combines the stats of all nodes. */
export function combineStats(
  byNode: ReadonlyMap<string, NodeStats>,
  statuses: readonly ProcessorListEntry[]
): ClusterStats {
  const nodes = [...byNode.values()]
  const replicas = nodes.flatMap(node => node.stores).sort((one, other) => one.lastToken - other.lastToken)
  const stores = new Map(replicas.map(store => [store.context, store]))
  const processors = statuses.map(describeProcessor)
  const clients = nodes.flatMap(node => node.clients)
  const applications = new Map(
    clients.map(({ context, id, application }) => [`${context}\n${id}`, application])
  )
  return {
    byNode,
    stores,
    applicationOf: (context, clientId) => applications.get(`${context}\n${clientId}`),
    clients: clients.sort((one, other) => (one.id + one.context < other.id + other.context ? -1 : 1)),
    connections: sumConnections(nodes.flatMap(node => node.connections)).filter(row => row.instances > 0),
    handlers: sumHandlers(nodes.flatMap(node => node.handlers)).filter(row => row.instances > 0),
    failures: sumFailures(nodes.flatMap(node => node.failures ?? [])),
    processors: processors.sort((one, other) =>
      one.name + one.context < other.name + other.context ? -1 : 1
    )
  }
}

function describeProcessor(status: ProcessorListEntry): Processor {
  const { name, context, tokenStoreIdentifier, mode, isStreaming, instances } = status
  const { trackers, freeThreadInstances, canPause, canPlay, canSplit, canMerge } = processorOverview(status)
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
    segments: trackers.map(segment => Object.assign(segment, { lag: segmentLag(status.sample, segment) })),
    isStalled: false,
    ...status.sample?.progress
  }
}
