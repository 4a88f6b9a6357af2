import type { Administration } from '../../../src/cluster/index.js'
import { type HttpRoutes, type RouteDescription, ServerError } from '../../../src/wire/index.js'

const MEMBERS = [{ node: 'node-1', role: 'PRIMARY' }]
const NAME = { in: 'path', description: 'Its name', schema: { type: 'string' }, example: 'default' } as const
const DESCRIPTIONS = {
  groups: list('List the replication groups of this node', ['default']),
  contexts: list('List the contexts', [{ context: 'default', leader: 'node-1', roles: MEMBERS }]),
  status: list('List the state of each log on this node', [
    { context: 'default', state: 'leader', term: 2, committed: 17, applied: 17, followers: [] }
  ]),
  members: {
    ...list('List the members of a replication group', MEMBERS),
    parameters: [{ ...NAME, name: 'group' }],
    errors: ['AXONIQ-2108']
  },
  stepDown: {
    summary: 'Hand over the leadership of a context',
    parameters: [{ ...NAME, name: 'context' }],
    answers: {
      200: {
        description: 'Names the new leader.',
        schema: { type: 'object' },
        example: { success: true, message: 'node-2 leads default' }
      }
    },
    errors: ['AXONIQ-1302', 'AXONIQ-1500', 'AXONIQ-2100']
  }
} satisfies Record<string, RouteDescription>

/** The replication groups of this node, for test suites and for troubleshooting. */
export function raftRoutes(administration: Administration): HttpRoutes {
  const ownGroups = () =>
    administration.groups().filter(({ roles }) => roles.some(({ node }) => node === administration.node))
  return {
    routes: [
      {
        method: 'GET',
        path: '/internal/raft/groups',
        description: DESCRIPTIONS.groups,
        operation: 'RAFT_LIST_CONTEXTS',
        anyContext: true,
        handle: () => ({ json: ownGroups().map(({ name }) => name) })
      },
      {
        method: 'GET',
        path: '/internal/raft/contexts',
        description: DESCRIPTIONS.contexts,
        operation: 'RAFT_LIST_CONTEXTS',
        anyContext: true,
        handle: () => ({ json: administration.contexts() })
      },
      {
        method: 'GET',
        path: '/internal/raft/status',
        description: DESCRIPTIONS.status,
        operation: 'RAFT_GET_STATUS',
        anyContext: true,
        handle: ({ rights }) => ({
          json: administration.replicas().filter(({ context }) => rights.may(context))
        })
      },
      {
        method: 'GET',
        path: '/internal/raft/members/:group',
        description: DESCRIPTIONS.members,
        operation: 'RAFT_LIST_CONTEXT_MEMBERS',
        anyContext: true,
        handle: ({ params: { group } }) => {
          const found = administration.groups().find(({ name }) => name === group)
          if (found === undefined)
            throw new ServerError('AXONIQ-2108', `There is no replication group ${group}`)
          return { json: found.roles }
        }
      },
      {
        // A GET although it makes a change, because existing scripts call it so.
        method: 'GET',
        path: '/internal/context/:context/stepdown',
        description: DESCRIPTIONS.stepDown,
        operation: 'RAFT_STEPDOWN',
        handle: async ({ context }) => {
          const leader = await administration.transferLeadership(context)
          return { json: { success: true, message: `${leader} leads ${context}` } }
        }
      }
    ]
  }
}

function list(summary: string, example: readonly unknown[]): RouteDescription {
  return {
    summary,
    answers: { 200: { description: 'As this node sees it', schema: { type: 'array', items: {} }, example } }
  }
}
