import { type Messaging, type ProcessorStatus, statusFor } from '../../src/messaging/index.js'
import {
  type ClientApplication,
  ConnectedApplicationOverview,
  ContextId
} from '../../src/wire/generated/admin.js'
import { type GrpcService, unaryMethod } from '../../src/wire/grpc/index.js'
import { type CallRights, encodeMessage, requestDecoder, ServerError } from '../../src/wire/index.js'

const decodeRequest = requestDecoder('admin.ContextId', ContextId)

/** Implements `GetConnectedApplicationsByContext`, the only `ApplicationAdminService` rpc that is not about registered applications. */
export function connectedApplicationsService(messaging: Messaging): GrpcService {
  return {
    methods: [
      unaryMethod(
        '/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/GetConnectedApplicationsByContext',
        async (request, call) => {
          const context = decodeRequest(request).contextName || call.context
          call.rights.check(context)
          return encodeMessage(
            ConnectedApplicationOverview,
            await overviewOf(messaging, context, call.rights)
          )
        },
        { anyContext: true, operation: 'LIST_CONNECTED_APPS' }
      )
    ]
  }
}

/** Builds the overview of a context. Its `nodes` field lists only the nodes that responded. */
async function overviewOf(
  { activity, processors, served }: Messaging,
  context: string,
  rights: CallRights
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
  const byComponent = <Row extends { context: string; componentName: string }>(rows: readonly Row[]) =>
    Map.groupBy(
      rows.filter(row => row.context === context),
      row => row.componentName
    )
  const clientsOf = byComponent(clients.rows)
  const commandHandlersOf = byComponent(commandHandlers.rows)
  const queryHandlersOf = byComponent(queryHandlers.rows)
  const reportsOf = Map.groupBy(
    statuses
      .filter(status => status.context === context)
      .flatMap(status => toReports(statusFor(rights, status))),
    report => report.streamId
  )
  const applicationOf = (name: string): ClientApplication => {
    const queries = Map.groupBy(
      queryHandlersOf.get(name)?.flatMap(row => row.queries) ?? [],
      query => query.name
    )
    return {
      name,
      clients: clientsOf.get(name)!.map(({ clientId, node, streamId }) => ({
        name: clientId,
        node,
        processors: reportsOf.get(streamId) ?? []
      })),
      commands: distinct(commandHandlersOf.get(name)?.flatMap(row => row.commands) ?? []),
      queries: [...queries].map(([request, rows]) => ({
        request,
        responseTypes: distinct(rows.flatMap(row => row.resultNames))
      }))
    }
  }
  return {
    nodes: nodes.map(({ name }) => name).filter(name => !clients.silent.includes(name)),
    applications: distinct([...clientsOf.keys()]).map(applicationOf)
  }
}

function toReports(status: ProcessorStatus) {
  return status.instances.map(instance => ({
    streamId: instance.client.streamId,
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
}

function distinct(names: readonly string[]): string[] {
  return [...new Set(names)].sort()
}
