import type { AdminCommand } from './admin-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'
import { fateOfEvents, PRESERVE_OPTION, preserving } from './members.js'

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
  run: async (given, call) => {
    const name = given.required('replication-group')
    await confirmName(
      given,
      name,
      `This deletes the replication group ${name} and its contexts. ${fateOfEvents(given)}`
    )
    await call.change('DELETE', `/v1/replicationgroups/${encodeURIComponent(name)}${preserving(given)}`)
    return ''
  }
}
