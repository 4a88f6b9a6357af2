import type { ListedClient, ListedStream, Messaging } from '../../../src/messaging/index.js'
import { ALL_RIGHTS } from '../../../src/wire/index.js'
import { CLIENTS } from '../../rest/descriptions/clients.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { contextFilter, pathParameter, requiredQuery } from '../../rest/parameters.js'
import { visibleRows } from './cluster-lists.js'

/** The applications that are connected to any node. */
export function clientRoutes(messaging: Messaging): Routes {
  const { activity } = messaging
  return app => {
    app.get('/v1/components/clients', needs('AUTHENTICATED', CLIENTS.list), async (_request, reply) =>
      (await visibleRows(reply, activity.list('clients'))).map(instance)
    )

    app.get('/v1/components/clientIds', needs('AUTHENTICATED', CLIENTS.streams), async (_request, reply) => {
      const lists = ['clients', 'commandHandlers', 'queryHandlers'] as const
      const [platform, command, query] = await Promise.all(
        lists.map(list => visibleRows(reply, activity.list(list)).then(streamIds))
      )
      return { PLATFORM: platform, COMMAND: command, QUERY: query }
    })

    app.get(
      '/v1/components/:component/instances',
      needs('AUTHENTICATED', CLIENTS.instances),
      async (request, reply) => {
        const isWanted = contextFilter(request)
        return (await visibleRows(reply, activity.list('clients')))
          .filter(client => client.componentName === pathParameter(request, 'component'))
          .filter(({ context }) => isWanted(context))
          .map(instance)
      }
    )

    app.patch('/v1/instructions', needs('RECONNECT_CLIENT', CLIENTS.reconnect), async (request, reply) => {
      const clientId = requiredQuery(request, 'client')
      const isConnected = await messaging.requestReconnect(
        clientId,
        'requested by an operator',
        request.rights === ALL_RIGHTS ? undefined : requiredQuery(request, 'context')
      )
      const outcome = isConnected ? 'requested reconnect' : 'not connected to this server'
      return reply.type('text/plain; charset=utf-8').send(`${clientId}: ${outcome}`)
    })
  }
}

function instance({ clientId, componentName, context, node, tags }: ListedClient & { node: string }): object {
  return { name: clientId, componentName, context, axonServerNode: node, tags }
}

function streamIds(streams: readonly ListedStream[]): Record<string, string> {
  return Object.fromEntries(
    streams.map(({ streamId, clientId, context }) => [streamId, `${clientId}.${context}`])
  )
}
