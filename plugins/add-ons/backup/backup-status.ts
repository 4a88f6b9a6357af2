import { ContextName, EpochMs, type Infer, Type } from '../../../src/api/index.js'
import { GAP_CAUSES } from './gaps.js'

const Directory = Type.String({
  description: 'Absolute path on the node, or a URL',
  examples: ['/data/backups/monday']
})

const Periods = (name: string) =>
  Type.Optional(
    Type.Integer({
      description: `With \`keep\`: also retain the last backup of each of this many ${name}`,
      minimum: 0
    })
  )

export const BackupRequest = Type.Object(
  {
    folder: Type.Optional(
      Type.String({
        description:
          'A directory inside `axoniq.axonserver.controldb-backup-location`, as a relative or absolute path'
      })
    ),
    url: Type.Optional(
      Type.String({
        description:
          'Instead of `folder`: a bucket and prefix, such as `s3://backups/myelin`. The node names the backup within it.'
      })
    ),
    keep: Type.Optional(
      Type.Integer({
        description:
          'Number of backups to retain, including this one. Of older backups, only the contexts that hold unique data are retained. By default, all backups are retained.',
        minimum: 1
      })
    ),
    keepHourly: Periods('hours'),
    keepDaily: Periods('days'),
    keepMonthly: Periods('months'),
    pruneExpired: Type.Optional(
      Type.Boolean({
        description:
          'Also remove older backups whose only unique data consists of events deleted by retention'
      })
    ),
    storedOnly: Type.Optional(
      Type.Boolean({
        description: 'Treat the backup as current even if it lacks contexts that this node does not store'
      })
    )
  },
  {
    description: 'Where to write the backup, and how many backups to retain',
    examples: [{ folder: 'backups/monday', keep: 7 }]
  }
)
/** Within the node, `folder` holds the URL too. */
export type BackupRequest = Omit<Infer<typeof BackupRequest>, 'url'> & { readonly folder: string }

export const BackupStarted = Type.Object({ folder: Directory, warning: Type.Optional(Type.String()) })
export type BackupStarted = Infer<typeof BackupStarted>

const BackupProgress = Type.Object({
  folder: Directory,
  writtenBytes: Type.Int64(),
  reusedBytes: Type.Int64({
    description: 'Bytes shared with an earlier backup, or reused from an interrupted run'
  })
})
export type BackupProgress = Infer<typeof BackupProgress>

const RetainedBackup = Type.Object({
  folder: Directory,
  reasons: Type.Array(Type.String(), {
    description: 'Why the backup was retained, as clauses such as "it is the last backup that was current"'
  }),
  erasedContexts: Type.Optional(
    Type.Array(ContextName, {
      description: 'Its contexts in which a later backup shows an erasure, a shred or a transformation'
    })
  )
})
/** An older backup that pruning did not remove, with the reasons. */
export type RetainedBackup = Infer<typeof RetainedBackup>

const BackupReport = Type.Object({
  ...BackupProgress.properties,
  takenAtMs: EpochMs,
  current: Type.Boolean({
    description: 'Whether the backup contains everything that was acknowledged before `takenAtMs`'
  }),
  gaps: Type.Array(
    Type.Object({
      context: ContextName,
      cause: Type.StringEnum(GAP_CAUSES),
      detail: Type.Optional(Type.String())
    }),
    { description: 'Contexts for which the backup may lack acknowledged data' }
  ),
  lastCurrentAtMs: Type.Optional(
    Type.Int64({ description: '`takenAtMs` of the last current backup, possibly this one' })
  ),
  contexts: Type.Array(
    Type.Object({
      name: ContextName,
      group: Type.Int64({ description: "The id of the context's Raft group" }),
      lastToken: Type.Int64()
    })
  ),
  removed: Type.Array(Directory, { description: 'Older backups that were removed' }),
  reduced: Type.Optional(
    Type.Array(Type.Object({ folder: Directory, contexts: Type.Array(ContextName) }), {
      description: 'Older backups from which contexts were removed, each with all contexts that it has lost'
    })
  ),
  kept: Type.Array(RetainedBackup, {
    description: 'Older backups that were retained beyond the `keep` limit'
  }),
  pruningFailure: Type.Optional(Type.String({ description: 'Why some older data could not be removed' })),
  warnings: Type.Array(Type.String(), {
    description: 'Messages for the operator, including descriptions of `gaps` and `kept`'
  })
})
/** The result of a completed backup. The node stores the latest report as JSON, so that it survives a restart. */
export type BackupReport = Infer<typeof BackupReport>

const ContextBackupAge = Type.Object({
  name: ContextName,
  takenAtMs: Type.Optional(
    Type.Int64({
      description: 'When the newest current backup of the context was taken. Absent if there is none.'
    })
  ),
  ageSeconds: Type.Int64({ description: 'The age of that backup, or of the context if it has no backup' })
})
export type ContextBackupAge = Infer<typeof ContextBackupAge>

export const BackupStatus = Type.Object({
  running: Type.Optional(BackupProgress),
  last: Type.Optional(BackupReport),
  failed: Type.Optional(Type.Object({ folder: Directory, reason: Type.String() })),
  contexts: Type.Array(ContextBackupAge, {
    description: 'When each context of the cluster, including `_admin`, was last backed up on any node'
  })
})
export type BackupStatus = Infer<typeof BackupStatus>
