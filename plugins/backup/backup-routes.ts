import type { HttpRoute } from '../../src/wire/index.js'
import type { Backups } from './backups.js'

const TEXT = { type: 'string' }
const INTEGER = { type: 'integer' }
const TEXTS = { type: 'array', items: TEXT }
const PROGRESS = { folder: TEXT, writtenBytes: INTEGER, reusedBytes: INTEGER }
const objectOf = (properties: object) => ({ type: 'object', properties })

/** The routes of `myelin backup create`. A backup can take hours, so one route begins it and the other says how far it is. */
export function backupRoutes(backups: Backups): HttpRoute[] {
  return [
    {
      method: 'POST',
      path: '/v1/backups',
      operation: 'CREATE_CONTROLDB_BACKUP',
      description: {
        group: 'Backups',
        summary: 'Begin a backup of this node, or continue an interrupted one',
        details: 'The node writes to its own disk. `GET /v1/backups` tells when it has finished.',
        body: {
          description:
            '`folder` is below `axoniq.axonserver.controldb-backup-location`. With `keep`, only so many backups stay after success.',
          required: true,
          schema: { ...objectOf({ folder: TEXT, keep: { ...INTEGER, minimum: 1 } }), required: ['folder'] },
          example: { folder: 'backups/monday', keep: 7 }
        },
        answers: {
          202: {
            description: 'The backup runs in this folder.',
            schema: objectOf({ folder: TEXT }),
            example: { folder: '/data/backups/monday' }
          },
          400: { description: 'The folder is not allowed, or the body is wrong.' },
          409: { description: 'The folder holds a complete backup, or other data.' }
        },
        errors: ['AXONIQ-7000']
      },
      handle: async ({ json }) => {
        const { folder, keep } = json() as { folder: string; keep?: number | null }
        const { progress } = await backups.begin(folder, keep ?? undefined)
        return { status: 202, json: { folder: progress.folder } }
      }
    },
    {
      method: 'GET',
      path: '/v1/backups',
      operation: 'CREATE_CONTROLDB_BACKUP',
      description: {
        group: 'Backups',
        summary: 'Show the running backup of this node, and its last one',
        answers: {
          200: {
            description:
              '`last` is the last success, and `failed` an attempt after it. What does not exist is left out.',
            example: { running: { folder: '/data/backups/monday', writtenBytes: 1024, reusedBytes: 0 } },
            schema: objectOf({
              running: objectOf(PROGRESS),
              last: objectOf({
                ...PROGRESS,
                takenAtMs: INTEGER,
                contexts: { type: 'array', items: objectOf({ name: TEXT, lastToken: INTEGER }) },
                removed: TEXTS,
                warnings: TEXTS
              }),
              failed: objectOf({ folder: TEXT, reason: TEXT })
            })
          }
        }
      },
      handle: () => ({ json: backups.status })
    }
  ]
}
