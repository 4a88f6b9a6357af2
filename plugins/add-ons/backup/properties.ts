import type { PropertyDeclaration, Settings } from '../../../src/kernel/index.js'

const PROPERTIES = [
  {
    name: 'myelin.backup.age-max',
    type: 'duration',
    default: 0,
    min: 0,
    unit: 'h',
    protects: 'data',
    doc: 'Maximum age of the newest backup of each context, on any node, for example `26h`. The `backup` health component is `WARN` if a backup is older, or if there has never been one. `0` disables the check.'
  },
  {
    name: 'myelin.backup.schedule',
    type: 'string',
    protects: 'data',
    doc: 'Cron expression for [scheduled backups](../how-to/back-up.md#schedule-backups) of this node, for example `0 3 * * *`. With six fields, the first is seconds. The backups are written to `scheduled` in `axoniq.axonserver.controldb-backup-location`, and verified.'
  },
  {
    name: 'myelin.backup.time-zone',
    type: 'string',
    default: 'UTC',
    doc: 'IANA time zone of `myelin.backup.schedule`, for example `Europe/Berlin`. A daily backup whose time is skipped by daylight saving time starts when the clocks change, and one whose time is repeated runs once.'
  },
  {
    name: 'myelin.backup.keep',
    type: 'int',
    default: 7,
    min: 1,
    doc: 'Number of scheduled backups to retain. Of older ones, only the contexts with data that no other backup has are retained.'
  },
  {
    name: 'myelin.backup.keep-hourly',
    type: 'int',
    default: 0,
    min: 0,
    doc: 'Number of hours whose last scheduled backup is retained too.'
  },
  {
    name: 'myelin.backup.keep-daily',
    type: 'int',
    default: 0,
    min: 0,
    doc: 'Number of days whose last scheduled backup is retained too.'
  },
  {
    name: 'myelin.backup.keep-monthly',
    type: 'int',
    default: 0,
    min: 0,
    doc: 'Number of months whose last scheduled backup is retained too.'
  },
  {
    name: 'myelin.backup.prune-expired',
    type: 'boolean',
    default: false,
    doc: 'Also remove older scheduled backups whose only unique data consists of events deleted by retention.'
  },
  {
    name: 'myelin.backup.destination',
    type: 'string',
    doc: 'URL of a [bucket](../how-to/back-up-to-a-bucket.md) for scheduled backups, such as `s3://backups/myelin`. They are then written to `scheduled` under it, and not to the disk.'
  },
  {
    name: 'myelin.backup.key',
    type: 'string',
    sensitive: true,
    protects: 'data',
    doc: 'The key that [seals backups in a bucket](../how-to/back-up-to-a-bucket.md): `secret:FILE` for a file in `myelin.secrets.directory`, or at least 32 random characters. They cannot be restored without it.'
  },
  {
    name: 'myelin.backup.former-keys',
    type: 'list',
    sensitive: true,
    doc: 'Earlier values of `myelin.backup.key`, which open the backups from before a rotation.'
  },
  {
    name: 'myelin.backup.allow-unsealed',
    type: 'boolean',
    default: false,
    doc: 'Allow backups to a bucket without a key, and trust such backups. Whoever can write to the bucket then controls a restored cluster.'
  },
  {
    name: 'myelin.backup.verify-interval',
    type: 'duration',
    default: '7d',
    min: 0,
    unit: 'h',
    doc: 'How often backups read and verify the data that they reuse. With `0`, every backup does. In a directory, scheduled backups do so at least every 12 hours, and others every time.'
  },
  {
    name: 'myelin.backup.time-percent',
    type: 'int',
    default: 4,
    min: 1,
    max: 100,
    doc: 'Percentage of time that a backup may spend working while the node is busy. On an idle node, backups are barely throttled.'
  }
] as const satisfies readonly PropertyDeclaration[]

export default PROPERTIES

export type BackupSettings = Settings<(typeof PROPERTIES)[number]['name']>
