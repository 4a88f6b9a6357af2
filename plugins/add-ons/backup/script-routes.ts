import { join } from 'node:path'
import { Type } from '../../../src/api/index.js'
import { type CallRights, defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { sha256Of } from './files.js'
import { MANIFEST_FILES } from './manifest.js'
import type { BackupScriptSessions } from './script-backups.js'

/** Even listing the files may create a backup. */
const COMMON = {
  operation: 'CREATE_CONTROLDB_BACKUP',
  audit: true,
  group: 'Backups',
  errors: ['AXONIQ-7000']
} as const
const LIST = {
  ...COMMON,
  method: 'GET',
  operation: 'LIST_BACKUP_FILENAMES',
  anyContext: true,
  details:
    'Lists files from the backup that one of these routes created in the last 30 minutes. A new backup is created first if there is no such backup, or if this list has already been requested from it. Callers without the role ADMIN or BACKUP share one backup for 30 minutes.'
} as const
const LIST_CONTEXT = {
  ...LIST,
  summary: 'List the files of a context in a backup',
  errors: ['AXONIQ-1302', 'AXONIQ-7000']
} as const

const Paths = Type.Array(Type.String({ examples: ['/data/controldb-backups/…'] }))
const PATHS = { 200: { description: 'Absolute paths on the node', schema: Paths } }
const AllowStale = Type.Boolean({
  description:
    'Accept a backup that is not current. Without this option, such a backup is still written, but the request fails with AXONIQ-7000.',
  default: false
})
const Context = Type.String({ description: 'Context name', default: 'default' })
const FileType = Type.StringEnum(['EVENT', 'SNAPSHOT'], {
  description:
    'EVENT lists the event files. SNAPSHOT lists the files with all other data. A restore needs both.',
  default: 'EVENT'
})
const LastSegment = Type.Integer({
  description: 'Omit full segments up to this one, unless a transformation has rewritten them',
  default: -1
})

type FileQuery = { readonly context: string; readonly type: string; readonly allowStale: boolean }

/** Returns the backup routes of Axon Server, which existing backup scripts use. */
export function backupScriptRoutes(backups: BackupScriptSessions): HttpRoute[] {
  /** `route` is part of the list ID, so that calling both listing routes is not mistaken for a repeated request. */
  const listFiles = async (
    route: string,
    after: number,
    { context, type, allowStale }: FileQuery,
    rights: CallRights
  ) => {
    rights.check(context)
    const { directory, saved } = await backups.context(context, {
      list: listId(route, context, type),
      allowStale,
      tenant: tenantOf(rights)
    })
    const { segments, keys } = saved
    // Always list the active segment and segments rewritten by a transformation, because they may differ from the script's copies.
    const newer = segments.filter(
      file => file.summary.segment > after || (file.summary.version ?? 0) > 0 || file === segments.at(-1)
    )
    return {
      lastClosedSegment: type === 'EVENT' ? (segments.at(-2)?.summary.segment ?? -1) : -1,
      filenames: (type === 'EVENT' ? newer : keys).map(({ path }) => join(directory, path))
    }
  }
  return [
    ...['/createControlDbBackup', '/v1/backup/createControlDbBackup'].map(path =>
      defineRoute({
        ...COMMON,
        method: 'POST',
        path,
        summary: 'Create a full backup of this node, and wait until it completes',
        details:
          'The backup is written to `controldb-backups` in the backup location. The last two backups in that directory are retained.',
        query: Type.Object({ allowStale: AllowStale }),
        responses: {
          200: {
            description: 'The absolute path of the backup directory',
            type: 'text/plain',
            schema: Type.String()
          }
        },
        handle: async ({ query }) => ({ body: await backups.create(query.allowStale) })
      })
    ),
    defineRoute({
      ...LIST_CONTEXT,
      path: '/v1/backup/filenames',
      query: Type.Object({
        context: Context,
        type: FileType,
        lastSegmentBackedUp: LastSegment,
        allowStale: AllowStale
      }),
      responses: PATHS,
      handle: async ({ query, rights }) => ({
        json: (await listFiles('filenames', query.lastSegmentBackedUp, query, rights)).filenames
      })
    }),
    defineRoute({
      ...LIST_CONTEXT,
      path: '/v1/backup/eventstore',
      query: Type.Object({
        targetContext: Context,
        type: FileType,
        lastClosedSegmentBackedUp: LastSegment,
        allowStale: AllowStale
      }),
      responses: {
        200: {
          description: 'Absolute paths on the node, and the first token of the last full segment, or -1',
          schema: Type.Object({ lastClosedSegment: Type.Int64(), filenames: Paths })
        }
      },
      handle: async ({ query, rights }) => ({
        json: await listFiles(
          'eventstore',
          query.lastClosedSegmentBackedUp,
          {
            ...query,
            context: query.targetContext
          },
          rights
        )
      })
    }),
    defineRoute({
      ...LIST,
      path: '/v1/backup/log/filenames',
      operation: 'LIST_BACKUP_LOGFILES',
      summary: "List the manifest files of a backup (the equivalent of Axon Server's log files)",
      query: Type.Object({ allowStale: AllowStale }),
      responses: PATHS,
      async handle({ url, query: { allowStale }, rights }) {
        // Scripts request the log once per replication group. Include the group in the list ID, or each request would start a new backup.
        const sent = new URLSearchParams(url.split('?')[1])
        const list = listId('log', sent.get('context') ?? sent.get('targetContext'))
        const directory = await backups.directory({ list, allowStale, tenant: tenantOf(rights) })
        return { json: MANIFEST_FILES.map(name => join(directory, name)) }
      }
    })
  ]
}

function tenantOf(rights: CallRights): CallRights | undefined {
  return rights.may(undefined, 'CREATE_CONTROLDB_BACKUP') ? undefined : rights
}

function listId(...identity: (string | null)[]): string {
  return sha256Of(JSON.stringify(identity))
}
