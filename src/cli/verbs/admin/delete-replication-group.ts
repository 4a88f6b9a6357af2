import type { AdminCommand } from './admin-command.js'
import { PRESERVE_OPTION, preserving } from './members.js'

export const deleteReplicationGroup: AdminCommand = {
  name: 'delete-replication-group',
  group: 'Replication group',
  summary: 'remove a replication group with its contexts and all their events',
  options: [
    { flags: '-g, --replication-group <name>', description: 'its name', isRequired: true },
    PRESERVE_OPTION
  ],
  example: 'delete-replication-group -g sales',
  run: async (given, call) => {
    const name = encodeURIComponent(given.required('replication-group'))
    await call.change('DELETE', `/v1/replicationgroups/${name}${preserving(given)}`)
    return ''
  }
}
