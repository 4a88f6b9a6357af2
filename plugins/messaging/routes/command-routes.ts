import { ClientId, ComponentName, ContextName, NodeName, Type } from '../../../src/api/index.js'
import type { Messaging } from '../../../src/messaging/index.js'
import {
  clusterWideResponse,
  defineRoute,
  type HttpRoute,
  missingNodeHeaders
} from '../../../src/wire/index.js'
import { BY_COMPONENT, inScope, listResponse, sumHandled } from './cluster-lists.js'

const LIST = { method: 'GET', group: 'Commands', adminContext: true } as const
const CommandName = Type.String({ examples: ['PlaceOrder'] })
const HandlerStream = Type.String({ description: 'Stream ID and context', examples: ['1@shop.4e3b.default'] })

/** Returns the routes that list the command handlers of all nodes, and count their commands. */
export function commandRoutes({ activity, node: self }: Messaging): HttpRoute[] {
  return [
    defineRoute({
      ...LIST,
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
      ...LIST,
      ...BY_COMPONENT,
      path: '/v1/components/:component/commands',
      operation: 'AUTHENTICATED',
      summary: 'List the commands that an application handles',
      responses: clusterWideResponse('Sorted by name', Type.Array(Type.Object({ name: CommandName }))),
      handle: ({ params, query, rights }) =>
        listResponse(activity.list('commandHandlers'), { rights, contexts: query.context }, rows => {
          const names = rows.flatMap(row => (row.componentName === params.component ? row.commands : []))
          return [...new Set(names)].sort().map(name => ({ name }))
        })
    }),
    defineRoute({
      ...LIST,
      path: '/v1/commands/queues',
      operation: 'GET_COMMANDS_QUEUE',
      summary: 'Count the commands queued for each handler',
      responses: clusterWideResponse(
        'One entry per stream',
        Type.Array(Type.Object({ client: HandlerStream, count: Type.Int64() }))
      ),
      handle: ({ rights }) =>
        listResponse(activity.list('commandHandlers'), { rights }, rows =>
          rows.flatMap(({ streamId, context, waiting }) =>
            waiting === undefined ? [] : { client: `${streamId}.${context}`, count: waiting }
          )
        )
    }),
    defineRoute({
      ...LIST,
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
      ...LIST,
      path: '/v1/public/command-metrics',
      operation: 'AUTHENTICATED',
      summary: 'Count the handled commands',
      responses: clusterWideResponse(
        'One entry per command and handler',
        Type.Array(
          Type.Object({
            command: CommandName,
            clientId: ClientId,
            context: ContextName,
            componentName: ComponentName,
            count: Type.Int64()
          })
        )
      ),
      async handle({ rights }) {
        const [handlers, handled] = await Promise.all([
          activity.list('commandHandlers'),
          activity.list('handledCommands')
        ])
        const count = sumHandled(handled.rows)
        const json = handlers.rows
          .filter(inScope({ rights }))
          .flatMap(({ clientId, context, componentName, commands }) =>
            commands.map(command => ({
              command,
              clientId,
              context,
              componentName,
              count: count(context, command, clientId)
            }))
          )
        return { headers: missingNodeHeaders(handlers, handled), json }
      }
    })
  ]
}
