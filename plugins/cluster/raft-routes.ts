import type { Administration } from '../../src/cluster/index.js'
import { type HttpRoutes, ServerError } from '../../src/wire/index.js'

/** The replication groups of this node, for test suites and for troubleshooting. */
export function raftRoutes(administration: Administration): HttpRoutes {
  const ownGroups = () =>
    administration.groups().filter(({ roles }) => roles.some(({ node }) => node === administration.node))
  return {
    routes: [
      {
        method: 'GET',
        path: '/internal/raft/groups',
        operation: 'RAFT_LIST_CONTEXTS',
        anyContext: true,
        handle: () => ({ json: ownGroups().map(({ name }) => name) })
      },
      {
        method: 'GET',
        path: '/internal/raft/contexts',
        operation: 'RAFT_LIST_CONTEXTS',
        anyContext: true,
        handle: () => ({ json: administration.contexts() })
      },
      {
        method: 'GET',
        path: '/internal/raft/status',
        operation: 'RAFT_GET_STATUS',
        anyContext: true,
        handle: ({ rights }) => ({
          json: administration.replicas().filter(({ context }) => rights.may(context))
        })
      },
      {
        method: 'GET',
        path: '/internal/raft/members/:group',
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
        operation: 'RAFT_STEPDOWN',
        handle: async ({ context }) => {
          const leader = await administration.transferLeadership(context)
          return { json: { success: true, message: `${leader} leads ${context}` } }
        }
      }
    ]
  }
}
