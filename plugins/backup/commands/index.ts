import type { NamedCommand } from '../../../src/cli/index.js'
import type { PrepareKernel } from './restore-command.js'

/** The verbs below `myelin backup`. Each loads its code when it runs, so that other verbs start fast. */
export function backupCommands(prepareKernel: PrepareKernel): NamedCommand[] {
  const group = 'Backups'
  const operands = { usage: '<folder>', description: 'the folder of the backup' }
  return [
    {
      name: 'backup create',
      group,
      summary: 'back up a running node',
      description:
        'The node writes to its own disk. The same command continues an interrupted backup. The exit code is 3 if the backup was written, but is not current.',
      operands: {
        ...operands,
        description: 'a new folder below axoniq.axonserver.controldb-backup-location'
      },
      options: [
        {
          flags: '--keep <count>',
          description:
            'afterwards, keep so many backups of the node in that place, and those with data that no other has'
        },
        {
          flags: '--prune-expired',
          description: 'with --keep: keep no backup for events that retention has deleted'
        },
        {
          flags: '--stored-only',
          description: 'count the backup as current without the contexts that the node does not store'
        }
      ],
      run: async (...args) => (await import('./create-command.js')).createCommand(...args)
    },
    {
      name: 'backup verify',
      group,
      summary: 'check every file of a backup',
      description:
        'It needs no node. The exit code is 1 if a file is corrupt or missing, and 3 if the backup is intact but not current.',
      operands,
      isLocal: true,
      run: async given => (await import('./verify-command.js')).verifyCommand(given.operands[0]!)
    },
    {
      name: 'backup restore',
      group,
      summary: 'fill a new node from a backup',
      description:
        'Run it in the directory of the node, with the properties of its start. The node begins a new cluster, which others can join.',
      operands,
      options: [
        { flags: '-c, --context <names...>', description: 'restore only these contexts' },
        { flags: '--as <name>', description: 'a new name for the one context' },
        { flags: '--yes', description: 'restore also contexts whose first events retention has deleted' },
        {
          flags: '--into-cluster',
          description: 'leave the contexts to an existing node, for register-context'
        }
      ],
      isLocal: true,
      takesProperties: true,
      run: async given => (await import('./restore-command.js')).restoreCommand(given, prepareKernel)
    }
  ]
}
