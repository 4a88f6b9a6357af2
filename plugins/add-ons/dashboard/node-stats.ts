import type { Administration, ReplicaStatus } from '../../../src/cluster/index.js'
import type { ContextStore, EventStore, TransformationSummary } from '../../../src/eventstore/index.js'
import type { Clock, Health, KernelInfo } from '../../../src/kernel/index.js'
import type { Messaging } from '../../../src/messaging/index.js'
import { MessageRates } from './message-rates.js'
import { RateTracker } from './rate-tracker.js'
import type {
  Client,
  ConnectionStats,
  FailedMessages,
  Handler,
  NodeProcess,
  PersistentStreamSummary,
  StoreStats
} from './state.js'

/** The stats that one node reports about itself. Nodes of different versions exchange them as JSON, so new members must be optional. */
export interface NodeStats {
  readonly process: NodeProcess
  readonly clients: readonly Client[]
  readonly connections: readonly ConnectionStats[]
  readonly handlers: readonly Handler[]
  readonly failures?: readonly FailedMessages[]
  readonly stores: readonly StoreStats[]
  readonly streams?: readonly NodeStream[]
  readonly transformations?: readonly TransformationSummary[]
  /** The contexts that the node leads. */
  readonly led: readonly Pick<ReplicaStatus, 'context' | 'followers'>[]
}

/** A persistent stream of a context that the node leads. Release 0.5 reports no rate. */
export type NodeStream = PersistentStreamSummary & { readonly errorsPerSecond?: number }

/** The services that supply a node's stats. */
export interface StatsSources {
  readonly administration: Administration
  readonly messaging: Messaging
  readonly eventStore: EventStore
  readonly streams: () => readonly PersistentStreamSummary[]
  readonly transformations: () => Promise<readonly TransformationSummary[]>
  readonly info: KernelInfo
  readonly clock: Clock
  /** Returns the `backup` health component of the node, or undefined if the backup plugin is not loaded. */
  readonly backupHealth?: () => Health | Promise<Health> | undefined
}

/** Returns a function that reads the stats of this node. */
export function createNodeStatsReader(sources: StatsSources) {
  const { administration, messaging, eventStore, streams, transformations, info, clock } = sources
  const messages = new MessageRates(messaging, clock)
  const rates = new RateTracker(clock)
  const withErrorRates = createErrorRates(rates)
  return async (): Promise<NodeStats> => {
    const led = administration.replicas().filter(({ state }) => state === 'leader')
    const backup = await sources.backupHealth?.()
    return {
      process: {
        version: info.version,
        startedAtMs: info.startedAtMs,
        memoryBytes: process.memoryUsage.rss(),
        isAdminNode: administration.isAdminNode,
        backup: backup && {
          ageSeconds: backup.details?.ageSeconds as number | undefined,
          hasFailed: backup.details?.failure !== undefined,
          isStale: backup.details?.current === false
        },
        plugins: info.plugins.map(({ name }) => name)
      },
      ...messages.read(),
      failures: [messaging.commands, messaging.queries].flatMap(({ stats }) => [
        ...stats.failuresByName.rows()
      ]),
      stores: eventStore.stores().map(store => ({
        context: store.name,
        firstToken: store.firstToken(),
        lastToken: store.lastToken(),
        bytes: store.state.segments.stats.bytes,
        quota: quotaOf(store),
        eventsPerSecond: rates.perSecond(store, store.lastToken())
      })),
      streams: withErrorRates(streams()),
      transformations: await transformations(),
      led
    }
  }
}

/** Returns a function that adds each stream's error rate. A stream is forgotten as soon as it is missing from the list. */
function createErrorRates(rates: RateTracker) {
  let counters = new Map<string, object>()
  return (streams: readonly PersistentStreamSummary[]): NodeStream[] => {
    const known = counters
    counters = new Map()
    return streams.map(stream => {
      const key = `${stream.context}\n${stream.id}`
      const counter = known.get(key) ?? {}
      counters.set(key, counter)
      return { ...stream, errorsPerSecond: rates.perSecond(counter, stream.errorCount ?? 0) }
    })
  }
}

function quotaOf({ quota }: ContextStore): StoreStats['quota'] {
  const { quotaBytes } = quota
  return quotaBytes === undefined ? undefined : { usedBytes: quota.usedBytes, quotaBytes }
}
