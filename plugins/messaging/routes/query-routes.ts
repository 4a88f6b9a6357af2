import { ClientId, ComponentName, ContextName, Type } from '../../../src/api/index.js'
import type { Messaging } from '../../../src/messaging/index.js'
import {
  clusterWideResponse,
  defineRoute,
  type HttpRoute,
  missingNodeHeaders
} from '../../../src/wire/index.js'
import { BY_COMPONENT, inScope, type ListScope, listResponse, sumHandled } from './cluster-lists.js'

interface QueryHandler {
  readonly streamId: string
  readonly context: string
  readonly componentName: string
  readonly queries: readonly { readonly name: string; readonly resultNames: readonly string[] }[]
}

const LIST = { method: 'GET', operation: 'AUTHENTICATED', group: 'Queries' } as const
const QueryName = Type.String({ description: 'Query name', examples: ['FindOrder'] })
const ResultNames = Type.Array(Type.String({ examples: ['Order'] }))
const SUBSCRIPTIONS = clusterWideResponse(
  'Counted since the nodes started',
  Type.Object({ totalSubscriptions: Type.Int64(), activeSubscriptions: Type.Int64(), updates: Type.Int64() })
)

/** Returns the routes that list the query handlers of all nodes, and count their queries and subscriptions. */
export function queryRoutes({ activity }: Messaging): HttpRoute[] {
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
      ...LIST,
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
      handle: ({ rights }) => listResponse(activity.list('queryHandlers'), { rights }, groupByQuery)
    }),
    defineRoute({
      ...LIST,
      ...BY_COMPONENT,
      path: '/v1/components/:component/queries',
      summary: 'List the queries that an application handles',
      responses: clusterWideResponse(
        'Sorted by name',
        Type.Array(Type.Object({ name: QueryName, responseTypes: ResultNames }))
      ),
      handle: ({ params, query, rights }) =>
        listResponse(activity.list('queryHandlers'), { rights, contexts: query.context }, rows =>
          groupByQuery(rows.filter(({ componentName }) => componentName === params.component)).map(
            ({ query, resultNames }) => ({ name: query, responseTypes: resultNames })
          )
        )
    }),
    defineRoute({
      ...LIST,
      ...BY_COMPONENT,
      path: '/v1/components/:component/subscription-query-metric',
      summary: 'Count the subscription queries that an application has started',
      responses: SUBSCRIPTIONS,
      handle: ({ params, query, rights }) =>
        countSubscriptions('subscriptionsByComponent', params.component, { rights, contexts: query.context })
    }),
    defineRoute({
      ...LIST,
      ...BY_COMPONENT,
      path: '/v1/components/:component/subscription-query-metric/query/:query',
      summary: 'Count the subscriptions to a query across all applications',
      params: Type.Object({ component: ComponentName, query: QueryName }),
      responses: SUBSCRIPTIONS,
      handle: ({ params, query, rights }) =>
        countSubscriptions('subscriptionsByQuery', params.query, { rights, contexts: query.context })
    }),
    defineRoute({
      ...LIST,
      path: '/v1/public/query-metrics',
      summary: 'Count the handled queries',
      responses: clusterWideResponse(
        'One entry per query and handler',
        Type.Array(
          Type.Object({
            queryDefinition: Type.Object({ queryName: QueryName, context: ContextName }),
            clientId: ClientId,
            context: ContextName,
            componentName: ComponentName,
            count: Type.Int64()
          })
        )
      ),
      async handle({ rights }) {
        const [handlers, handled] = await Promise.all([
          activity.list('queryHandlers'),
          activity.list('handledQueries')
        ])
        const count = sumHandled(handled.rows)
        const json = handlers.rows
          .filter(inScope({ rights }))
          .flatMap(({ clientId, context, componentName, queries }) =>
            queries.map(({ name }) => ({
              queryDefinition: { queryName: name, context },
              clientId,
              context,
              componentName,
              count: count(context, name, clientId)
            }))
          )
        return { headers: missingNodeHeaders(handlers, handled), json }
      }
    })
  ]
}

function groupByQuery(handlers: readonly QueryHandler[]) {
  const byQuery = new Map<string, { resultNames: Set<string>; components: Map<string, string[]> }>()
  for (const { streamId, context, componentName, queries } of handlers) {
    for (const { name, resultNames } of queries) {
      const entry = byQuery.get(name) ?? { resultNames: new Set(), components: new Map() }
      byQuery.set(name, entry)
      for (const resultName of resultNames) entry.resultNames.add(resultName)
      const clients = entry.components.get(componentName) ?? []
      entry.components.set(componentName, [...clients, `${streamId}.${context}`])
    }
  }
  return [...byQuery]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([query, { resultNames, components }]) => ({
      query,
      resultNames: [...resultNames].sort(),
      components: [...components].map(([component, clients]) => ({ component, clients }))
    }))
}
