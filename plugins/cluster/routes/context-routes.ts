import {
  type Administration,
  type CreateContext,
  DELETED_EVENTS,
  DELETES_LAST_COPY,
  RETENTION_TIME,
  unreadProperties
} from '../../../src/cluster/index.js'
import { ServerError } from '../../../src/wire/index.js'
import { CONTEXT_PROPERTIES } from '../../rest/context-properties.js'
import { CONTEXTS } from '../../rest/descriptions/contexts.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { objectBody, pathParameter, visible } from '../../rest/parameters.js'
import { type GivenRoles, memberOf, readMetaData, readRoles, removalOf, success } from './changes.js'

export interface ContextRoutesOptions {
  readonly developmentMode: boolean
}

/** Creating, listing, changing and removing contexts. */
export function contextRoutes(administration: Administration, options: ContextRoutesOptions): Routes {
  const groupOf = (context: string): string => {
    const found = administration.contexts().find(listed => listed.context === context)
    if (found === undefined) throw new ServerError('AXONIQ-1302', `There is no context ${context}`)
    return found.replicationGroup
  }
  return app => {
    app.get('/v1/public/context', needs('AUTHENTICATED', CONTEXTS.list), async request => {
      const isVisible = visible(request)
      return administration.contexts().filter(({ context }) => isVisible(context))
    })

    app.get(
      '/v1/public/context-properties',
      needs('AUTHENTICATED', CONTEXTS.properties),
      async () => CONTEXT_PROPERTIES
    )

    app.post('/v1/context', needs('CREATE_CONTEXT', CONTEXTS.create), async (request, reply) => {
      const wanted = readCreateRequest(objectBody(request))
      await administration.createContext(wanted)
      return reply.code(202).send(success(`Context ${wanted.context} created${unread(wanted.metaData)}`))
    })

    app.put('/v1/context/:context/dcb', needs('CREATE_CONTEXT', CONTEXTS.convert), async (request, reply) => {
      const name = pathParameter(request, 'context')
      await administration.convertContext(name)
      return reply.code(202).send(success(`Context ${name} becomes a DCB context. There is no way back`))
    })

    app.patch('/v1/context/:context', needs('UPDATE_CONTEXT_PROPERTIES', CONTEXTS.update), async request => {
      const name = pathParameter(request, 'context')
      const properties = readMetaData(objectBody(request))
      await administration.updateContext(name, properties)
      return success(`Properties of context ${name} updated${unread(properties)}`)
    })

    app.delete('/v1/context/:context', needs('DELETE_CONTEXT', CONTEXTS.remove), async (request, reply) => {
      const name = pathParameter(request, 'context')
      await administration.deleteContext(name, removalOf(request))
      return reply.code(202).send(success(`Context ${name} removed`))
    })

    // The members of a context are those of its replication group, so these routes change the group.
    app.post(
      '/v1/context/:context/:node',
      needs('ADD_NODE_TO_CONTEXT', CONTEXTS.addNode),
      async (request, reply) => {
        const context = pathParameter(request, 'context')
        const member = memberOf(request, pathParameter(request, 'node'))
        await administration.setMember(groupOf(context), member)
        return reply
          .code(202)
          .send(success(`Node ${member.node} added to context ${context} as ${member.role}`))
      }
    )

    app.delete(
      '/v1/context/:context/:node',
      needs('DELETE_NODE_FROM_CONTEXT', CONTEXTS.removeNode),
      async (request, reply) => {
        const context = pathParameter(request, 'context')
        const node = pathParameter(request, 'node')
        await administration.removeMember(groupOf(context), node, removalOf(request))
        return reply.code(202).send(success(`Node ${node} removed from context ${context}`))
      }
    )

    if (!options.developmentMode) return
    app.delete(
      '/v1/devmode/purge-events',
      needs('DELETE_CONTEXT', CONTEXTS.purge),
      async (_request, reply) => {
        await administration.purgeContext('default')
        return reply.code(200).send()
      }
    )
  }
}

/** Other servers act on properties such as `event.segment-size`. Whoever sets one must not believe that this version does. */
function unread(properties: Readonly<Record<string, string>> = {}): string {
  const keys = unreadProperties(properties)
  return keys.length === 0
    ? ''
    : `. These properties are kept, but nothing reads them yet: ${keys.join(', ')}. Only ${RETENTION_TIME}, ${DELETES_LAST_COPY} and ${DELETED_EVENTS} have an effect`
}

interface CreateBody {
  readonly context: string
  readonly replicationGroup?: string | null
  readonly roles?: GivenRoles | null
  readonly nodes?: readonly string[] | null
  readonly metaData?: object | null
  readonly dcbContext?: boolean | null
}

function readCreateRequest(body: CreateBody): CreateContext {
  const { context, replicationGroup, nodes, metaData, dcbContext } = body
  const named = nodes?.length ? nodes.map(node => ({ node })) : undefined
  const roles = body.roles?.length ? body.roles : named
  return {
    context,
    replicationGroup: replicationGroup ?? undefined,
    roles: roles == null ? undefined : readRoles(roles),
    metaData: metaData == null ? undefined : readMetaData(metaData),
    ...(dcbContext && { dcbContext })
  }
}
