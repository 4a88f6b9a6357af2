import type { Messaging, ProcessorStatus } from '../../src/messaging/index.js'
import {
  type ClientApplication,
  ConnectedApplicationOverview,
  ContextId
} from '../../src/wire/generated/admin.js'
import { type GrpcService, unaryMethod } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, ServerError } from '../../src/wire/index.js'

/** Implements `GetConnectedApplicationsByContext`, the only `ApplicationAdminService` rpc that is not about registered applications. */
export function connectedApplicationsService(messaging: Messaging): GrpcService {
  return {
    methods: [
      unaryMethod(
        '/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/GetConnectedApplicationsByContext',
        async (request, call) => {
          const context = decodeMessage(ContextId, request).contextName || call.context
          call.rights.check(context)
          return encodeMessage(ConnectedApplicationOverview, await overviewOf(messaging, context))
        },
        { anyContext: true, operation: 'LIST_CONNECTED_APPS' }
      )
    ]
  }
}

/** Builds the overview of a context. Its `nodes` field lists only the nodes that responded. */
async function overviewOf(
  { activity, processors, served }: Messaging,
  context: string
): Promise<ConnectedApplicationOverview> {
  const nodes = served.nodesOf(context)
  if (nodes === undefined)
    throw new ServerError('AXONIQ-1302', `Context ${context} does not exist or does not serve applications`)
  const [clients, commandHandlers, queryHandlers, statuses] = await Promise.all([
    activity.list('clients'),
    activity.list('commandHandlers'),
    activity.list('queryHandlers'),
    processors.list()
  ])
  const applicationOf = (name: string): ClientApplication => {
    const isOwn = (row: { context: string; componentName: string }) =>
      row.context === context && row.componentName === name
    const responseTypes = new Map<string, string[]>()
    for (const query of queryHandlers.rows.filter(isOwn).flatMap(({ queries }) => queries))
      responseTypes.set(
        query.name,
        distinct([...(responseTypes.get(query.name) ?? []), ...query.resultNames])
      )
    return {
      name,
      clients: clients.rows.filter(isOwn).map(({ clientId, node, streamId }) => ({
        name: clientId,
        node,
        processors: reportsOf(statuses, streamId)
      })),
      commands: distinct(commandHandlers.rows.filter(isOwn).flatMap(({ commands }) => commands)),
      queries: [...responseTypes].map(([request, responseTypes]) => ({ request, responseTypes }))
    }
  }
  const names = clients.rows.filter(row => row.context === context).map(({ componentName }) => componentName)
  return {
    nodes: nodes.map(({ name }) => name).filter(name => !clients.silent.includes(name)),
    applications: distinct(names).map(applicationOf)
  }
}

function reportsOf(statuses: readonly ProcessorStatus[], streamId: string) {
  return statuses.flatMap(status =>
    status.instances
      .filter(({ client }) => client.streamId === streamId)
      .map(instance => ({
        processorName: status.name,
        mode: status.mode,
        tokenStoreIdentifier: status.tokenStoreIdentifier,
        isStreamingProcessor: status.isStreaming,
        loadBalancingStrategyName: status.loadBalancingStrategy,
        activeThreads: instance.activeThreads,
        availableThreads: instance.availableThreads,
        running: instance.isRunning,
        error: instance.isInError,
        segmentStatus: [...instance.segments]
      }))
  )
}

function distinct(names: readonly string[]): string[] {
  return [...new Set(names)].sort()
}
