import type { Administration, ReplicaStatus } from '../../src/cluster/index.js'
import type { EventStore, TransformationSummary } from '../../src/eventstore/index.js'
import type { Clock, Health, KernelInfo } from '../../src/kernel/index.js'
import type { Messaging } from '../../src/messaging/index.js'
import { timestampAt } from './event-pages.js'
import { MessageFigures } from './message-figures.js'
import { Rates } from './rates.js'
import type { Client, Connection, Handler, NodeProcess, PersistentStream, Store } from './state.js'

export interface EventPosition {
  readonly context: string
  readonly token: number
}

/** What only one node knows. Nodes of different versions exchange it as JSON, so new members must be optional. */
export interface NodeFigures {
  readonly process: NodeProcess
  readonly clients: readonly Client[]
  readonly connections: readonly Connection[]
  readonly handlers: readonly Handler[]
  readonly stores: readonly Store[]
  readonly streams?: readonly PersistentStream[]
  readonly transformations?: readonly TransformationSummary[]
  /** The contexts that the node leads. */
  readonly led: readonly Pick<ReplicaStatus, 'context' | 'followers'>[]
  /** Of the positions in the question, those in contexts that the node leads. */
  readonly timestamps: readonly (EventPosition & { readonly timestampMs: number })[]
}

export interface FigureSources {
  readonly administration: Administration
  readonly messaging: Messaging
  readonly eventStore: EventStore
  readonly streams: () => readonly PersistentStream[]
  readonly transformations: () => Promise<readonly TransformationSummary[]>
  readonly info: KernelInfo
  readonly clock: Clock
  /** The component `backup` of the node's health, if its plugin is loaded. */
  readonly backupHealth?: () => Health | Promise<Health> | undefined
}

/** Returns the function that reads the figures of this node, with the timestamps of the events at `positions`. */
export function nodeFigures({
  administration,
  messaging,
  eventStore,
  streams,
  transformations,
  info,
  clock,
  backupHealth
}: FigureSources) {
  const messages = new MessageFigures(messaging, clock)
  const rates = new Rates(clock)
  return async (positions: readonly EventPosition[]): Promise<NodeFigures> => {
    const led = administration.replicas().filter(({ state }) => state === 'leader')
    const timestamps = []
    for (const store of eventStore
      .stores()
      .filter(({ name }) => led.some(({ context }) => context === name))) {
      for (const position of positions.filter(({ context }) => context === store.name)) {
        // Health reports damaged events. Here the time is only left out.
        const timestampMs = await timestampAt(store, position.token).catch(() => undefined)
        if (timestampMs !== undefined) timestamps.push({ ...position, timestampMs })
      }
    }
    const backup = await backupHealth?.()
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
      stores: eventStore.stores().map(store => ({
        context: store.name,
        firstToken: store.firstToken(),
        lastToken: store.lastToken(),
        bytes: store.state.segments.stats.bytes,
        eventsPerSecond: rates.perSecond(store, store.lastToken())
      })),
      streams: streams(),
      transformations: await transformations(),
      led,
      timestamps
    }
  }
}
