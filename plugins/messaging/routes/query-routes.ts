import type { FastifyReply } from 'fastify'
import type { HandledCount, Messaging } from '../../../src/messaging/index.js'
import { COMMANDS, QUERIES } from '../../rest/descriptions/clients.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { contextFilter, pathParameter } from '../../rest/parameters.js'
import { visibleRows } from './cluster-lists.js'

/** The commands and queries that the applications of all nodes handle, with counts. */
export function handlerRoutes({ activity }: Messaging): Routes {
  const handlersOfComponent = async <List extends 'commandHandlers' | 'queryHandlers'>(
    reply: FastifyReply,
    list: List
  ) => {
    const component = pathParameter(reply.request, 'component')
    const isWanted = contextFilter(reply.request)
    const handlers = await visibleRows(reply, activity.list(list))
    return handlers.filter(({ componentName, context }) => componentName === component && isWanted(context))
  }
  const subscriptionMetric = async (
    reply: FastifyReply,
    list: 'subscriptionsByQuery' | 'subscriptionsByComponent',
    wanted: string
  ) => {
    const isWanted = contextFilter(reply.request)
    const metric = { totalSubscriptions: 0, activeSubscriptions: 0, updates: 0 }
    for (const { context, name, total, active, updates } of await visibleRows(reply, activity.list(list))) {
      if (name !== wanted || !isWanted(context)) continue
      metric.totalSubscriptions += total
      metric.activeSubscriptions += active
      metric.updates += updates
    }
    return metric
  }
  return app => {
    app.get(
      '/v1/components/:component/commands',
      needs('AUTHENTICATED', COMMANDS.ofComponent),
      async (_request, reply) => {
        const handlers = await handlersOfComponent(reply, 'commandHandlers')
        return [...new Set(handlers.flatMap(({ commands }) => commands))].sort().map(name => ({ name }))
      }
    )

    app.get(
      '/v1/components/:component/queries',
      needs('AUTHENTICATED', QUERIES.ofComponent),
      async (_request, reply) => {
        const handlers = await handlersOfComponent(reply, 'queryHandlers')
        const responseTypes = new Map<string, Set<string>>()
        for (const { name, resultNames } of handlers.flatMap(({ queries }) => queries))
          responseTypes.set(name, new Set([...(responseTypes.get(name) ?? []), ...resultNames]))
        return [...responseTypes]
          .sort(([one], [other]) => (one < other ? -1 : 1))
          .map(([name, types]) => ({ name, responseTypes: [...types].sort() }))
      }
    )

    app.get(
      '/v1/components/:component/subscription-query-metric',
      needs('AUTHENTICATED', QUERIES.subscriptions),
      (request, reply) =>
        subscriptionMetric(reply, 'subscriptionsByComponent', pathParameter(request, 'component'))
    )

    app.get(
      '/v1/components/:component/subscription-query-metric/query/:query',
      needs('AUTHENTICATED', QUERIES.subscriptionsOfQuery),
      (request, reply) => subscriptionMetric(reply, 'subscriptionsByQuery', pathParameter(request, 'query'))
    )

    app.get(
      '/v1/public/command-metrics',
      needs('AUTHENTICATED', COMMANDS.metrics),
      async (_request, reply) => {
        const [handlers, countOf] = await Promise.all([
          visibleRows(reply, activity.list('commandHandlers')),
          visibleRows(reply, activity.list('handledCommands')).then(addedUp)
        ])
        return handlers.flatMap(({ clientId, context, componentName, commands }) =>
          commands.map(command => ({
            command,
            clientId,
            context,
            componentName,
            count: countOf(context, command, clientId)
          }))
        )
      }
    )

    app.get('/v1/public/query-metrics', needs('AUTHENTICATED', QUERIES.metrics), async (_request, reply) => {
      const [handlers, countOf] = await Promise.all([
        visibleRows(reply, activity.list('queryHandlers')),
        visibleRows(reply, activity.list('handledQueries')).then(addedUp)
      ])
      return handlers.flatMap(({ clientId, context, componentName, queries }) =>
        queries.map(({ name }) => ({
          queryDefinition: { queryName: name, context },
          clientId,
          context,
          componentName,
          count: countOf(context, name, clientId)
        }))
      )
    })
  }
}

/** Looks up the number of messages of a handler, added up over the nodes of all senders. */
function addedUp(rows: readonly HandledCount[]): (context: string, name: string, clientId: string) => number {
  const counts = new Map<string, number>()
  for (const { context, name, clientId, count } of rows) {
    const key = [context, name, clientId].join('\n')
    counts.set(key, (counts.get(key) ?? 0) + count)
  }
  return (...key) => counts.get(key.join('\n')) ?? 0
}
