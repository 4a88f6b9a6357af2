import { ClientId, ComponentName, ContextName, NodeName, Type } from '../../../src/api/index.js'
import type { Scheduler } from '../../../src/kernel/index.js'
import type { ActivityRows, MessageKind, Messaging } from '../../../src/messaging/index.js'
import {
  type CallRights,
  clusterWideResponse,
  defineRoute,
  type HttpRoute,
  missingNodeHeaders
} from '../../../src/wire/index.js'
import { COMPONENT_LIST_INPUT, createScopeFilter, type ListScope, listResponse } from './cluster-lists.js'

const COMMANDS = { method: 'GET', operation: 'AUTHENTICATED', group: 'Commands', adminContext: true } as const
const QUERIES = { method: 'GET', operation: 'AUTHENTICATED', group: 'Queries' } as const
const CommandName = Type.String({ examples: ['PlaceOrder'] })
const HandlerStream = Type.String({ description: 'Stream ID and context', examples: ['1@shop.4e3b.default'] })
const HANDLED = {
  clientId: ClientId,
  context: ContextName,
  componentName: ComponentName,
  count: Type.Int64()
}
const QueryName = Type.String({ description: 'Query name', examples: ['FindOrder'] })
const QueryDefinition = Type.Object({ queryName: QueryName, context: ContextName })
const ResultNames = Type.Array(Type.String({ examples: ['Order'] }))
const SUBSCRIPTIONS = clusterWideResponse(
  'Subscription counts since the nodes started',
  Type.Object({ totalSubscriptions: Type.Int64(), activeSubscriptions: Type.Int64(), updates: Type.Int64() })
)

/** Returns the routes that list the command and query handlers of all nodes, and count their messages. */
export function handlerRoutes(messaging: Messaging): HttpRoute[] {
  return [...commandRoutes(messaging), ...queryRoutes(messaging)]
}

function commandRoutes({ activity, node: self }: Messaging): HttpRoute[] {
  return [
    defineRoute({
      ...COMMANDS,
      path: '/v1/commands',
      operation: 'LIST_COMMANDS',
      summary: 'List the command handlers',
      responses: clusterWideResponse(
        '`proxy` is the node that the handler is connected to, or null for the responding node',
        Type.Array(
          Type.Object({
            client: HandlerStream,
            component: ComponentName,
            proxy: Type.Nullable(NodeName),
            commands: Type.Array(CommandName)
          })
        )
      ),
      async handle() {
        const handlers = await activity.list('commandHandlers')
        const json = handlers.rows.map(({ streamId, context, componentName, node, commands }) => ({
          client: `${streamId}.${context}`,
          component: componentName,
          proxy: node === self.name ? null : node,
          commands: commands.toSorted()
        }))
        return { headers: missingNodeHeaders(handlers), json }
      }
    }),
    defineRoute({
      ...COMMANDS,
      ...COMPONENT_LIST_INPUT,
      path: '/v1/components/:component/commands',
      summary: 'List the commands that an application handles',
      responses: clusterWideResponse('Sorted by name', Type.Array(Type.Object({ name: CommandName }))),
      handle: ({ params, query, rights }) =>
        listResponse(activity.list('commandHandlers'), { rights, contexts: query.context }, rows => {
          const names = rows.flatMap(row => (row.componentName === params.component ? row.commands : []))
          return [...new Set(names)].sort().map(name => ({ name }))
        })
    }),
    defineRoute({
      ...COMMANDS,
      path: '/v1/commands/queues',
      operation: 'GET_COMMANDS_QUEUE',
      summary: 'Count the commands queued for each handler',
      responses: clusterWideResponse(
        'One entry per stream',
        Type.Array(Type.Object({ client: HandlerStream, count: Type.Int64() }))
      ),
      handle: ({ rights }) =>
        listResponse(activity.list('commandHandlers'), { rights }, rows =>
          rows.map(({ streamId, context, waiting }) => ({ client: `${streamId}.${context}`, count: waiting }))
        )
    }),
    defineRoute({
      ...COMMANDS,
      path: '/v1/commands/count',
      operation: 'GET_COMMANDS_COUNT',
      summary: 'Count the commands that are awaiting a response',
      responses: clusterWideResponse('The number of commands', Type.Int64()),
      handle: ({ rights }) =>
        listResponse(activity.list('pendingCommands'), { rights }, rows =>
          rows.reduce((sum, { count }) => sum + count, 0)
        )
    }),
    defineRoute({
      ...COMMANDS,
      path: '/v1/public/command-metrics',
      summary: 'Count the handled commands',
      responses: clusterWideResponse(
        'One entry per command and handler',
        Type.Array(Type.Object({ command: CommandName, ...HANDLED }))
      ),
      async handle({ rights }) {
        const { headers, rows } = await countHandled(activity, 'command', rights)
        return {
          headers,
          json: rows.map(({ name, clientId, context, componentName, count }) => ({
            command: name,
            clientId,
            context,
            componentName,
            count
          }))
        }
      }
    })
  ]
}

function queryRoutes({ activity, scheduler }: Messaging): HttpRoute[] {
  const countSubscriptions = (
    list: 'subscriptionsByQuery' | 'subscriptionsByComponent',
    name: string,
    scope: ListScope
  ) =>
    listResponse(activity.list(list), scope, rows => {
      const sum = (key: 'total' | 'active' | 'updates') =>
        rows.reduce((count, row) => count + (row.name === name ? row[key] : 0), 0)
      return { totalSubscriptions: sum('total'), activeSubscriptions: sum('active'), updates: sum('updates') }
    })
  return [
    defineRoute({
      ...QUERIES,
      path: '/v1/queries',
      operation: 'LIST_QUERIES',
      adminContext: true,
      summary: 'List the query handlers',
      responses: clusterWideResponse(
        'Sorted by query',
        Type.Array(
          Type.Object({
            query: QueryName,
            resultNames: ResultNames,
            components: Type.Array(
              Type.Object({ component: ComponentName, clients: Type.Array(Type.String()) })
            )
          })
        )
      ),
      handle: ({ rights }) =>
        listResponse(activity.list('queryHandlers'), { rights }, rows => groupByQuery(rows, scheduler))
    }),
    defineRoute({
      ...QUERIES,
      ...COMPONENT_LIST_INPUT,
      path: '/v1/components/:component/queries',
      summary: 'List the queries that an application handles',
      responses: clusterWideResponse(
        'Sorted by name',
        Type.Array(Type.Object({ name: QueryName, responseTypes: ResultNames }))
      ),
      handle: ({ params, query, rights }) =>
        listResponse(activity.list('queryHandlers'), { rights, contexts: query.context }, async rows =>
          (
            await groupByQuery(
              rows.filter(({ componentName }) => componentName === params.component),
              scheduler
            )
          ).map(({ query, resultNames }) => ({ name: query, responseTypes: resultNames }))
        )
    }),
    defineRoute({
      ...QUERIES,
      ...COMPONENT_LIST_INPUT,
      path: '/v1/components/:component/subscription-query-metric',
      summary: 'Count the subscription queries that an application has started',
      responses: SUBSCRIPTIONS,
      handle: ({ params, query, rights }) =>
        countSubscriptions('subscriptionsByComponent', params.component, { rights, contexts: query.context })
    }),
    defineRoute({
      ...QUERIES,
      ...COMPONENT_LIST_INPUT,
      path: '/v1/components/:component/subscription-query-metric/query/:query',
      summary: 'Count the subscriptions to a query across all applications',
      params: Type.Object({ component: ComponentName, query: QueryName }),
      responses: SUBSCRIPTIONS,
      handle: ({ params, query, rights }) =>
        countSubscriptions('subscriptionsByQuery', params.query, { rights, contexts: query.context })
    }),
    defineRoute({
      ...QUERIES,
      path: '/v1/public/query-metrics',
      summary: 'Count the handled queries',
      responses: clusterWideResponse(
        'One entry per query and handler',
        Type.Array(Type.Object({ queryDefinition: QueryDefinition, ...HANDLED }))
      ),
      async handle({ rights }) {
        const { headers, rows } = await countHandled(activity, 'query', rights)
        const json = rows.map(({ name, clientId, context, componentName, count }) => ({
          queryDefinition: { queryName: name, context },
          clientId,
          context,
          componentName,
          count
        }))
        return { headers, json }
      }
    })
  ]
}

/** Counts the handled messages by message name and handler. A message is counted on its sender's node, so all nodes' counts are summed. */
async function countHandled(activity: Messaging['activity'], kind: MessageKind, rights: CallRights) {
  const [handlers, handled] = await Promise.all([
    kind === 'command' ? activity.list('commandHandlers') : activity.list('queryHandlers'),
    activity.list(kind === 'command' ? 'handledCommands' : 'handledQueries')
  ])
  const shares = Map.groupBy(
    handled.rows,
    ({ context, name, clientId }) => `${context}\n${name}\n${clientId}`
  )
  const rows = [...handlers.rows].filter(createScopeFilter({ rights })).flatMap(handler => {
    const { clientId, context, componentName } = handler
    const names = 'commands' in handler ? handler.commands : handler.queries.map(({ name }) => name)
    return names.map(name => {
      const count = shares.get(`${context}\n${name}\n${clientId}`)?.reduce((sum, row) => sum + row.count, 0)
      return { name, clientId, context, componentName, count: count ?? 0 }
    })
  })
  return { headers: missingNodeHeaders(handlers, handled), rows }
}

/** Number of queries that one task of the scheduler describes. */
const QUERIES_PER_TASK = 2000

async function groupByQuery(handlers: readonly ActivityRows['queryHandlers'][], scheduler: Scheduler) {
  const byName = await scheduler.call(() =>
    Map.groupBy(
      handlers.flatMap(handler => handler.queries.map(query => ({ handler, query }))),
      ({ query }) => query.name
    )
  )
  const describe = (name: string) => {
    const rows = byName.get(name)!
    return {
      query: name,
      resultNames: [...new Set(rows.flatMap(({ query }) => query.resultNames))].sort(),
      components: [...Map.groupBy(rows, ({ handler }) => handler.componentName)].map(
        ([component, streams]) => ({
          component,
          clients: streams.map(({ handler }) => `${handler.streamId}.${handler.context}`)
        })
      )
    }
  }
  const names = await scheduler.call(() => [...byName.keys()].sort())
  const described: ReturnType<typeof describe>[] = []
  for (let at = 0; at < names.length; at += QUERIES_PER_TASK)
    described.push(...(await scheduler.call(() => names.slice(at, at + QUERIES_PER_TASK).map(describe))))
  return described
}
