import type { RepairBody, RepairResult } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'
import { CONTEXT_OPTION } from './members.js'
import { describeCorruption } from './scrub.js'

export const repair: AdminCommand = {
  name: 'repair',
  summary: 'use a backup to repair events that are corrupt on every replica, or accept their loss',
  description:
    'Nodes repair each other automatically, so you need this command only if no replica has an intact copy of the events. Send the command to the node named by "myelin status", and read docs/how-to/repair-corruption.md first. The exit code is 1 if any corruption remains.',
  options: [
    CONTEXT_OPTION,
    {
      flags: '--from <directory>',
      description:
        "path on the node to a backup, or to a directory with event files of the context (absolute, or relative to the node's backup location)"
    },
    {
      flags: '--accept-loss',
      description: 'replace unrecoverable events with empty placeholder events; this cannot be undone'
    },
    {
      flags: '--forget-folders',
      description: 'stop using the directories that earlier commands specified with --from'
    },
    YES_OPTION
  ],
  example: 'repair -c default',
  run: async (args, client) => {
    const context = args.required('context')
    const acceptLoss = args.has('accept-loss')
    if (acceptLoss)
      await confirmName(args, context, `The corrupt events in ${context} will be lost permanently.`)
    const response = await client.change<RepairBody>('POST', '/v1/repair', {
      context,
      from: args.text('from'),
      acceptLoss,
      forgetFolders: args.has('forget-folders')
    })
    const status = JSON.parse(response) as RepairResult
    const corrupt = status.corrupt.filter(one => one.context === context)
    const lines = [
      ...(status.repaired === undefined ? [] : [`Repaired tokens ${status.repaired}`]),
      ...(status.lost === undefined ? [] : [`Replaced tokens ${status.lost} with empty placeholder events`]),
      ...(corrupt.length === 0 ? [`${status.node} has no known corrupt events in ${context}`] : []),
      ...describeCorruption({ ...status, corrupt })
    ]
    return {
      text: `${client.isJson ? response : lines.join('\n')}\n`,
      exitCode: corrupt.length === 0 ? 0 : 1
    }
  }
}
