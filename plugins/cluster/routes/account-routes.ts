import {
  type AccessAdministration,
  type ApplicationRecord,
  findApplication,
  formatGrants,
  type Grants,
  mergeGrants,
  parseGrants,
  rejectOwnAccountChange,
  requireRemainingAdministrator
} from '../../../src/access/index.js'
import {
  ApplicationJson,
  CHANGE_ERRORS,
  type Infer,
  SaveApplicationBody,
  SaveUserBody,
  TokenExpires,
  Type,
  UserJson
} from '../../../src/api/index.js'
import { defineRoute, type HttpRoute, ROLES } from '../../../src/wire/index.js'
import { stringifyValues } from './changes.js'

const COMMON = { group: 'Access control', adminContext: true }
const APPLICATION = {
  ...COMMON,
  path: '/v1/applications/:name',
  params: Type.Object({ name: Type.String({ description: 'Application name', examples: ['shop'] }) }),
  errors: ['AXONIQ-1300', ...CHANGE_ERRORS]
} as const
const SAVE_ERRORS = ['AXONIQ-1302', 'AXONIQ-2311', 'AXONIQ-2510', ...CHANGE_ERRORS] as const
const TOKEN = {
  200: {
    description: 'The token. It cannot be retrieved again.',
    type: 'text/plain',
    schema: Type.String({ examples: ['4e3b1c52-0000-4000-8000-000000000000'] })
  }
}

/**
 * Returns the routes that manage applications and users. They belong to this plugin because accounts are cluster metadata. Operators must
 * be able to manage accounts even if the `access-control` plugin is left out or replaced.
 */
export function accountRoutes(access: AccessAdministration): HttpRoute[] {
  const listApplications = (path: string, operation: 'LIST_APPS' | 'RAFT_LIST_APPLICATIONS') =>
    defineRoute({
      ...COMMON,
      method: 'GET',
      path,
      operation,
      summary: 'List the registered applications',
      responses: { 200: { description: 'Tokens are omitted', schema: Type.Array(ApplicationJson) } },
      handle: () => ({ json: access.state.applications.map(applicationJson) })
    })
  return [
    listApplications('/v1/public/applications', 'LIST_APPS'),
    listApplications('/internal/raft/applications', 'RAFT_LIST_APPLICATIONS'),
    defineRoute({
      ...APPLICATION,
      method: 'GET',
      operation: 'GET_APP_DETAILS',
      summary: 'Get a registered application',
      responses: { 200: { description: 'The token is omitted', schema: ApplicationJson } },
      errors: ['AXONIQ-1300'],
      handle: ({ params }) => ({ json: applicationJson(findApplication(access.state, params.name)) })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/v1/applications',
      operation: 'CREATE_APP',
      audit: ({ body: { name, roles, token, expires } }) => ({
        application: name,
        roles: formatGrants(grantsOf(roles)),
        setsToken: Boolean(token),
        expires
      }),
      summary: 'Register or update an application',
      body: SaveApplicationBody,
      responses: TOKEN,
      errors: SAVE_ERRORS,
      async handle({ body: { name, description = '', token, expires, roles, metaData = {} }, rights }) {
        const application = {
          name,
          description,
          token: token || undefined,
          expires: expires || undefined,
          grants: grantsOf(roles),
          metaData: stringifyValues(metaData)
        }
        requireRemainingAdministrator(access.state, rights.identity, application)
        return { body: await access.saveApplication(application) }
      }
    }),
    defineRoute({
      ...APPLICATION,
      method: 'PATCH',
      operation: 'RENEW_APP_TOKEN',
      audit: true,
      summary: 'Generate a new token for an application',
      query: Type.Object({
        expires: Type.Optional(TokenExpires),
        overlap: Type.Optional(
          Type.String({
            description: 'How long the old token remains valid. By default, it is revoked at once.',
            examples: ['1h']
          })
        )
      }),
      responses: TOKEN,
      errors: [...APPLICATION.errors, 'AXONIQ-2311'],
      handle: async ({ params, query }) => ({
        body: await access.renewToken(params.name, query.expires || undefined, query.overlap)
      })
    }),
    defineRoute({
      ...APPLICATION,
      method: 'DELETE',
      operation: 'DELETE_APP',
      audit: true,
      summary: 'Delete a registered application',
      responses: { 200: { description: 'The application was deleted' } },
      async handle({ params: { name }, rights }) {
        requireRemainingAdministrator(access.state, rights.identity, { name })
        await access.deleteApplication(name)
        return {}
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/v1/public/users',
      operation: 'LIST_USERS',
      summary: 'List the users',
      responses: { 200: { description: 'Passwords are omitted', schema: Type.Array(UserJson) } },
      handle: () => ({
        json: access.state.users.map(user => ({
          userName: user.name,
          password: null,
          roles: formatGrants(user.grants)
        }))
      })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/v1/users',
      operation: 'MERGE_USER',
      audit: ({ body: { userName, password, roles = [] } }) => ({
        user: userName,
        roles: formatGrants(parseGrants(roles)),
        setsPassword: Boolean(password)
      }),
      summary: 'Create a user, or replace their roles',
      body: SaveUserBody,
      responses: { 200: { description: 'The user was saved' } },
      errors: SAVE_ERRORS,
      async handle({ body: { userName: name, password, roles = [] }, rights }) {
        rejectOwnAccountChange(rights.identity, name)
        await access.saveUser({ name, password: password || undefined, grants: parseGrants(roles) })
        return {}
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'DELETE',
      path: '/v1/users/:name',
      operation: 'DELETE_USER',
      audit: true,
      summary: 'Delete a user',
      params: Type.Object({ name: Type.String({ description: 'User name', examples: ['operator'] }) }),
      responses: { 200: { description: 'The user was deleted' } },
      errors: CHANGE_ERRORS,
      async handle({ params: { name }, rights }) {
        rejectOwnAccountChange(rights.identity, name)
        await access.deleteUser(name)
        return {}
      }
    }),
    ...['user', 'application'].map(kind =>
      defineRoute({
        ...COMMON,
        method: 'GET',
        path: `/v1/roles/${kind}`,
        operation: 'AUTHENTICATED',
        summary: `List the roles that can be granted to ${kind}s`,
        responses: { 200: { description: 'The roles', schema: Type.Array(Type.String()), example: ROLES } },
        handle: () => ({ json: ROLES })
      })
    )
  ]
}

function grantsOf(roles: Infer<typeof SaveApplicationBody>['roles']): Grants {
  return mergeGrants(roles.map(({ context, roles = [] }) => ({ context, roles })))
}

function applicationJson({
  name,
  description,
  tokenPrefix,
  expiry,
  usage,
  grants,
  metaData
}: ApplicationRecord) {
  return {
    name,
    description: description || null,
    tokenPrefix,
    ...(expiry && { expiresAtMs: expiry.atMs }),
    ...(usage &&
      (usage.lastUsedAtMs === undefined
        ? { unusedSinceMs: usage.trackedSinceMs }
        : { lastUsedAtMs: usage.lastUsedAtMs })),
    roles: grants,
    metaData
  }
}
