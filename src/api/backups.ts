import { ContextName, EpochMs, NodeName } from './common.js'
import type { Infer } from './infer.js'
import * as Type from './type.js'

/** One backup directory. The optional members come from the manifest, which an incomplete or unreadable backup lacks. */
export const BackupEntry = Type.Object({
  name: Type.String({ description: 'Path relative to `location`, or a URL', examples: ['daily/monday'] }),
  folder: Type.String({
    description: 'Absolute path on the node, or a URL',
    examples: ['/backups/daily/monday']
  }),
  state: Type.StringEnum(['current', 'stale', 'reduced', 'running', 'incomplete', 'unreadable', 'unsealed'], {
    description:
      'A `current` backup has everything that was acknowledged before it started. A `stale` one can be restored, but may lack data. A `reduced` one has only some of its contexts left. An `unsealed` one was not read, because a backup key is set. The others cannot be restored.'
  }),
  problem: Type.Optional(Type.String({ description: 'Why the backup is stale or unreadable' })),
  removedContexts: Type.Optional(
    Type.Array(ContextName, { description: 'The contexts that pruning has removed from a reduced backup' })
  ),
  retained: Type.Optional(Type.String({ description: 'Why pruning has retained the backup beyond `keep`' })),
  node: Type.Optional(NodeName),
  cluster: Type.Optional(
    Type.String({ description: 'The id of its cluster. A restored cluster has a new one.' })
  ),
  takenAtMs: Type.Optional(EpochMs),
  version: Type.Optional(Type.String({ description: 'The release that wrote it', examples: ['1.0.0'] })),
  isSealed: Type.Optional(Type.Boolean({ description: 'Whether it is encrypted and authenticated' })),
  needsFormerKey: Type.Optional(
    Type.Boolean({ description: 'Whether it is sealed with one of `myelin.backup.former-keys`' })
  ),
  bytes: Type.Optional(
    Type.Int64({ description: 'Total size, including the files that it shares with other backups' })
  ),
  contexts: Type.Array(
    Type.Object({
      name: ContextName,
      lastToken: Type.Int64({ description: '-1 if the context has no events' })
    })
  )
})
export type BackupEntry = Infer<typeof BackupEntry>

export const BackupList = Type.Object({
  node: NodeName,
  location: Type.String({
    description: 'The directory that was searched, `axoniq.axonserver.controldb-backup-location`',
    examples: ['/backups']
  }),
  backups: Type.Array(BackupEntry, {
    description: 'Those without a manifest, and then those of each cluster by log position, newest first'
  }),
  isTruncated: Type.Boolean({
    description: 'Whether the search stopped early, because `location` has too many entries'
  }),
  schedule: Type.Optional(
    Type.Object(
      {
        cron: Type.String({ description: '`myelin.backup.schedule`', examples: ['0 3 * * *'] }),
        timeZone: Type.String({ description: '`myelin.backup.time-zone`', examples: ['UTC'] }),
        keep: Type.Integer({ description: '`myelin.backup.keep`', examples: [7] }),
        nextAtMs: Type.Optional(EpochMs),
        failure: Type.Optional(
          Type.String({ description: 'Why the last scheduled backup failed, or was missed or skipped' })
        )
      },
      { description: 'Absent unless the node takes scheduled backups' }
    )
  )
})
export type BackupList = Infer<typeof BackupList>
