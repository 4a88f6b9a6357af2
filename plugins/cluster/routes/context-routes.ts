import {
  CHANGE_ERRORS,
  CONVERSION_RISKS,
  ContextJson,
  ContextName,
  CreateContextBody,
  NodeRole,
  Properties,
  Type
} from '../../../src/api/index.js'
import {
  ADMIN_CONTEXT,
  type Administration,
  DELETED_EVENTS_PROPERTY,
  DELETES_LAST_COPY_PROPERTY,
  EFFECTIVE_PROPERTIES,
  FAILURE_TOLERANCE_PROPERTY,
  ignoredProperties,
  RETENTION_TIME_PROPERTY
} from '../../../src/cluster/index.js'
import { STORAGE_QUOTA_PROPERTY } from '../../../src/eventstore/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { getContextOrThrow, getGroupOrThrow } from '../lookups.js'
import {
  ACCEPTED,
  acceptedResponse,
  affectedNote,
  MEMBERSHIP_CHANGE_ERRORS,
  NodeParameter,
  RemovalQuerystring,
  SUCCEEDED,
  stringifyValues,
  succeededResponse,
  withDefaultRoles
} from './changes.js'

const NO_EFFECT = 'This version stores the value, but ignores it.'

/** The context properties that clients and dashboards offer to their users. */
const CONTEXT_PROPERTIES = [
  ...['event', 'snapshot'].flatMap(kind => [
    { key: `${kind}.storage`, description: `Directory for ${kind}s. ${NO_EFFECT}`, updatable: false },
    {
      key: `${kind}.index-format`,
      description: `Format of the ${kind} index. ${NO_EFFECT}`,
      updatable: false
    },
    { key: `${kind}.segment-size`, description: `Size of each ${kind} file. ${NO_EFFECT}`, updatable: true }
  ]),
  ...Object.entries({
    [RETENTION_TIME_PROPERTY]:
      'How long primaries retain events that a SECONDARY also stores, for example 30d.',
    [DELETES_LAST_COPY_PROPERTY]: `If true, and the context has no SECONDARY, events older than ${RETENTION_TIME_PROPERTY} are permanently deleted on all nodes. The retention time must then include a unit.`,
    [DELETED_EVENTS_PROPERTY]:
      'How a DCB read or condition handles deleted events. The default, fail, returns an error; ignore treats the events as if they had never existed.',
    [STORAGE_QUOTA_PROPERTY]:
      'The storage that the context may use on each replica, for example 20GB. At the quota, appends are rejected.',
    [FAILURE_TOLERANCE_PROPERTY]:
      'How many node failures the context must survive for the status to be OK. By default, as many as the cluster could offer, up to 2. 0 accepts a single replica.',
    'snapshot.retention-time': `How long primaries retain snapshots. ${NO_EFFECT}`
  }).map(([key, description]) => ({ key, description, updatable: true }))
]

const ContextSummary = Type.Object({
  contextName: ContextName,
  dcbContext: Type.Boolean(),
  replicationGroup: ContextJson.properties.replicationGroup
})
const ContextParameter = Type.String({ description: 'Context name', examples: ['orders'] })
const READ = { method: 'GET', operation: 'AUTHENTICATED', group: 'Contexts' } as const
const CHANGE = {
  group: 'Contexts',
  adminContext: true,
  audit: true,
  responses: ACCEPTED,
  errors: ['AXONIQ-1302', 'AXONIQ-2304', ...CHANGE_ERRORS]
} as const
const CHANGE_CONTEXT = { ...CHANGE, params: Type.Object({ context: ContextParameter }) }
/** A context has the same members as its replication group, so these routes change the group. */
const CHANGE_MEMBER = {
  ...CHANGE,
  path: '/v1/context/:context/:node',
  params: Type.Object({ context: ContextParameter, node: NodeParameter }),
  errors: ['AXONIQ-1302', ...MEMBERSHIP_CHANGE_ERRORS]
} as const

/** Returns the routes that list, create, change and delete contexts. */
export function contextRoutes(
  administration: Administration,
  options: { readonly developmentMode: boolean }
): HttpRoute[] {
  const groupOf = (context: string) => getContextOrThrow(administration, context).replicationGroup
  const siblingsNote = (context: string) =>
    affectedNote(getGroupOrThrow(administration, groupOf(context)).contexts, context)
  const purge = defineRoute({
    ...CHANGE,
    method: 'DELETE',
    path: '/v1/devmode/purge-events',
    operation: 'DELETE_CONTEXT',
    summary: 'Delete all events and snapshots of the default context',
    details: 'Available only in development mode.',
    responses: { 200: { description: 'The events and snapshots were deleted' } },
    async handle() {
      await administration.purgeContext('default')
      return {}
    }
  })
  return [
    defineRoute({
      ...READ,
      path: '/v1/public/context',
      summary: 'List the contexts',
      responses: {
        200: { description: 'The contexts visible to the caller', schema: Type.Array(ContextJson) }
      },
      handle: ({ rights }) => ({
        json: administration.contexts().filter(({ context }) => rights.may(context))
      })
    }),
    defineRoute({
      ...READ,
      path: '/v2/contexts',
      summary: 'List the contexts, and whether each is a DCB context',
      responses: {
        200: { description: 'The contexts visible to the caller', schema: Type.Array(ContextSummary) }
      },
      handle: ({ rights }) => ({
        json: administration
          .contexts()
          .filter(({ context }) => rights.may(context))
          // Scripts search the text of the response for the first two members, in this order.
          .map(({ context, dcbContext = false, replicationGroup }) => ({
            contextName: context,
            dcbContext,
            replicationGroup
          }))
      })
    }),
    defineRoute({
      ...READ,
      path: '/v1/public/visiblecontexts',
      summary: 'List the names of the contexts',
      query: Type.Object({ includeAdmin: Type.Boolean({ description: 'Include `_admin`', default: false }) }),
      responses: {
        200: { description: 'The contexts visible to the caller', schema: Type.Array(ContextName) }
      },
      handle: ({ query, rights }) => ({
        json: administration
          .contexts()
          .map(({ context }) => context)
          .filter(context => rights.may(context) && (query.includeAdmin || context !== ADMIN_CONTEXT))
      })
    }),
    defineRoute({
      ...READ,
      path: '/v1/public/context-properties',
      summary: 'List the known context properties',
      responses: {
        200: {
          description: 'A context can also store other keys',
          schema: Type.Array(
            Type.Object({ key: Type.String(), description: Type.String(), updatable: Type.Boolean() })
          ),
          example: CONTEXT_PROPERTIES.filter(({ key }) => key === RETENTION_TIME_PROPERTY)
        }
      },
      handle: () => ({ json: CONTEXT_PROPERTIES })
    }),
    defineRoute({
      ...CHANGE,
      method: 'POST',
      path: '/v1/context',
      operation: 'CREATE_CONTEXT',
      audit: ({ body: { context, replicationGroup, roles, nodes, dcbContext, metaData } }) => ({
        context,
        replicationGroup,
        members: roles && withDefaultRoles(roles),
        nodes,
        dcbContext,
        properties: metaData
      }),
      summary: 'Create a context',
      details:
        'Creates the replication group if it does not exist. Its members are `roles` if given, otherwise `nodes` as primaries, otherwise the primaries of `_admin`. Nodes that have a role of their own, such as backup-only nodes, join too. In a cluster of one node, the name `axonserver` stands for that node.',
      body: CreateContextBody,
      errors: ['AXONIQ-1304', 'AXONIQ-2308', ...MEMBERSHIP_CHANGE_ERRORS],
      async handle({ body: { context, replicationGroup, roles = [], nodes = [], dcbContext, ...body } }) {
        const members = roles.length > 0 ? roles : nodes.map(node => ({ node }))
        const metaData = body.metaData && stringifyValues(body.metaData)
        await administration.createContext({
          context,
          replicationGroup,
          roles: members.length > 0 ? withDefaultRoles(members) : undefined,
          metaData,
          ...(dcbContext && { dcbContext })
        })
        return acceptedResponse(`Context ${context} created${ignoredPropertiesNote(metaData)}`)
      }
    }),
    defineRoute({
      ...CHANGE_CONTEXT,
      method: 'PUT',
      path: '/internal/context/:context/dcb',
      operation: 'CREATE_CONTEXT',
      summary: 'Convert a context to a DCB context',
      details: `${CONVERSION_RISKS} \`GET /v1/components/clients\` lists the connected applications, and \`GET /v1/backups\` gives the age of the last backup. The context stays available, and serves DCB calls once its events are indexed by tag.`,
      async handle({ params: { context } }) {
        await administration.convertContext(context)
        return acceptedResponse(`Context ${context} is being converted to a DCB context. ${CONVERSION_RISKS}`)
      }
    }),
    defineRoute({
      ...CHANGE_CONTEXT,
      method: 'PATCH',
      path: '/v1/context/:context',
      operation: 'UPDATE_CONTEXT_PROPERTIES',
      audit: ({ body }) => ({ properties: body }),
      summary: 'Set properties of a context',
      body: {
        ...Properties,
        description: 'Other properties are left unchanged',
        examples: [{ team: 'sales' }]
      },
      responses: SUCCEEDED,
      async handle({ params: { context }, body }) {
        const properties = stringifyValues(body)
        await administration.updateContext(context, properties)
        return succeededResponse(
          `Properties of context ${context} updated${ignoredPropertiesNote(properties)}`
        )
      }
    }),
    defineRoute({
      ...CHANGE_CONTEXT,
      method: 'DELETE',
      path: '/v1/context/:context',
      operation: 'DELETE_CONTEXT',
      summary: 'Delete a context and its events',
      query: RemovalQuerystring,
      async handle({ params: { context }, query }) {
        await administration.deleteContext(context, query)
        return acceptedResponse(`Context ${context} removed`)
      }
    }),
    defineRoute({
      ...CHANGE_MEMBER,
      method: 'POST',
      operation: 'ADD_NODE_TO_CONTEXT',
      summary: 'Add a node to the replication group of a context',
      query: Type.Object({ role: NodeRole }),
      async handle({ params: { context, node }, query: { role } }) {
        await administration.setMember(groupOf(context), { node, role })
        return acceptedResponse(`Node ${node} added to context ${context} as ${role}${siblingsNote(context)}`)
      }
    }),
    defineRoute({
      ...CHANGE_MEMBER,
      method: 'DELETE',
      operation: 'DELETE_NODE_FROM_CONTEXT',
      summary: 'Remove a node from the replication group of a context',
      query: RemovalQuerystring,
      async handle({ params: { context, node }, query }) {
        await administration.removeMember(groupOf(context), node, query)
        return acceptedResponse(`Node ${node} removed from context ${context}${siblingsNote(context)}`)
      }
    }),
    ...(options.developmentMode ? [purge] : [])
  ]
}

/** Returns a note that lists the ignored properties. Axon Server honors some of them, so operators expect an effect. */
function ignoredPropertiesNote(properties: Readonly<Record<string, string>> = {}): string {
  const keys = ignoredProperties(properties)
  return keys.length === 0
    ? ''
    : `. These properties are stored, but currently ignored: ${keys.join(', ')}. Only ${EFFECTIVE_PROPERTIES.join(', ')}, consistency.* and idempotency.* have an effect`
}
