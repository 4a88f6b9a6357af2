import type { RemoteClients } from '../peers/remote-clients.js'
import type { NodeLoads } from '../placement/node-loads.js'
import {
  type ActivityList,
  type ActivityRows,
  type ActivitySources,
  commandHandlersOf,
  type ListedClient,
  listedClient,
  queryHandlersOf
} from './node-activity.js'

export interface OlderSources extends ActivitySources {
  readonly loads: NodeLoads
  readonly remoteClients: RemoteClients
}

/**
 * Release 0.2.0 reports no lists. These are put together from what it does tell: the handlers that it offers in the contexts that this
 * node serves too, its event processors, and the number of its clients. Its counts of messages stay unknown.
 */
export const OLDER_ACTIVITY: {
  [List in ActivityList]?: (
    sources: OlderSources,
    node: string
  ) => ActivityRows[List][] | Promise<ActivityRows[List][]>
} = { clients: clientsOf, commandHandlers: commandHandlersOf, queryHandlers: queryHandlersOf }

/** A client without handlers and processors is only counted there, so it is listed with a name that says so. */
async function clientsOf(
  { commands, queries, loads, remoteClients }: OlderSources,
  node: string
): Promise<ListedClient[]> {
  const streams = [
    ...commands.allHandlers(),
    ...[...queries.handledQueries()].map(({ stream }) => stream),
    ...(await remoteClients.reports([node])).reports.map(({ client }) => client)
  ].filter(stream => stream.node === node)
  const byId = new Map(streams.map(stream => [`${stream.context}\n${stream.clientId}`, stream]))
  const listed = [...byId.values()].map(listedClient)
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
