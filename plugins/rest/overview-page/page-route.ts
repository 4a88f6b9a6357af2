import { createHash } from 'node:crypto'
import type { Administration, ClusterWait } from '../../../src/cluster/index.js'
import type { Clock } from '../../../src/kernel/index.js'
import { NODE } from '../descriptions/cluster.js'
import { isBrowser } from '../error-replies.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import type { NodeList } from '../node-routes.js'
import { visible } from '../parameters.js'
import { viewOf } from './cluster-view.js'
import { overviewPage } from './overview-page.js'
import { PAGE_SCRIPT } from './page-script.js'
import { PAGE_STYLE } from './page-style.js'

export interface PageRouteOptions {
  readonly product: string
  readonly administration: Administration
  readonly nodes: NodeList
  readonly wait?: Readonly<ClusterWait> | undefined
  readonly clock: Clock
}

/** Permits only the page's own script and style, so that injected markup could not run or load anything. */
const POLICY = [
  "default-src 'none'",
  `script-src '${hashOf(PAGE_SCRIPT)}'`,
  `style-src '${hashOf(PAGE_STYLE)}'`,
  'img-src data:',
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'"
].join('; ')

/** `/`: the overview page for browsers, and a fixed text for load balancers and start scripts. */
export function pageRoute({ product, administration, nodes, wait, clock }: PageRouteOptions): Routes {
  return app => {
    const api = `${app.prefix}/v1/public`
    const greeting = `${product} is running. The overview is a page for browsers. ${api} (nodes) and ${api}/context answer with JSON.\n`
    app.options('/', needs('OPEN', NODE.root), async (_request, reply) =>
      reply.header('Allow', 'GET, HEAD, OPTIONS').send(greeting)
    )
    app.get(
      '/',
      { config: { operation: 'AUTHENTICATED', description: NODE.root, isPage: true } },
      async (request, reply) => {
        reply.header('Cache-Control', 'no-store')
        if (!isBrowser(request)) return reply.send(greeting)
        const url = `${request.protocol}://${request.host}${request.url.split('?')[0]!.replace(/\/$/, '')}`
        const view = viewOf(administration, nodes, visible(request), {
          notJoined: wait?.reason,
          nowMs: clock.now(),
          url
        })
        return reply
          .type('text/html; charset=utf-8')
          .header('Content-Security-Policy', POLICY)
          .send(overviewPage(product, view))
      }
    )
  }
}

function hashOf(text: string): string {
  return `sha256-${createHash('sha256').update(text).digest('base64')}`
}
