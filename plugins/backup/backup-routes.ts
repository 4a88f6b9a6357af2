import type { HttpRoute } from '../../src/wire/index.js'
import type { BackupRequest, Backups } from './backups.js'
import { GAP_CAUSES } from './gaps.js'

const TEXT = { type: 'string' }
const INTEGER = { type: 'integer' }
const BOOLEAN = { type: 'boolean' }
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
            '`folder` is below `axoniq.axonserver.controldb-backup-location`. With `keep`, so many backups stay, and older ones that hold data which no other does; with `pruneExpired`, events that retention has deleted do not count. With `storedOnly`, the backup is current without the contexts that the node does not store.',
          required: true,
          schema: {
            ...objectOf({
              folder: TEXT,
              keep: { ...INTEGER, minimum: 1 },
              pruneExpired: BOOLEAN,
              storedOnly: BOOLEAN
            }),
            required: ['folder']
          },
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
        const request = json() as unknown as BackupRequest
        // JSON may have null.
        const { progress } = await backups.begin({ ...request, keep: request.keep ?? undefined })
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
              '`last` is the last backup that was written, and `failed` an attempt after it. Unless `last.current` is true, `last.gaps` says which acknowledged data it may lack. What does not exist is left out.',
            example: { running: { folder: '/data/backups/monday', writtenBytes: 1024, reusedBytes: 0 } },
            schema: objectOf({
              running: objectOf(PROGRESS),
              last: objectOf({
                ...PROGRESS,
                takenAtMs: INTEGER,
                current: BOOLEAN,
                gaps: {
                  type: 'array',
                  items: objectOf({ context: TEXT, cause: { ...TEXT, enum: GAP_CAUSES }, detail: TEXT })
                },
                lastCurrentAtMs: INTEGER,
                contexts: { type: 'array', items: objectOf({ name: TEXT, lastToken: INTEGER }) },
                removed: TEXTS,
                kept: { type: 'array', items: objectOf({ folder: TEXT, reasons: TEXTS }) },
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
