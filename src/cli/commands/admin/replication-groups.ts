import type { CreateGroupBody, GroupJson } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'
import {
  describeEventDeletion,
  MEMBER_OPTIONS,
  PRESERVE_OPTION,
  parseMembers,
  preserveQuery,
  queryString,
  ROLE_OPTION
} from './members.js'
import { byName, formatMembers, table } from './table.js'

export const replicationGroups: AdminCommand = {
  name: 'replication-groups',
  group: 'Replication group',
  summary: 'list the replication groups with their leaders and members',
  options: [],
  example: 'replication-groups',
  run: (_args, client) =>
    client.list<GroupJson>('/v1/public/replicationgroups', groups =>
      table(
        [20, 20, 60],
        [
          ['Name', 'Leader', 'Members'],
          ...[...groups]
            .sort(byName(({ name }) => name))
            .map(group => [group.name, group.leader, formatMembers(group)])
        ]
      )
    )
}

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

export const deleteReplicationGroup: AdminCommand = {
  name: 'delete-replication-group',
  group: 'Replication group',
  summary: 'delete a replication group, its contexts and all of their events',
  options: [
    {
      flags: '-g, --replication-group <name>',
      description: 'name of the replication group',
      isRequired: true
    },
    PRESERVE_OPTION,
    YES_OPTION
  ],
  example: 'delete-replication-group -g sales',
  run: async (args, client) => {
    const name = args.required('replication-group')
    await confirmName(
      args,
      name,
      `This deletes the replication group ${name} and its contexts. ${describeEventDeletion(args)}`
    )
    await client.change('DELETE', `/v1/replicationgroups/${encodeURIComponent(name)}${preserveQuery(args)}`)
    return ''
  }
}

export const addNodeToReplicationGroup: AdminCommand = {
  name: 'add-node-to-replication-group',
  group: 'Replication group',
  summary: 'add a node to a replication group, or change its role',
  options: [
    {
      flags: '-g, --replication-group <name>',
      description: 'name of the replication group',
      isRequired: true
    },
    { flags: '-n, --node <name>', description: 'name of the node', isRequired: true },
    ROLE_OPTION
  ],
  example: 'add-node-to-replication-group -g sales -n node-3',
  run: async (args, client) => {
    const [where, node] = [args.required('replication-group'), args.required('node')].map(encodeURIComponent)
    const path = `/v1/replicationgroups/${where}/${node}`
    return `${await client.change('POST', path + queryString({ role: args.text('role') }))}\n`
  }
}

export const deleteNodeFromReplicationGroup: AdminCommand = {
  name: 'delete-node-from-replication-group',
  group: 'Replication group',
  summary: 'remove a node from a replication group',
  options: [
    {
      flags: '-g, --replication-group <name>',
      description: 'name of the replication group',
      isRequired: true
    },
    { flags: '-n, --node <name>', description: 'name of the node', isRequired: true },
    PRESERVE_OPTION
  ],
  example: 'delete-node-from-replication-group -g sales -n node-3',
  run: async (args, client) => {
    const [where, node] = [args.required('replication-group'), args.required('node')].map(encodeURIComponent)
    const path = `/v1/replicationgroups/${where}/${node}`
    await client.change('DELETE', path + preserveQuery(args))
    return ''
  }
}

export const transferLeadership: AdminCommand = {
  name: 'transfer-leadership',
  group: 'Replication group',
  summary: 'transfer the leadership of a replication group to another node',
  description: 'Useful before shutting down a machine, for example. Prints the new leader.',
  options: [
    {
      flags: '-g, --replication-group <name>',
      description: 'name of the replication group',
      isRequired: true
    },
    {
      flags: '-n, --node <name>',
      description: 'the primary node that should become leader (default: the best candidate)'
    }
  ],
  example: 'transfer-leadership -g default -n node-2',
  run: async (args, client) => {
    const group = encodeURIComponent(args.required('replication-group'))
    const path = `/v1/replicationgroups/${group}/transfer-leadership${queryString({ node: args.text('node') })}`
    return `${await client.change('POST', path)}\n`
  }
}
