import { BackupList } from '../../../src/api/index.js'
import { BadRequest, defineRoute, type HttpRoute, ServerError } from '../../../src/wire/index.js'
import type { BackupAges } from './backup-ages.js'
import type { BackupCatalog } from './backup-catalog.js'
import type { BackupSchedule } from './backup-schedule.js'
import type { BackupService } from './backup-service.js'
import { BackupRequest, BackupStarted, BackupStatus } from './backup-status.js'
import { isUrl, parseBucketUrl } from './repository/locations.js'

const COMMON = { operation: 'CREATE_CONTROLDB_BACKUP', group: 'Backups' } as const

/** Returns the routes behind `myelin backup create` and `list`. A backup can take hours, so POST only starts it and GET reports its progress. */
export function backupRoutes(
  backups: BackupService,
  ages: BackupAges,
  catalog: BackupCatalog,
  schedule: BackupSchedule | undefined
): HttpRoute[] {
  return [
    defineRoute({
      ...COMMON,
      path: '/internal/backups',
      method: 'POST',
      audit: ({
        body: { folder, url, keep, keepHourly, keepDaily, keepMonthly, pruneExpired, storedOnly }
      }) => ({
        folder,
        url,
        keep,
        keepHourly,
        keepDaily,
        keepMonthly,
        pruneExpired,
        storedOnly
      }),
      summary: 'Start a backup of this node, or resume an interrupted one',
      details:
        'The node writes to its own disk, or to a bucket with its own credentials. Poll `GET /v1/backups` to see when it has finished.',
      body: BackupRequest,
      responses: {
        202: { description: 'The backup has started', schema: BackupStarted },
        400: {
          description: 'The directory or URL is not allowed, or the node has no backup key for a bucket'
        },
        409: { description: 'The directory already contains a complete backup or other data' }
      },
      errors: ['AXONIQ-7000'],
      async handle({ body, rights }) {
        const { folder, url } = body
        if ((folder === undefined) === (url === undefined))
          throw new BadRequest('Specify either folder or url')
        const target = folder ?? parseBucketUrl(url!)
        // A backup has all events and the hashes of all credentials, so whoever chooses its bucket can read them.
        if (
          isUrl(target) &&
          !catalog.isInDestination(parseBucketUrl(target)) &&
          !rights.may(undefined, 'ADMINISTER_NODE')
        )
          throw new ServerError(
            'AXONIQ-1001',
            'Only the role ADMIN may send a backup to a URL outside myelin.backup.destination. Choose a URL under it, or set that property'
          )
        const { progress } = await backups.start({ ...body, folder: target })
        return {
          status: 202,
          json: { folder: progress.folder, warning: catalog.warningFor(progress.folder) }
        }
      }
    }),
    defineRoute({
      ...COMMON,
      path: '/v1/backups',
      method: 'GET',
      audit: false,
      summary: 'Get the running and the last backup of this node, and the backup age of each context',
      responses: {
        200: {
          description:
            '`last` is the most recent backup, and survives a restart. `failed` is present if the last attempt failed.',
          schema: BackupStatus
        }
      },
      handle: () => ({ json: { ...backups.status, contexts: ages.list() } })
    }),
    defineRoute({
      ...COMMON,
      path: '/internal/backups/list',
      method: 'GET',
      audit: false,
      summary: "List the backups on this node's disk, and in `myelin.backup.destination`",
      details: 'Reads only the headers of the manifests. `myelin backup verify` checks the other files.',
      responses: { 200: { description: 'The backups in the backup location', schema: BackupList } },
      async handle() {
        const list = await catalog.list()
        const entries = list.backups.map(entry => ({ ...entry, retained: backups.whyRetained(entry.folder) }))
        return { json: { node: backups.node, ...list, backups: entries, schedule: schedule?.status } }
      }
    })
  ]
}
