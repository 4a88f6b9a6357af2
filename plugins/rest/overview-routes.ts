import { ADMIN_CONTEXT, type Administration } from '../../src/cluster/index.js'
import type { Messaging } from '../../src/messaging/index.js'
import type { CallRights } from '../../src/wire/index.js'
import { visibleRows } from '../messaging/routes/cluster-lists.js'
import { ACCESS } from './descriptions/access.js'
import { CLIENTS } from './descriptions/clients.js'
import { NODE } from './descriptions/cluster.js'
import { CONTEXTS } from './descriptions/contexts.js'
import type { Routes } from './http-server.js'
import { needs } from './needs.js'
import { query, visible } from './parameters.js'

/** The first requests of dashboards and scripts: license, user, visible contexts and connected applications. */
export function overviewRoutes({ activity }: Messaging, administration: Administration): Routes {
  const names = () => administration.contexts().map(({ context }) => context)
  return app => {
    // This server needs no license. Dashboards read these values to decide which features they offer.
    app.get('/v1/public/license', needs('AUTHENTICATED', NODE.license), async () => ({
      expiryDate: null,
      edition: 'Enterprise Edition',
      licensee: null,
      featureList: ['APP_AUTHENTICATION', 'AUTOMATIC_TRACKING_PROCESSOR_SCALING_BALANCING', 'MULTI_CONTEXT']
    }))

    // Empty without access control.
    app.get('/v1/public/user', needs('AUTHENTICATED', ACCESS.caller), async (request, reply) =>
      reply.send(request.rights.isIdentified ? describeCaller(request.rights) : undefined)
    )

    app.get('/v1/public/visiblecontexts', needs('AUTHENTICATED', CONTEXTS.names), async request => {
      const withAdmin = query(request, 'includeAdmin') === 'true'
      return names()
        .filter(visible(request))
        .filter(name => withAdmin || name !== ADMIN_CONTEXT)
    })

    app.get(
      '/v1/public/overview-list',
      needs('AUTHENTICATED', CLIENTS.components),
      async (request, reply) => {
        const wanted = query(request, 'for-context')
        const components = new Map<string, { instances: number; contexts: Set<string>; nodes: Set<string> }>()
        for (const { componentName, context, node } of await visibleRows(reply, activity.list('clients'))) {
          if (wanted && context !== wanted) continue
          const component = components.get(componentName) ?? {
            instances: 0,
            contexts: new Set(),
            nodes: new Set()
          }
          components.set(componentName, component)
          component.instances++
          component.contexts.add(context)
          component.nodes.add(node)
        }
        return [...components]
          .map(([name, { instances, contexts, nodes }]) => ({
            name,
            instances,
            contexts: [...contexts].sort(),
            connectedTo: [...nodes]
          }))
          .sort((one, other) =>
            `${one.connectedTo[0]}\n${one.name}` < `${other.connectedTo[0]}\n${other.name}` ? -1 : 1
          )
      }
    )
  }
}

function describeCaller({ identity, roles }: CallRights) {
  const has = (role: string) =>
    [role, `${role}@*`, `${role}@${ADMIN_CONTEXT}`].some(text => roles.includes(text))
  return { user: identity.name, roles, adminUser: has('ADMIN'), readOnlyAdminUser: has('VIEW_CONFIGURATION') }
}
