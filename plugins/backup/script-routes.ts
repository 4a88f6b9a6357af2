import { join } from 'node:path'
import type { HttpRoute, RouteDescription } from '../../src/wire/index.js'
import { sha256Of } from './files.js'
import { MANIFEST_FILES } from './manifest.js'
import type { ListRequest, ScriptBackups } from './script-backups.js'

/** Names of the parameters, which differ between the two routes that list the files of a context. */
interface ListParameters {
  readonly context: string
  readonly after: string
}

const OLDER: ListParameters = { context: 'context', after: 'lastSegmentBackedUp' }
const NEWER: ListParameters = { context: 'targetContext', after: 'lastClosedSegmentBackedUp' }
const PATHS = { type: 'array', items: { type: 'string' } }
const EXAMPLE_PATHS = ['/data/controldb-backups/…']
const PATHS_ANSWER = {
  200: { description: 'Absolute paths on the node.', schema: PATHS, example: EXAMPLE_PATHS }
}
const SAME_BACKUP =
  'The files are those of the backup that one of these routes has made in the last 30 minutes. Without one, or if the same list was asked for already, a backup is made first.'
const ALLOW_STALE = {
  name: 'allowStale',
  in: 'query',
  description:
    'Accepts a backup that is not current. Otherwise it is written, but the answer is AXONIQ-7000.',
  schema: { type: 'boolean', default: false }
} as const

/** The backup routes of Axon Server. Each of them may make a backup, so all need the right for that. */
export function scriptRoutes(backups: ScriptBackups): HttpRoute[] {
  const operation = 'CREATE_CONTROLDB_BACKUP'
  const create = (path: string): HttpRoute => ({
    method: 'POST',
    path,
    operation,
    description: {
      group: 'Backups',
      summary: 'Make a whole backup of this node, and wait for it',
      details: 'It is written to `controldb-backups` in the backup location, where the last two stay.',
      parameters: [ALLOW_STALE],
      answers: {
        200: {
          description: 'The absolute path of its folder.',
          type: 'text/plain',
          schema: { type: 'string' }
        }
      },
      errors: ['AXONIQ-7000']
    },
    handle: async ({ query }) => ({ body: await backups.create(allowsStale(query)) })
  })
  return [
    create('/createControlDbBackup'),
    create('/v1/backup/createControlDbBackup'),
    {
      method: 'GET',
      path: '/v1/backup/filenames',
      operation,
      description: describeList(OLDER, PATHS_ANSWER),
      handle: async ({ query }) => ({ json: (await list(backups, query, OLDER)).filenames })
    },
    {
      method: 'GET',
      path: '/v1/backup/eventstore',
      operation,
      description: describeList(NEWER, {
        200: {
          description: 'Absolute paths on the node, and the first token of the last full segment, or -1.',
          example: { lastClosedSegment: -1, filenames: EXAMPLE_PATHS },
          schema: { type: 'object', properties: { lastClosedSegment: { type: 'integer' }, filenames: PATHS } }
        }
      }),
      handle: async ({ query }) => ({ json: await list(backups, query, NEWER) })
    },
    {
      method: 'GET',
      path: '/v1/backup/log/filenames',
      operation,
      description: {
        group: 'Backups',
        summary: 'List the manifests of a backup, which take the place of log files',
        details: SAME_BACKUP,
        parameters: [ALLOW_STALE],
        answers: PATHS_ANSWER,
        errors: ['AXONIQ-7000']
      },
      handle: async ({ query }) => {
        // Scripts ask for the log of each replication group.
        const folder = await backups.folder(
          listRequest(query, 'log', query.get('context') ?? query.get('targetContext'))
        )
        return { json: MANIFEST_FILES.map(name => join(folder, name)) }
      }
    }
  ]
}

async function list(backups: ScriptBackups, query: URLSearchParams, names: ListParameters) {
  const type = query.get('type') || 'EVENT'
  const after = Number(query.get(names.after) || -1)
  const context = query.get(names.context) || 'default'
  const { folder, saved } = await backups.context(context, listRequest(query, names.context, context, type))
  const { segments, keys } = saved
  // The active segment and those that a transformation has rewritten may differ from the script's copy, so they are always listed.
  const newer = segments.filter(
    file => file.summary.segment > after || (file.summary.version ?? 0) > 0 || file === segments.at(-1)
  )
  return {
    lastClosedSegment: type === 'EVENT' ? (segments.at(-2)?.summary.segment ?? -1) : -1,
    filenames: (type === 'EVENT' ? newer : keys).map(({ path }) => join(folder, path))
  }
}

function listRequest(query: URLSearchParams, ...identity: (string | null)[]): ListRequest {
  return { list: sha256Of(JSON.stringify(identity)), allowStale: allowsStale(query) }
}

function allowsStale(query: URLSearchParams): boolean {
  return query.get(ALLOW_STALE.name) === 'true'
}

function describeList(names: ListParameters, answers: RouteDescription['answers']): RouteDescription {
  return {
    group: 'Backups',
    summary: 'List the files of a context in a backup',
    details: SAME_BACKUP,
    parameters: [
      {
        name: names.context,
        in: 'query',
        description: 'The context.',
        schema: { type: 'string', default: 'default' }
      },
      {
        name: 'type',
        in: 'query',
        description: 'EVENT: its events. SNAPSHOT: all its other data. A restore needs both.',
        schema: { type: 'string', enum: ['EVENT', 'SNAPSHOT'], default: 'EVENT' }
      },
      {
        name: names.after,
        in: 'query',
        description: 'Leaves out full segments up to this one, unless a transformation has rewritten them.',
        schema: { type: 'integer', default: -1 }
      },
      ALLOW_STALE
    ],
    answers,
    errors: ['AXONIQ-1302', 'AXONIQ-7000']
  }
}
