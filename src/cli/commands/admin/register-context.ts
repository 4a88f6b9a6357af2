import type { CreateContextBody } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { MEMBER_OPTIONS, parseMembers } from './members.js'

export const registerContext: AdminCommand = {
  name: 'register-context',
  group: 'Context',
  summary: 'create a context',
  description:
    'If -g names an existing replication group, the context is added to that group. Otherwise a new group is created from the given nodes or, if none are given, from all admin nodes as PRIMARY.',
  options: [
    { flags: '-c, --context <name>', description: 'name of the context', isRequired: true },
    { flags: '-g, --replication-group <name>', description: 'name of an existing or new replication group' },
    { flags: '--dcb', description: 'create a DCB context, which Axon Framework 5 requires' },
    ...MEMBER_OPTIONS,
    { flags: '-prop, --property <key=value...>', description: 'properties of the context' }
  ],
  example: 'register-context -c orders -n node-1,node-2,node-3',
  run: async (args, client, warn) => {
    const roles = parseMembers(args)
    const metaData = args.map('property')
    const message = await client.change<CreateContextBody & { leader: null }>('POST', '/v1/context', {
      context: args.required('context'),
      leader: null,
      replicationGroup: args.text('replication-group') ?? null,
      nodes: roles.map(({ node }) => node),
      roles,
      ...(args.has('dcb') && { dcbContext: true }),
      metaData
    })
    // The message lists any properties that have no effect.
    if (Object.keys(metaData).length > 0) warn(message)
    return ''
  }
}
