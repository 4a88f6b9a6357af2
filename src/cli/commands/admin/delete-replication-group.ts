import type { AdminCommand } from './admin-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'
import { describeEventDeletion, PRESERVE_OPTION, preserveQuery } from './members.js'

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
