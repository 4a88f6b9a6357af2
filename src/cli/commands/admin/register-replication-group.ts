import type { CreateGroupBody, GroupJson } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { MEMBER_OPTIONS, parseMembers } from './members.js'

export const registerReplicationGroup: AdminCommand = {
  name: 'register-replication-group',
  group: 'Replication group',
  summary: 'create a replication group',
  options: [
    {
      flags: '-g, --replication-group <name>',
      description: 'name of the replication group',
      isRequired: true
    },
    ...MEMBER_OPTIONS.map(option => ({ ...option, isRequired: option.flags.startsWith('-n') }))
  ],
  example: 'register-replication-group -g sales -n node-1,node-2,node-3 -p backup-1',
  run: async (args, client) => {
    await client.change<CreateGroupBody & Partial<GroupJson>>('POST', '/v1/replicationgroups', {
      name: args.required('replication-group'),
      leader: null,
      roles: parseMembers(args),
      changePending: false,
      pendingSince: 0
    })
    return ''
  }
}
