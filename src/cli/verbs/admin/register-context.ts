import type { CreateContextBody } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { givenMembers, MEMBER_OPTIONS } from './members.js'

export const registerContext: AdminCommand = {
  name: 'register-context',
  group: 'Context',
  summary: 'create a context',
  description:
    'If -g names an existing replication group, the context has the members of that group. Otherwise it gets a new group with the given nodes, or, if none are given, with all admin nodes as PRIMARY.',
  options: [
    { flags: '-c, --context <name>', description: 'its name', isRequired: true },
    { flags: '-g, --replication-group <name>', description: 'an existing or a new replication group' },
    { flags: '--dcb', description: 'make it a DCB context, as Axon Framework 5 needs' },
    ...MEMBER_OPTIONS,
    { flags: '-prop, --property <key=value...>', description: 'properties of the context' }
  ],
  example: 'register-context -c orders -n node-1,node-2,node-3',
  run: async (given, call, warn) => {
    const roles = givenMembers(given)
    const metaData = given.map('property')
    const message = await call.change<CreateContextBody & { leader: null }>('POST', '/v1/context', {
      context: given.required('context'),
      leader: null,
      replicationGroup: given.text('replication-group') ?? null,
      nodes: roles.map(({ node }) => node),
      roles,
      ...(given.has('dcb') && { dcbContext: true }),
      metaData
    })
    // The message names the properties that have no effect.
    if (Object.keys(metaData).length > 0) warn(message)
    return ''
  }
}
