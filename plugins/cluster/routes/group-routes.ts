import {
  AllContexts,
  CHANGE_ERRORS,
  CreateGroupBody,
  GroupJson,
  NodeRole,
  Type
} from '../../../src/api/index.js'
import { type Administration, NODE_ROLES } from '../../../src/cluster/index.js'
import { checkScope, defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { getGroupOrThrow } from '../lookups.js'
import {
  ACCEPTED,
  acceptedResponse,
  affectedNote,
  MEMBERSHIP_CHANGE_ERRORS,
  NodeParameter,
  RemovalQuerystring,
  SUCCEEDED,
  succeededResponse,
  withDefaultRoles
} from './changes.js'

const GroupParameter = Type.String({ description: 'Replication group name', examples: ['orders'] })
const COMMON = { group: 'Replication groups', adminContext: true }
const CHANGE_MEMBER = {
  ...COMMON,
  path: '/v1/replicationgroups/:group/:node',
  audit: true,
  params: Type.Object({ group: GroupParameter, node: NodeParameter }),
  responses: ACCEPTED,
  errors: ['AXONIQ-2108', ...MEMBERSHIP_CHANGE_ERRORS]
} as const

/** Returns the routes that manage replication groups, their members and their leaders. */
export function groupRoutes(administration: Administration): HttpRoute[] {
  const contextsOf = (group: string) =>
    administration.groups().find(({ name }) => name === group)?.contexts ?? []
  return [
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/v1/public/replicationgroups',
      operation: 'LIST_REPLICATION_GROUPS',
      summary: 'List the replication groups',
      responses: { 200: { description: 'The groups', schema: Type.Array(GroupJson) } },
      handle: () => ({
        json: administration
          .groups()
          .map(group => ({ ...group, contexts: group.contexts.map(context => ({ context })) }))
      })
    }),
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/v1/replicationgroups/roles',
      operation: 'AUTHENTICATED',
      summary: 'List the roles that a node can have',
      responses: {
        200: { description: 'The roles', schema: Type.Array(Type.String()), example: NODE_ROLES }
      },
      handle: () => ({ json: NODE_ROLES })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/v1/replicationgroups',
      operation: 'CREATE_REPLICATION_GROUP',
      audit: ({ body: { name, roles = [] } }) => ({
        replicationGroup: name,
        members: withDefaultRoles(roles)
      }),
      summary: 'Create a replication group',
      body: CreateGroupBody,
      responses: ACCEPTED,
      errors: ['AXONIQ-1305', 'AXONIQ-2308', ...MEMBERSHIP_CHANGE_ERRORS],
      async handle({ body: { name, roles = [] } }) {
        await administration.createGroup(name, withDefaultRoles(roles))
        return acceptedResponse(`Replication group ${name} created`)
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'DELETE',
      path: '/v1/replicationgroups/:group',
      operation: 'DELETE_REPLICATION_GROUP',
      audit: true,
      summary: 'Delete a replication group and its contexts',
      params: Type.Object({ group: GroupParameter }),
      query: Type.Object({ ...RemovalQuerystring.properties, all: AllContexts }),
      responses: ACCEPTED,
      errors: ['AXONIQ-2108', 'AXONIQ-2304', ...CHANGE_ERRORS],
      async handle({ params: { group }, query: { all, ...removal } }) {
        const contexts = contextsOf(group)
        checkScope(contexts, all)
        await administration.deleteGroup(group, removal)
        return acceptedResponse(`Replication group ${group} removed${affectedNote(contexts)}`)
      }
    }),
    defineRoute({
      ...CHANGE_MEMBER,
      method: 'POST',
      operation: 'ADD_NODE_TO_REPLICATION_GROUP',
      summary: 'Add a node to a replication group, or change its role',
      query: Type.Object({ role: NodeRole }),
      async handle({ params: { group, node }, query: { role } }) {
        await administration.setMember(group, { node, role })
        return acceptedResponse(
          `Node ${node} added to replication group ${group} as ${role}${affectedNote(contextsOf(group), group)}`
        )
      }
    }),
    defineRoute({
      ...CHANGE_MEMBER,
      method: 'DELETE',
      operation: 'DELETE_NODE_FROM_REPLICATION_GROUP',
      summary: 'Remove a node from a replication group',
      query: RemovalQuerystring,
      async handle({ params: { group, node }, query }) {
        await administration.removeMember(group, node, query)
        return acceptedResponse(
          `Node ${node} removed from replication group ${group}${affectedNote(contextsOf(group), group)}`
        )
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/internal/replicationgroups/:group/transfer-leadership',
      operation: 'RAFT_STEPDOWN',
      audit: true,
      summary: 'Transfer the leadership of every context in a replication group',
      params: Type.Object({ group: GroupParameter }),
      query: Type.Object({
        node: Type.Optional(
          Type.String({
            description:
              'The new leader, which stays pinned until the next transfer. Defaults to the most up-to-date primary, pinned for one hour.'
          })
        )
      }),
      responses: SUCCEEDED,
      errors: ['AXONIQ-1500', 'AXONIQ-2100', 'AXONIQ-2108', 'AXONIQ-2307'],
      async handle({ params, query }) {
        const group = getGroupOrThrow(administration, params.group)
        const leaders: string[] = []
        for (const context of group.contexts) {
          const leader = await administration.transferLeadership(context, query.node || undefined)
          leaders.push(`${leader} leads ${context}`)
        }
        return succeededResponse(
          leaders.length === 0 ? `${group.name} has no contexts to lead` : leaders.join(', ')
        )
      }
    })
  ]
}
