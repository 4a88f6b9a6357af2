import type { ApplicationJson, ClientJson, SaveApplicationBody } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { autoWidthTable, byName, sortedTable } from './table.js'

export const applications: AdminCommand = {
  name: 'applications',
  summary: 'list the registered applications, their roles, and when their tokens expire and were last used',
  run: (_args, client) =>
    client.list<ApplicationJson>('/v1/public/applications', listed =>
      sortedTable(
        { Name: 20, Description: 60, Roles: 20, Expires: 17, 'Last used': 0 },
        listed.map(({ name, description, roles, ...token }) => [
          name,
          description ?? '',
          roles.map(grant => `${grant.context}{${grant.roles.join(',')}}`).join(','),
          token.expiresAtMs === undefined ? 'never' : formatMinute(token.expiresAtMs),
          formatLastUse(token)
        ])
      )
    )
}

function formatLastUse({
  lastUsedAtMs,
  unusedSinceMs
}: Pick<ApplicationJson, 'lastUsedAtMs' | 'unusedSinceMs'>): string {
  if (lastUsedAtMs !== undefined) return formatMinute(lastUsedAtMs)
  return unusedSinceMs === undefined ? 'unknown' : `not since ${formatMinute(unusedSinceMs)}`
}

function formatMinute(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16)}Z`
}

const TOKEN_CHARACTERS_MIN = 16
const EXPIRES = {
  flags: '--expires <when>',
  description:
    'when the token expires: after a duration such as 90d, at a time such as 2030-01-31T12:00:00Z, or never (default: as before, with the same lifetime for a new token)'
}

/** Throws if the node would ignore `--expires` or `--overlap`, as one of release 0.5 does. Such a node lacks the role BACKUP too. */
async function requireExpiringTokens(client: Parameters<AdminCommand['run']>[1]): Promise<void> {
  if ((await client.get<string[]>('/v1/roles/application')).includes('BACKUP')) return
  throw new Error('Nothing was changed, because tokens cannot expire until all nodes have been upgraded')
}

function showToken(token: string): string {
  return `AccessToken is: ${token}\nSave this token now: it is shown only once\n`
}

export const registerApplication: AdminCommand = {
  name: 'register-application',
  summary: 'register an application, with an access token and roles',
  description:
    'Prints the token, which is shown only once. If the application already exists, replaces its description and all of its roles, and keeps its token.',
  options: [
    { flags: '-a, --application <name>', description: 'name of the application', isRequired: true },
    {
      flags: '-r, --roles <list...>',
      description: 'comma-separated roles, each as ROLE@context, or as ROLE for all contexts',
      isRequired: true
    },
    { flags: '-d, --description <text>', description: 'human-readable description' },
    {
      flags: '-T, --token <text>',
      description: `token to assign, at least ${TOKEN_CHARACTERS_MIN} characters long (default: a random token)`
    },
    EXPIRES,
    { flags: '-prop, --property <key=value...>', description: 'properties of the application' }
  ],
  example: 'register-application -a shop -r USE_CONTEXT@orders',
  run: async (args, client, warn) => {
    const token = args.text('token')
    if (token !== undefined && token.length < TOKEN_CHARACTERS_MIN) {
      warn(`A token must be at least ${TOKEN_CHARACTERS_MIN} characters long; nothing was changed`)
      return ''
    }
    const expires = args.text('expires')
    if ((expires ?? 'never') !== 'never') await requireExpiringTokens(client)
    const created = await client.change<SaveApplicationBody>('POST', '/v1/applications', {
      name: args.required('application'),
      description: args.text('description') ?? null,
      token: token ?? null,
      ...(expires && { expires }),
      roles: rolesPerContext(args.list('roles')),
      metaData: args.map('property')
    })
    warnOfUnscopedRoles(args.list('roles'), warn)
    if (created === '') return 'The application keeps its existing token\n'
    return showToken(created)
  }
}

export const renewToken: AdminCommand = {
  name: 'renew-token',
  summary: "replace an application's token with a new one",
  description:
    'The old token stops working, immediately or after --overlap, and the streams that were opened with it are closed.',
  options: [
    { flags: '--application <name>', description: 'name of the application', isRequired: true },
    EXPIRES,
    { flags: '--overlap <duration>', description: 'how long the old token remains valid, at most 30d' }
  ],
  example: 'renew-token --application shop --overlap 1h',
  run: async (args, client) => {
    const [expires, overlap] = [args.text('expires'), args.text('overlap')]
    if ((expires ?? 'never') !== 'never' || overlap !== undefined) await requireExpiringTokens(client)
    const query = new URLSearchParams({
      ...(expires && { expires }),
      ...(overlap !== undefined && { overlap })
    })
    return showToken(
      await client.change(
        'PATCH',
        `/v1/applications/${encodeURIComponent(args.required('application'))}?${query}`
      )
    )
  }
}

/** Says which roles were granted in all contexts merely because they name none. For `ADMIN` and `BACKUP`, that is what everyone expects. */
export function warnOfUnscopedRoles(roles: readonly string[], warn: (text: string) => void): void {
  for (const role of roles.filter(role => !role.includes('@') && role !== 'ADMIN' && role !== 'BACKUP'))
    warn(
      `The role ${role} was granted in all contexts, including future ones. For one context, use ${role}@CONTEXT`
    )
}

function rolesPerContext(texts: readonly string[]): { context: string; roles: string[] }[] {
  const byContext = new Map<string, string[]>()
  for (const text of texts) {
    const at = text.indexOf('@')
    const [role, context] = at < 0 ? [text, '*'] : [text.slice(0, at), text.slice(at + 1)]
    byContext.set(context, [...(byContext.get(context) ?? []), role])
  }
  return [...byContext].map(([context, roles]) => ({ context, roles }))
}

export const deleteApplication: AdminCommand = {
  name: 'delete-application',
  summary: 'delete an application and revoke its token',
  description: "The application's open streams are closed immediately.",
  options: [{ flags: '-a, --application <name>', description: 'name of the application', isRequired: true }],
  example: 'delete-application -a shop',
  run: async (args, client) => {
    await client.change('DELETE', `/v1/applications/${encodeURIComponent(args.required('application'))}`)
  }
}

export const clients: AdminCommand = {
  name: 'clients',
  summary: 'list the clients connected to the cluster',
  options: [{ flags: '-c, --context <name>', description: 'list only the clients of this context' }],
  run: async (args, client) => {
    const listed = (await client.get<ClientJson[]>('/v1/components/clients'))
      .filter(({ context }) => context === (args.text('context') ?? context))
      .sort(byName(({ componentName, name, context }) => [componentName, name, context].join('\n')))
    if (client.isJson) return `${JSON.stringify(listed)}\n`
    return autoWidthTable([['Application', 'Client', 'Context', 'Node', 'Tags'], ...listed.map(rowOf)])
  }
}

function rowOf({ componentName, name, context, axonServerNode, tags }: ClientJson): string[] {
  const pairs = Object.entries(tags).map(tag => tag.join('='))
  return [componentName, name, context, axonServerNode, pairs.join(',')]
}
