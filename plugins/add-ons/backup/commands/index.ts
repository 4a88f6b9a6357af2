import type { NamedCommand } from '../../../../src/cli/index.js'

const GROUP = 'Backups'
const OPERANDS = { usage: '<location>', description: 'the directory or URL of a backup' }
const LATEST = {
  flags: '--latest',
  description: 'use the newest current backup under that directory or URL'
}

const ALLOW_UNSEALED = {
  flags: '--allow-unsealed',
  description:
    'accept a backup in a bucket that was taken without a backup key, and that anyone may have changed'
}

/** The code of each command is loaded lazily, so that the help and the completion are quick. */
const commands: NamedCommand[] = [
  {
    name: 'backup create',
    group: GROUP,
    summary: 'back up a running node',
    description:
      'The node writes the backup to its own disk, or to a bucket with its own credentials. Run the same command again to resume an interrupted backup. The exit code is 3 if the backup was written, but is not current.',
    operands: {
      ...OPERANDS,
      description:
        'a new directory inside axoniq.axonserver.controldb-backup-location, or s3://bucket/prefix, within which the node names the backup'
    },
    options: [
      {
        flags: '--keep <count>',
        description:
          "after the backup, retain only this many of the node's backups in the parent directory; of older ones, only the contexts with unique data are retained"
      },
      {
        flags: '--keep-hourly <count>',
        description: 'with --keep: also retain the last backup of this many hours'
      },
      { flags: '--keep-daily <count>', description: 'the same for days' },
      { flags: '--keep-monthly <count>', description: 'the same for months' },
      {
        flags: '--prune-expired',
        description:
          'with --keep: also remove backups whose only unique data consists of events deleted by retention'
      },
      {
        flags: '--stored-only',
        description: 'treat the backup as current even if it lacks contexts that the node does not store'
      }
    ],
    run: async (...args) => (await import('./create-command.js')).createCommand(...args)
  },
  {
    name: 'backup list',
    group: GROUP,
    summary: 'list the backups of a node, or in a directory or bucket',
    description:
      'By default, a running node lists the backups in axoniq.axonserver.controldb-backup-location and myelin.backup.destination, newest first. Only the headers of their manifests are read; use backup verify to check the other files.',
    operands: { usage: '[location]', description: 'a directory or URL to search, without asking a node' },
    options: [ALLOW_UNSEALED],
    run: async (...args) => (await import('./list-command.js')).listCommand(...args)
  },
  {
    name: 'backup verify',
    group: GROUP,
    summary: 'check every file of a backup',
    description:
      'No running node is needed. The exit code is 1 if a file is corrupt or missing, and 3 if the backup is intact, but is not current or has been reduced.',
    operands: OPERANDS,
    isLocal: true,
    options: [LATEST, ALLOW_UNSEALED],
    async run(options, { isJson }, warn) {
      const { openOperand, prepareKernel } = await import('./locate.js')
      const backup = await openOperand(options.operands[0]!, options, () => prepareKernel([]), warn)
      return (await import('./verify-command.js')).verifyCommand(backup, isJson)
    }
  },
  {
    name: 'backup delete',
    group: GROUP,
    summary: 'delete a backup, and the data that only it needs',
    description:
      'No running node is needed, and a backup may be running. It also deletes what backup list shows as incomplete. Nothing checks that other backups have the same events.',
    operands: OPERANDS,
    isLocal: true,
    confirmation: args => ({
      name: args.operands[0]!.replace(/\/$/, '').split('/').at(-1)!,
      warning: 'The backup may hold the only copy of some events.'
    }),
    run: async (args, { isJson }) => (await import('./delete-command.js')).deleteCommand(args, isJson)
  },
  {
    name: 'backup restore',
    group: GROUP,
    summary: 'restore a backup to a new node',
    description:
      "Run this command in the node's working directory, with the same properties that you use to start the node; you can add others as --name=value. The node bootstraps a new cluster, which other nodes can join.",
    operands: OPERANDS,
    options: [
      LATEST,
      ALLOW_UNSEALED,
      { flags: '-c, --context <names...>', description: 'restore only these contexts' },
      {
        flags: '--into <name>',
        description: 'restore a single context under a new name'
      },
      {
        flags: '--allow-incomplete',
        description: 'also restore contexts whose earliest events were deleted by retention'
      },
      {
        flags: '--bootstrap',
        description:
          'restore only on an empty autocluster.first node, once all its peers have confirmed that they are in no cluster, and start an interrupted restore again; safe to run before every start'
      },
      {
        flags: '--into-cluster',
        description:
          "restore the contexts' files to an existing node; afterwards, create the contexts with register-context"
      }
    ],
    isLocal: true,
    takesProperties: true,
    run: async (options, { isJson }, warn) =>
      (await import('./restore-command.js')).restoreCommand(options, warn, isJson)
  },
  {
    name: 'recover-context',
    group: GROUP,
    summary: 'copy a context as it was at a point in time',
    description:
      'The node copies the stored events with their keys, from its replica or from a backup, and cuts between two transactions. Afterwards, create the context with register-context. See docs/how-to/recover-to-a-point-in-time.md.',
    options: [
      { flags: '-c, --context <name>', description: 'name of the source context', isRequired: true },
      { flags: '--into <name>', description: 'name of the copy', isRequired: true },
      {
        flags: '--until <time|token>',
        description:
          'leave out what follows this token, or was stored after this time, such as 2026-03-01T14:30:00Z or 1h'
      },
      {
        flags: '--backup <backup>',
        description: 'read this backup, by the directory or URL that backup list shows'
      },
      {
        flags: '--ignore-erasures',
        description: 'with --backup: do not apply later erasures, shreds and transformations'
      },
      { flags: '--dry-run', description: 'only show the cut' }
    ],
    run: async (...args) => (await import('./recover-command.js')).recoverCommand(...args)
  }
]

export default commands
