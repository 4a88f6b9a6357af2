import type { CreateGroupBody, GroupJson } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import type { OptionDefinition } from '../../options.js'
import {
  ALL_OPTION,
  addMember,
  describeEventDeletion,
  MEMBER_OPTIONS,
  NODE_OPTION,
  PRESERVE_STORE_OPTION,
  parseMembers,
  queryString,
  ROLE_OPTION,
  removalQuery,
  removeMember
} from './members.js'
import { formatMembers, sortedTable } from './table.js'

const GROUP_OPTION: OptionDefinition = {
  flags: '-g, --replication-group <name>',
  description: 'name of the replication group',
  isRequired: true
}

/** The commands that manage replication groups and their members. */
export const groupCommands: readonly AdminCommand[] = [
  {
    name: 'register-replication-group',
    summary: 'create a replication group',
    options: [
      GROUP_OPTION,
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
    }
  },
  {
    name: 'replication-groups',
    summary: 'list the replication groups with their leaders and members',
    run: (_args, client) =>
      client.list<GroupJson>('/v1/public/replicationgroups', groups =>
        sortedTable(
          { Name: 20, Leader: 20, Members: 60 },
          groups.map(group => [group.name, group.leader, formatMembers(group)])
        )
      )
  },
  {
    name: 'delete-replication-group',
    summary: 'delete a replication group, its contexts and all of their events',
    options: [GROUP_OPTION, ALL_OPTION, PRESERVE_STORE_OPTION],
    example: 'delete-replication-group -g sales',
    confirmation: args => {
      const name = args.required('replication-group')
      return {
        name,
        warning: `This deletes the replication group ${name} and its contexts. ${describeEventDeletion(args)}`
      }
    },
    run: async (args, client) => {
      const name = args.required('replication-group')
      const path = `/v1/replicationgroups/${encodeURIComponent(name)}${removalQuery(args)}`
      return `${await client.change('DELETE', path)}\n`
    }
  },
  {
    name: 'add-node-to-replication-group',
    summary: 'add a node to a replication group, or change its role',
    options: [GROUP_OPTION, NODE_OPTION, ROLE_OPTION],
    example: 'add-node-to-replication-group -g sales -n node-3',
    run: (args, client) =>
      addMember('/v1/replicationgroups', args.required('replication-group'), args, client)
  },
  {
    name: 'delete-node-from-replication-group',
    summary: 'remove a node from a replication group',
    options: [GROUP_OPTION, NODE_OPTION, PRESERVE_STORE_OPTION],
    example: 'delete-node-from-replication-group -g sales -n node-3',
    run: (args, client) =>
      removeMember('/v1/replicationgroups', args.required('replication-group'), args, client)
  },
  {
    name: 'transfer-leadership',
    summary: 'transfer the leadership of a replication group to another node',
    description:
      'Use this command before you shut down a machine, for example. Prints the new leader, and pins leadership to it: with --node until the next transfer, and otherwise for one hour.',
    options: [
      GROUP_OPTION,
      {
        flags: '-n, --node <name>',
        description: 'the primary node that should become leader (default: the best candidate)'
      }
    ],
    example: 'transfer-leadership -g default -n node-2',
    run: async (args, client) => {
      const group = encodeURIComponent(args.required('replication-group'))
      const path = `/internal/replicationgroups/${group}/transfer-leadership${queryString({ node: args.text('node') })}`
      return `${await client.change('POST', path)}\n`
    }
  }
]
