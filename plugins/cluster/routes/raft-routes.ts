import { ContextJson, ContextName, MemberJson, Type } from '../../../src/api/index.js'
import type { Administration } from '../../../src/cluster/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { getGroupOrThrow } from '../lookups.js'
import { SUCCEEDED, succeededResponse } from './changes.js'

const LIST = { method: 'GET', anyContext: true } as const
const LOCAL_VIEW = 'As seen by this node'
const GroupName = Type.String({ description: 'Replication group name', examples: ['default'] })

/** Returns the internal routes that expose this node's Raft groups, for test suites and troubleshooting. */
export function raftRoutes(administration: Administration): HttpRoute[] {
  return [
    defineRoute({
      ...LIST,
      path: '/internal/raft/groups',
      operation: 'RAFT_LIST_CONTEXTS',
      summary: 'List the replication groups of this node',
      responses: { 200: { description: LOCAL_VIEW, schema: Type.Array(GroupName) } },
      handle: () => ({
        json: administration
          .groups()
          .filter(({ roles }) => roles.some(({ node }) => node === administration.node))
          .map(({ name }) => name)
      })
    }),
    defineRoute({
      ...LIST,
      path: '/internal/raft/contexts',
      operation: 'RAFT_LIST_CONTEXTS',
      summary: 'List the contexts',
      responses: { 200: { description: LOCAL_VIEW, schema: Type.Array(ContextJson) } },
      handle: () => ({ json: administration.contexts() })
    }),
    defineRoute({
      ...LIST,
      path: '/internal/raft/status',
      operation: 'RAFT_GET_STATUS',
      summary: 'Get the Raft status of each replica on this node',
      responses: {
        200: {
          description: LOCAL_VIEW,
          schema: Type.Array(Type.Unknown()),
          example: [
            { context: 'default', state: 'leader', term: 2, committed: 17, applied: 17, followers: [] }
          ]
        }
      },
      handle: ({ rights }) => ({
        json: administration.replicas().filter(({ context }) => rights.may(context))
      })
    }),
    defineRoute({
      ...LIST,
      path: '/internal/raft/members/:group',
      operation: 'RAFT_LIST_CONTEXT_MEMBERS',
      summary: 'List the members of a replication group',
      params: Type.Object({ group: GroupName }),
      responses: { 200: { description: LOCAL_VIEW, schema: Type.Array(MemberJson) } },
      errors: ['AXONIQ-2108'],
      handle: ({ params }) => ({ json: getGroupOrThrow(administration, params.group).roles })
    }),
    defineRoute({
      // This changes state, but existing scripts call it with GET.
      method: 'GET',
      path: '/internal/context/:context/stepdown',
      operation: 'RAFT_STEPDOWN',
      audit: true,
      summary: 'Transfer the leadership of a context',
      params: Type.Object({ context: ContextName }),
      responses: SUCCEEDED,
      errors: ['AXONIQ-1302', 'AXONIQ-1500', 'AXONIQ-2100'],
      handle: async ({ context }) =>
        succeededResponse(`${await administration.transferLeadership(context)} leads ${context}`)
    })
  ]
}
