import { type Administration, type GroupInfo, NODE_ROLES } from '../../../src/cluster/index.js'
import { ServerError } from '../../../src/wire/index.js'
import { GROUPS } from '../../rest/descriptions/contexts.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { objectBody, pathParameter, query } from '../../rest/parameters.js'
import { type GivenRoles, memberOf, readRoles, removalOf, success } from './changes.js'

const GROUP = '/v1/replicationgroups/:group'

/** Replication groups, their members and leaders. */
export function groupRoutes(administration: Administration): Routes {
  return app => {
    app.get('/v1/public/replicationgroups', needs('LIST_REPLICATION_GROUPS', GROUPS.list), async () =>
      administration
        .groups()
        .map(group => ({ ...group, contexts: group.contexts.map(context => ({ context })) }))
    )
    app.get('/v1/replicationgroups/roles', needs('AUTHENTICATED', GROUPS.roles), async () => NODE_ROLES)

    app.post(
      '/v1/replicationgroups',
      needs('CREATE_REPLICATION_GROUP', GROUPS.create),
      async (request, reply) => {
        const { name, roles } = objectBody<{ name: string; roles?: GivenRoles | null }>(request)
        await administration.createGroup(name, readRoles(roles ?? []))
        return reply.code(202).send(success(`Replication group ${name} created`))
      }
    )

    app.delete(GROUP, needs('DELETE_REPLICATION_GROUP', GROUPS.remove), async (request, reply) => {
      const group = pathParameter(request, 'group')
      await administration.deleteGroup(group, removalOf(request))
      return reply.code(202).send(success(`Replication group ${group} removed`))
    })

    app.post(
      `${GROUP}/:node`,
      needs('ADD_NODE_TO_REPLICATION_GROUP', GROUPS.addNode),
      async (request, reply) => {
        const group = pathParameter(request, 'group')
        const member = memberOf(request, pathParameter(request, 'node'))
        await administration.setMember(group, member)
        return reply
          .code(202)
          .send(success(`Node ${member.node} added to replication group ${group} as ${member.role}`))
      }
    )

    app.delete(
      `${GROUP}/:node`,
      needs('DELETE_NODE_FROM_REPLICATION_GROUP', GROUPS.removeNode),
      async (request, reply) => {
        const group = pathParameter(request, 'group')
        const node = pathParameter(request, 'node')
        await administration.removeMember(group, node, removalOf(request))
        return reply.code(202).send(success(`Node ${node} removed from replication group ${group}`))
      }
    )

    // Each context of a group has its own leader, so this transfers the leadership of all of them.
    app.post(`${GROUP}/transfer-leadership`, needs('RAFT_STEPDOWN', GROUPS.transfer), async request => {
      const group = findGroup(administration, pathParameter(request, 'group'))
      const leaders: string[] = []
      for (const context of group.contexts) {
        const leader = await administration.transferLeadership(context, query(request, 'node') || undefined)
        leaders.push(`${leader} leads ${context}`)
      }
      return success(leaders.length === 0 ? `${group.name} has no contexts to lead` : leaders.join(', '))
    })
  }
}

export function findGroup(administration: Administration, name: string): GroupInfo {
  const group = administration.groups().find(group => group.name === name)
  if (group === undefined) throw new ServerError('AXONIQ-2108', `There is no replication group ${name}`)
  return group
}
