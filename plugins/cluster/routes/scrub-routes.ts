import { resolve } from 'node:path'
import type { ClusterRepair } from '../../../src/cluster/index.js'
import { formatRanges } from '../../../src/eventstore/index.js'
import type { HttpRoutes } from '../../../src/wire/index.js'

const TEXT = { type: 'string' }
const INTEGER = { type: 'integer' }
const BOOLEAN = { type: 'boolean' }
const objectOf = (properties: object) => ({ type: 'object', properties })

const STATUS_FIELDS = {
  node: TEXT,
  state: { type: 'string', enum: ['idle', 'background', 'requested'] },
  bytesDone: INTEGER,
  bytesTotal: INTEGER,
  completedAtMs: INTEGER,
  isOverdue: BOOLEAN,
  problem: TEXT,
  closed: { type: 'array', items: objectOf({ context: TEXT, reason: TEXT }) },
  filesFound: INTEGER,
  filesRepaired: INTEGER,
  corrupt: {
    type: 'array',
    items: objectOf({
      context: TEXT,
      file: TEXT,
      reason: TEXT,
      tokens: TEXT,
      problem: TEXT,
      supplied: objectOf({ folders: { type: 'array', items: TEXT }, tokens: TEXT, lacking: TEXT })
    })
  }
}
const STATUS = {
  description: 'The progress of the scrub, and the corrupt files that are not repaired yet.',
  schema: objectOf(STATUS_FIELDS),
  example: {
    node: 'node-1',
    state: 'requested',
    bytesDone: 1048576,
    bytesTotal: 8388608,
    isOverdue: false,
    closed: [],
    filesFound: 0,
    filesRepaired: 0,
    corrupt: []
  }
}
const ROUTE = { path: '/v1/scrub', operation: 'ADMINISTER_NODE' } as const

/** The routes of `myelin scrub` and `myelin repair`. Each is about the node that gets the request. */
export function scrubRoutes(repair: ClusterRepair, backupLocation: string): HttpRoutes {
  return {
    routes: [
      {
        ...ROUTE,
        method: 'GET',
        description: { group: 'Cluster', summary: 'Show the scrub of this node', answers: { 200: STATUS } },
        handle: () => ({ json: repair.status })
      },
      {
        ...ROUTE,
        method: 'POST',
        description: {
          group: 'Cluster',
          summary: 'Begin to verify all data of this node now',
          details: 'It answers at once. The pass is over when `state` is no longer `requested`.',
          parameters: [{ name: 'context', in: 'query', description: 'Only this context', schema: TEXT }],
          answers: { 200: STATUS },
          errors: ['AXONIQ-1302']
        },
        handle: ({ query }) => {
          repair.scrub(query.get('context') ?? undefined)
          return { json: repair.status }
        }
      },
      {
        ...ROUTE,
        path: '/v1/repair',
        method: 'POST',
        description: {
          group: 'Cluster',
          summary: 'Repair the corrupt files of a context from a backup, or give lost events up',
          details:
            'With `acceptLoss`, placeholders take the place of the events that no member has intact. This cannot be undone.',
          body: {
            description:
              '`from` is a folder on this node, absolute or relative to the backup location: a backup, or a directory with event files. The node remembers a folder with events that it could not keep, and uses it again, until `forgetFolders`.',
            required: true,
            schema: {
              ...objectOf({ context: TEXT, from: TEXT, acceptLoss: BOOLEAN, forgetFolders: BOOLEAN }),
              required: ['context']
            },
            example: { context: 'default', from: '/backups/monday' }
          },
          answers: {
            200: {
              ...STATUS,
              description:
                'The corrupt files that are left. `lost` names the tokens that were given up; without `acceptLoss`, `repaired` names those that were repaired.',
              schema: objectOf({ ...STATUS_FIELDS, lost: TEXT, repaired: TEXT })
            }
          },
          errors: ['AXONIQ-1302', 'AXONIQ-2100', 'AXONIQ-7000', 'AXONIQ-9000', 'AXONIQ-9100']
        },
        handle: async ({ json }) => {
          const { context, from, acceptLoss, forgetFolders } = json() as {
            context: string
            from?: string | null
            acceptLoss?: boolean
            forgetFolders?: boolean
          }
          const folder = typeof from === 'string' ? resolve(backupLocation, from) : undefined
          if (forgetFolders === true) await repair.forgetFolders(context)
          const lost = acceptLoss === true ? await repair.acceptLoss(context, folder) : []
          const repaired = acceptLoss === true ? [] : await repair.repair(context, folder)
          return {
            json: {
              ...repair.status,
              ...(lost.length > 0 && { lost: formatRanges(lost) }),
              ...(repaired.length > 0 && { repaired: formatRanges(repaired) })
            }
          }
        }
      }
    ]
  }
}
