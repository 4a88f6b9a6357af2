import type { RemoteClients } from '../peers/remote-clients.js'
import type { NodeLoads } from '../placement/node-loads.js'
import {
  type ActivityKind,
  type ActivityRows,
  type ActivitySources,
  type ClientListEntry,
  listCommandHandlers,
  listQueryHandlers,
  toClientListEntry
} from './node-activity.js'

export interface LegacyActivitySources extends ActivitySources {
  readonly loads: NodeLoads
  readonly remoteClients: RemoteClients
}

/**
 * Fallbacks for nodes that run release 0.2.0, which cannot report activity lists. The rows are reconstructed from other data of the old
 * node: its handlers in the contexts that both nodes serve, its event processors, and its client counts. Its message counts are
 * unavailable.
 */
export const LEGACY_ACTIVITY_READERS: {
  [List in ActivityKind]?: (
    sources: LegacyActivitySources,
    node: string
  ) => ActivityRows[List][] | Promise<ActivityRows[List][]>
} = { clients: reconstructClients, commandHandlers: listCommandHandlers, queryHandlers: listQueryHandlers }

/** Lists an old node's clients. A client without handlers or event processors appears only in the client counts, so its id is made up. */
async function reconstructClients(
  { commands, queries, loads, remoteClients }: LegacyActivitySources,
  node: string
): Promise<ClientListEntry[]> {
  const streams = [
    ...commands.allHandlers(),
    ...[...queries.handledQueries()].map(({ stream }) => stream),
    ...(await remoteClients.reports([node])).reports.map(({ client }) => client)
  ].filter(stream => stream.node === node)
  const byId = new Map(streams.map(stream => [`${stream.context}\n${stream.clientId}`, stream]))
  const listed = [...byId.values()].map(toClientListEntry)
  for (const { context, component: componentName, clients } of loads.countsOf(node)) {
    const named = listed.filter(
      client => client.context === context && client.componentName === componentName
    )
    for (let count = named.length; count < clients; count++) {
      const clientId = `(unnamed client ${listed.length + 1} of ${node})`
      listed.push({ context, componentName, clientId, streamId: clientId, tags: {}, version: '' })
    }
  }
  return listed
}
