import type { Messaging } from '../../../src/messaging/index.js'
import { COMMANDS, QUERIES } from '../../rest/descriptions/clients.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { nameMissingNodes, visibleRows } from './cluster-lists.js'

/** Handlers of commands and queries on all nodes, and the number of waiting messages. */
export function messageRoutes({ activity, node: self }: Messaging): Routes {
  return app => {
    app.get('/v1/commands', needs('LIST_COMMANDS', COMMANDS.handlers), async (_request, reply) => {
      const handlers = await activity.list('commandHandlers')
      nameMissingNodes(reply, handlers)
      return handlers.rows.map(({ streamId, context, componentName, node, commands }) => ({
        client: `${streamId}.${context}`,
        component: componentName,
        proxy: node === self.name ? null : node,
        commands: commands.toSorted()
      }))
    })

    app.get('/v1/commands/queues', needs('GET_COMMANDS_QUEUE', COMMANDS.queues), async (_request, reply) =>
      (await visibleRows(reply, activity.list('commandHandlers')))
        .filter(({ waiting }) => waiting !== undefined)
        .map(({ streamId, context, waiting }) => ({ client: `${streamId}.${context}`, count: waiting }))
    )

    app.get('/v1/commands/count', needs('GET_COMMANDS_COUNT', COMMANDS.count), async (_request, reply) => {
      const pending = await visibleRows(reply, activity.list('pendingCommands'))
      const total = pending.reduce((sum, { count }) => sum + count, 0)
      return reply.type('application/json; charset=utf-8').send(`${total}`)
    })

    app.get('/v1/queries', needs('LIST_QUERIES', QUERIES.handlers), async (_request, reply) => {
      const handled = new Map<string, { resultNames: Set<string>; components: Map<string, string[]> }>()
      for (const stream of await visibleRows(reply, activity.list('queryHandlers'))) {
        for (const { name: query, resultNames } of stream.queries) {
          const entry = handled.get(query) ?? { resultNames: new Set(), components: new Map() }
          handled.set(query, entry)
          for (const name of resultNames) entry.resultNames.add(name)
          const clients = entry.components.get(stream.componentName) ?? []
          entry.components.set(stream.componentName, [...clients, `${stream.streamId}.${stream.context}`])
        }
      }
      return [...handled]
        .sort(([one], [other]) => (one < other ? -1 : 1))
        .map(([query, { resultNames, components }]) => ({
          query,
          resultNames: [...resultNames].sort(),
          components: [...components].map(([component, clients]) => ({ component, clients }))
        }))
    })
  }
}
