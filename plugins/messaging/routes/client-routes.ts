import {
  AllContexts,
  ClientId,
  ClientJson,
  ComponentName,
  ContextName,
  NodeName,
  Type
} from '../../../src/api/index.js'
import { formatList } from '../../../src/kernel/index.js'
import type { ClientListEntry, Messaging } from '../../../src/messaging/index.js'
import {
  type CallRights,
  checkScope,
  clusterWideResponse,
  defineRoute,
  type HttpRoute,
  missingNodeHeaders
} from '../../../src/wire/index.js'
import { COMPONENT_LIST_INPUT, createScopeFilter, listResponse } from './cluster-lists.js'

type Client = ClientListEntry & { readonly node: string }

const LIST = { method: 'GET', operation: 'AUTHENTICATED', group: 'Clients' } as const
const CLIENTS = clusterWideResponse('One entry per client and context', Type.Array(ClientJson))
const StreamIds = Type.Dictionary(Type.String(), { examples: [{ '1@shop.4e3b': '1@shop.default' }] })

/** Returns the routes for listing the clients of all nodes and for asking a client to reconnect. */
export function clientRoutes(messaging: Messaging): HttpRoute[] {
  const { activity } = messaging
  /** Returns the contexts of a client in which the caller has the route's permission. */
  const contextsOf = async (client: string, rights: CallRights): Promise<string[]> => {
    const { rows } = await activity.list('clients')
    const own = rows.filter(({ clientId, context }) => clientId === client && rights.may(context))
    return [...new Set(own.map(({ context }) => context))]
  }
  return [
    defineRoute({
      ...LIST,
      path: '/v1/components/clients',
      summary: 'List the connected clients',
      responses: CLIENTS,
      handle: ({ rights }) => listResponse(activity.list('clients'), { rights }, rows => rows.map(clientJson))
    }),
    defineRoute({
      ...LIST,
      ...COMPONENT_LIST_INPUT,
      path: '/v1/components/:component/instances',
      summary: 'List the clients of an application',
      responses: CLIENTS,
      handle: ({ params, query, rights }) =>
        listResponse(activity.list('clients'), { rights, contexts: query.context }, rows =>
          rows.filter(({ componentName }) => componentName === params.component).map(clientJson)
        )
    }),
    defineRoute({
      ...LIST,
      path: '/v1/components/clientIds',
      summary: 'List the open client streams',
      responses: clusterWideResponse(
        'Client and context, by stream ID',
        Type.Object({ PLATFORM: StreamIds, COMMAND: StreamIds, QUERY: StreamIds })
      ),
      async handle({ rights }) {
        const names = ['clients', 'commandHandlers', 'queryHandlers'] as const
        const lists = await Promise.all(names.map(name => activity.list(name)))
        const [platform = {}, command = {}, query = {}] = lists.map(({ rows }) =>
          Object.fromEntries(
            rows
              .filter(createScopeFilter({ rights }))
              .map(row => [row.streamId, `${row.clientId}.${row.context}`])
          )
        )
        return {
          headers: missingNodeHeaders(...lists),
          json: { PLATFORM: platform, COMMAND: command, QUERY: query }
        }
      }
    }),
    defineRoute({
      ...LIST,
      path: '/v1/public/overview-list',
      summary: 'List the connected applications',
      query: Type.Object({
        'for-context': Type.Optional(Type.String({ description: 'List only this context' }))
      }),
      responses: clusterWideResponse(
        'Sorted by first node, then by name',
        Type.Array(
          Type.Object({
            name: ComponentName,
            instances: Type.Integer({ examples: [2] }),
            contexts: Type.Array(ContextName),
            connectedTo: Type.Array(NodeName)
          })
        )
      ),
      handle: ({ query, rights }) =>
        listResponse(activity.list('clients'), { rights }, rows =>
          groupByComponent(rows.filter(({ context }) => context === (query['for-context'] || context)))
        )
    }),
    defineRoute({
      method: 'PATCH',
      path: '/v1/instructions',
      operation: 'RECONNECT_CLIENT',
      audit: true,
      anyContext: true,
      group: 'Clients',
      summary: 'Ask a client to reconnect',
      query: Type.Object({
        client: ClientId,
        context: Type.Optional(
          Type.String({
            description: "The client's context. By default, the one in which the caller has the permission."
          })
        ),
        all: AllContexts
      }),
      responses: {
        200: {
          description: 'Whether the client was found',
          type: 'text/plain',
          schema: Type.String({ examples: ['1@shop: requested reconnect'] })
        }
      },
      async handle({ query: { client, context, all }, rights }) {
        if (context) rights.check(context)
        const contexts = context ? [context] : await contextsOf(client, rights)
        checkScope(contexts, all)
        const found = await Promise.all(
          contexts.map(context => messaging.requestReconnect(client, 'requested by an operator', context))
        )
        const isConnected = found.includes(true)
        const where = contexts.length > 1 ? ` in ${formatList(contexts)}` : ''
        return {
          body: `${client}: ${isConnected ? `requested reconnect${where}` : 'not connected to this server'}`
        }
      }
    })
  ]
}

function clientJson({ clientId, componentName, context, node, tags }: Client) {
  return { name: clientId, componentName, context, axonServerNode: node, tags }
}

function groupByComponent(clients: readonly Client[]) {
  return [...Map.groupBy(clients, ({ componentName }) => componentName)]
    .map(([name, instances]) => ({
      name,
      instances: instances.length,
      contexts: [...new Set(instances.map(({ context }) => context))].sort(),
      connectedTo: [...new Set(instances.map(({ node }) => node))]
    }))
    .sort((one, other) =>
      `${one.connectedTo[0]}\n${one.name}` < `${other.connectedTo[0]}\n${other.name}` ? -1 : 1
    )
}
