import type { RepairBody, RepairResult } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'
import { corruptLines } from './scrub.js'

export const repair: AdminCommand = {
  name: 'repair',
  group: 'Cluster',
  summary: 'repair events that no replica has intact from a backup, or give them up',
  description:
    'Nodes repair each other without this command. Send it to the node that "myelin status" names, and read "Corruption" in docs/operations.md first. The exit code is 1 if something stays corrupt.',
  options: [
    { flags: '-c, --context <name>', description: 'the context', isRequired: true },
    {
      flags: '--from <folder>',
      description:
        'a backup, or a directory with event files of the context, on the node; absolute, or relative to its backup location'
    },
    {
      flags: '--accept-loss',
      description: 'put empty events in the place of those that are intact nowhere; this cannot be undone'
    },
    {
      flags: '--forget-folders',
      description: 'do without the folders that earlier commands have named with --from'
    },
    YES_OPTION
  ],
  example: 'repair -c default',
  run: async (given, call) => {
    const context = given.required('context')
    const acceptLoss = given.has('accept-loss')
    if (acceptLoss)
      await confirmName(given, context, `The corrupt events of ${context} will be lost for good.`)
    const answer = await call.change<RepairBody>('POST', '/v1/repair', {
      context,
      from: given.text('from'),
      acceptLoss,
      forgetFolders: given.has('forget-folders')
    })
    const status = JSON.parse(answer) as RepairResult
    const corrupt = status.corrupt.filter(one => one.context === context)
    const lines = [
      ...(status.repaired === undefined ? [] : [`Repaired the tokens ${status.repaired}`]),
      ...(status.lost === undefined
        ? []
        : [`Empty events have taken the place of the tokens ${status.lost}`]),
      ...(corrupt.length === 0 ? [`${status.node} knows of no corrupt events in ${context}`] : []),
      ...corruptLines({ ...status, corrupt })
    ]
    return { text: `${call.isJson ? answer : lines.join('\n')}\n`, exitCode: corrupt.length === 0 ? 0 : 1 }
  }
}
