import { ServerError } from '../../../src/wire/index.js'
import { visibleRows } from '../../messaging/routes/cluster-lists.js'
import { clusterStatus, gatherStatus, type StatusSources } from '../../rest/context-status.js'
import { CONTEXTS } from '../../rest/descriptions/contexts.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { query, visible } from '../../rest/parameters.js'

export interface StatusRoutesOptions extends StatusSources {
  readonly contexts: () => readonly string[]
}

/** Message rates and event streams of a context on all nodes, for dashboards. */
export function statusRoutes(options: StatusRoutesOptions): Routes {
  return app => {
    app.get('/v1/public/status', needs('AUTHENTICATED', CONTEXTS.status), async (request, reply) => {
      const context = query(request, 'context') || 'default'
      if (!options.contexts().filter(visible(request)).includes(context)) {
        throw new ServerError('AXONIQ-1302', `There is no context "${context}".`)
      }
      return clusterStatus(await visibleRows(reply, gatherStatus(options, context)))
    })
  }
}
