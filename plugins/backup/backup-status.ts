import { ContextName, EpochMs, type Infer, Type } from '../../src/api/index.js'
import { GAP_CAUSES } from './gaps.js'

const Directory = Type.String({
  description: 'Absolute path on the node',
  examples: ['/data/backups/monday']
})

export const BackupRequest = Type.Object(
  {
    folder: Type.String({
      description:
        'A directory below `axoniq.axonserver.controldb-backup-location`, either relative or absolute'
    }),
    keep: Type.Optional(
      Type.Integer({
        description:
          'Number of backups to retain, including this one. Older ones that hold unique data are retained too. Defaults to all.',
        minimum: 1
      })
    ),
    pruneExpired: Type.Optional(
      Type.Boolean({ description: 'Do not retain a backup only for events that retention has deleted' })
    ),
    storedOnly: Type.Optional(
      Type.Boolean({
        description: 'Count the backup as current without the contexts that this node does not store'
      })
    )
  },
  {
    description: 'Where to write the backup, and which ones to retain',
    examples: [{ folder: 'backups/monday', keep: 7 }]
  }
)
export type BackupRequest = Infer<typeof BackupRequest>

export const BackupStarted = Type.Object({ folder: Directory })
export type BackupStarted = Infer<typeof BackupStarted>

const BackupProgress = Type.Object({
  folder: Directory,
  writtenBytes: Type.Int64(),
  reusedBytes: Type.Int64({ description: 'Shared with an earlier backup, or left by an interrupted run' })
})
export type BackupProgress = Infer<typeof BackupProgress>

const KeptBackup = Type.Object({
  folder: Directory,
  reasons: Type.Array(Type.String(), { description: 'Each completes the sentence "It is kept because …"' })
})
export type KeptBackup = Infer<typeof KeptBackup>

const BackupReport = Type.Object({
  ...BackupProgress.properties,
  takenAtMs: EpochMs,
  current: Type.Boolean({ description: 'Whether it holds everything acknowledged before `takenAtMs`' }),
  gaps: Type.Array(
    Type.Object({
      context: ContextName,
      cause: Type.StringEnum(GAP_CAUSES),
      detail: Type.Optional(Type.String())
    }),
    { description: 'Which acknowledged data it may lack' }
  ),
  lastCurrentAtMs: Type.Optional(
    Type.Int64({ description: '`takenAtMs` of the last current backup, possibly this one' })
  ),
  contexts: Type.Array(Type.Object({ name: ContextName, lastToken: Type.Int64() })),
  removed: Type.Array(Directory, { description: 'Older backups that were removed' }),
  kept: Type.Array(KeptBackup, {
    description: 'Older backups that were retained although they exceed `keep`'
  }),
  warnings: Type.Array(Type.String(), {
    description: 'Messages for the operator, which also cover `gaps` and `kept`'
  })
})
export type BackupReport = Infer<typeof BackupReport>

export const BackupStatus = Type.Object({
  running: Type.Optional(BackupProgress),
  last: Type.Optional(BackupReport),
  failed: Type.Optional(Type.Object({ folder: Directory, reason: Type.String() }))
})
export type BackupStatus = Infer<typeof BackupStatus>
