import type { Administration, ContextDescription } from '../../src/cluster/index.js'
import {
  ContextOverview,
  CreateContextRequest,
  DeleteContextRequest,
  GetContextRequest,
  UpdateContextPropertiesRequest
} from '../../src/wire/generated/admin.js'
import { type GrpcService, listStreamMethod, unaryMethod } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, type Operation } from '../../src/wire/index.js'
import { clusterChangeMethod, clusterMethodOptions, toGroupOverview } from './admin-protocol.js'
import { ContextUpdatePublisher } from './context-update-publisher.js'
import { getContextOrThrow } from './lookups.js'

const SERVICE = '/io.axoniq.axonserver.grpc.admin.ContextAdminService'

/** Implements `io.axoniq.axonserver.grpc.admin.ContextAdminService`. A change completes as soon as it is accepted. */
export function contextAdminService(administration: Administration): GrpcService {
  const updates = new ContextUpdatePublisher(administration)
  const change = (method: string, operation: Operation, run: (request: Buffer) => Promise<void>) =>
    clusterChangeMethod(`${SERVICE}/${method}`, operation, run)
  return {
    methods: [
      change('CreateContext', 'CREATE_CONTEXT', async request => {
        const { name, replicationGroupName, metaData, dcbContext } = decodeMessage(
          CreateContextRequest,
          request
        )
        await administration.createContext({
          context: name,
          replicationGroup: replicationGroupName || undefined,
          metaData,
          ...(dcbContext && { dcbContext })
        })
      }),
      change('UpdateContextProperties', 'UPDATE_CONTEXT_PROPERTIES', request => {
        const { name, metaData } = decodeMessage(UpdateContextPropertiesRequest, request)
        return administration.updateContext(name, metaData)
      }),
      change('DeleteContext', 'DELETE_CONTEXT', async request => {
        const { name, preserveEventStore } = decodeMessage(DeleteContextRequest, request)
        await administration.deleteContext(name, { preserveEventStore })
      }),
      unaryMethod(
        `${SERVICE}/GetContext`,
        (request, { rights }) => {
          const { name } = decodeMessage(GetContextRequest, request)
          rights.check(name)
          return contextMessage(administration, getContextOrThrow(administration, name))
        },
        clusterMethodOptions('AUTHENTICATED')
      ),
      listStreamMethod(
        `${SERVICE}/GetContexts`,
        async (_request, { rights }) =>
          administration
            .contexts()
            .filter(({ context }) => rights.sees(context))
            .map(context => contextMessage(administration, context)),
        clusterMethodOptions('AUTHENTICATED')
      ),
      {
        ...clusterMethodOptions('AUTHENTICATED'),
        kind: 'serverStream',
        isEndless: true,
        path: `${SERVICE}/SubscribeContextUpdates`,
        open: call => updates.subscribe(call)
      }
    ],
    drain: () => updates.end()
  }
}

function contextMessage(administration: Administration, context: ContextDescription): Buffer {
  const group = administration.groups().find(({ name }) => name === context.replicationGroup)
  return encodeMessage(ContextOverview, {
    name: context.context,
    replicationGroup: group === undefined ? undefined : toGroupOverview(administration, group),
    metaData: { ...context.metaData },
    pendingSince: context.pendingSince,
    changePending: context.changePending,
    dcbContext: context.dcbContext ?? false
  })
}
