import {
  type AccessAdministration,
  type ApplicationRecord,
  formatGrants,
  joinGrants,
  keepLastAdministrator,
  parseGrants,
  refuseOwnAccount
} from '../../../src/access/index.js'
import { ROLES, ServerError } from '../../../src/wire/index.js'
import { readMetaData } from '../administration-requests.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import { BadRequest, objectBody, pathParameter } from '../parameters.js'

/** Applications with their tokens, and users. */
export function accountRoutes(access: AccessAdministration): Routes {
  return app => {
    app.get('/v1/public/applications', needs('LIST_APPS'), async () =>
      access.state.applications.map(describe)
    )
    app.get('/v1/applications/:name', needs('GET_APP_DETAILS'), async request => {
      const name = pathParameter(request, 'name')
      const found = access.state.applications.find(application => application.name === name)
      if (found === undefined) throw new ServerError('AXONIQ-1300', `There is no application ${name}`)
      return describe(found)
    })
    app.post('/v1/applications', needs('CREATE_APP'), async (request, reply) => {
      const { name, description, token, roles: given, metaData } = objectBody(request)
      const application = {
        name: text('name', name),
        description: optionalText('description', description) ?? '',
        token: optionalText('token', token),
        grants: joinGrants(rolesPerContext(given)),
        metaData: metaData == null ? {} : readMetaData(metaData)
      }
      keepLastAdministrator(access.state, request.rights?.identity, application)
      const created = await access.saveApplication(application)
      return reply.type('text/plain; charset=utf-8').send(created)
    })
    app.patch('/v1/applications/:name', needs('RENEW_APP_TOKEN'), async (request, reply) =>
      reply.type('text/plain; charset=utf-8').send(await access.renewToken(pathParameter(request, 'name')))
    )
    app.delete('/v1/applications/:name', needs('DELETE_APP'), async (request, reply) => {
      const name = pathParameter(request, 'name')
      keepLastAdministrator(access.state, request.rights?.identity, { name })
      await access.deleteApplication(name)
      return reply.send()
    })

    app.get('/v1/public/users', needs('LIST_USERS'), async () =>
      access.state.users.map(({ name, grants }) => ({
        userName: name,
        password: null,
        roles: formatGrants(grants)
      }))
    )
    app.post('/v1/users', needs('MERGE_USER'), async (request, reply) => {
      const { userName, password, roles: given } = objectBody(request)
      const name = text('userName', userName)
      refuseOwnAccount(request.rights?.identity, name)
      const grants = parseGrants(texts('roles', given))
      await access.saveUser({ name, password: optionalText('password', password), grants })
      return reply.send()
    })
    app.delete('/v1/users/:name', needs('DELETE_USER'), async (request, reply) => {
      const name = pathParameter(request, 'name')
      refuseOwnAccount(request.rights?.identity, name)
      await access.deleteUser(name)
      return reply.send()
    })

    for (const kind of ['user', 'application'])
      app.get(`/v1/roles/${kind}`, needs('AUTHENTICATED'), async () => ROLES)
  }
}

function describe({ name, description, tokenPrefix, grants, metaData }: ApplicationRecord): object {
  return { name, description: description || null, tokenPrefix, roles: grants, metaData }
}

function rolesPerContext(given: unknown): { context: string; roles: string[] }[] {
  if (!Array.isArray(given)) throw new BadRequest("The body needs a list 'roles'")
  return given.map((entry: unknown) => {
    const { context, roles } = (entry ?? {}) as Record<string, unknown>
    return { context: text('context', context), roles: texts('roles', roles) }
  })
}

function text(name: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value
  throw new BadRequest(`The body needs a text member '${name}'`)
}

function optionalText(name: string, value: unknown): string | undefined {
  return value == null || value === '' ? undefined : text(name, value)
}

function texts(name: string, value: unknown): string[] {
  if (value == null) return []
  if (Array.isArray(value) && value.every(entry => typeof entry === 'string')) return value
  throw new BadRequest(`'${name}' must be a list of texts`)
}
