import {
  type AccessAdministration,
  type ApplicationRecord,
  formatGrants,
  mergeGrants,
  parseGrants,
  requireOtherAccount,
  requireRemainingAdministrator
} from '../../../src/access/index.js'
import { ROLES, ServerError } from '../../../src/wire/index.js'
import { ACCESS } from '../../rest/descriptions/access.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { objectBody, pathParameter } from '../../rest/parameters.js'
import { readMetaData } from './changes.js'

interface ApplicationBody {
  readonly name: string
  readonly roles: readonly { readonly context: string; readonly roles?: string[] | null }[]
  readonly description?: string | null
  readonly token?: string | null
  readonly metaData?: object | null
}

interface UserBody {
  readonly userName: string
  readonly password?: string | null
  readonly roles?: string[] | null
}

/** Applications with their tokens, and users. */
export function accountRoutes(access: AccessAdministration): Routes {
  return app => {
    app.get('/v1/public/applications', needs('LIST_APPS', ACCESS.applications), async () =>
      access.state.applications.map(describe)
    )
    app.get('/v1/applications/:name', needs('GET_APP_DETAILS', ACCESS.application), async request => {
      const name = pathParameter(request, 'name')
      const found = access.state.applications.find(application => application.name === name)
      if (found === undefined) throw new ServerError('AXONIQ-1300', `There is no application ${name}`)
      return describe(found)
    })
    app.post('/v1/applications', needs('CREATE_APP', ACCESS.saveApplication), async (request, reply) => {
      const { name, description, token, roles: given, metaData } = objectBody<ApplicationBody>(request)
      const application = {
        name,
        description: description ?? '',
        token: token || undefined,
        grants: mergeGrants(given.map(({ context, roles }) => ({ context, roles: roles ?? [] }))),
        metaData: metaData == null ? {} : readMetaData(metaData)
      }
      requireRemainingAdministrator(access.state, request.rights.identity, application)
      const created = await access.saveApplication(application)
      return reply.type('text/plain; charset=utf-8').send(created)
    })
    app.patch('/v1/applications/:name', needs('RENEW_APP_TOKEN', ACCESS.renewToken), async (request, reply) =>
      reply.type('text/plain; charset=utf-8').send(await access.renewToken(pathParameter(request, 'name')))
    )
    app.delete(
      '/v1/applications/:name',
      needs('DELETE_APP', ACCESS.deleteApplication),
      async (request, reply) => {
        const name = pathParameter(request, 'name')
        requireRemainingAdministrator(access.state, request.rights.identity, { name })
        await access.deleteApplication(name)
        return reply.send()
      }
    )

    app.get('/v1/public/users', needs('LIST_USERS', ACCESS.users), async () =>
      access.state.users.map(({ name, grants }) => ({
        userName: name,
        password: null,
        roles: formatGrants(grants)
      }))
    )
    app.post('/v1/users', needs('MERGE_USER', ACCESS.saveUser), async (request, reply) => {
      const { userName: name, password, roles } = objectBody<UserBody>(request)
      requireOtherAccount(request.rights.identity, name)
      const grants = parseGrants(roles ?? [])
      await access.saveUser({ name, password: password || undefined, grants })
      return reply.send()
    })
    app.delete('/v1/users/:name', needs('DELETE_USER', ACCESS.deleteUser), async (request, reply) => {
      const name = pathParameter(request, 'name')
      requireOtherAccount(request.rights.identity, name)
      await access.deleteUser(name)
      return reply.send()
    })

    for (const kind of ['user', 'application'])
      app.get(`/v1/roles/${kind}`, needs('AUTHENTICATED', ACCESS.roles), async () => ROLES)
  }
}

function describe({ name, description, tokenPrefix, grants, metaData }: ApplicationRecord): object {
  return { name, description: description || null, tokenPrefix, roles: grants, metaData }
}
