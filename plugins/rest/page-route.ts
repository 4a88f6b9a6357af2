import type { FastifyReply, FastifyRequest } from 'fastify'
import type { BrowserPages } from '../../src/wire/index.js'
import { NODE } from './descriptions/cluster.js'
import { isBrowser } from './error-responses.js'
import type { Routes } from './http-server.js'
import { needs } from './needs.js'

export const NO_PAGES = 'there are no pages for browsers: add dashboard to myelin.plugins'

/** `/`: the start page for browsers, and a fixed text for load balancers and start scripts. */
export function pageRoute(product: string, pages: BrowserPages | undefined): Routes {
  return app => {
    const api = `${app.prefix}/v1/public`
    const hint = pages === undefined ? `But ${NO_PAGES}` : 'The overview is a page for browsers'
    const greeting = `${product} is running. ${hint}. ${api} (nodes) and ${api}/context answer with JSON.\n`
    app.options('/', needs('OPEN', NODE.root), async (_request, reply) =>
      reply.header('Allow', 'GET, HEAD, OPTIONS').send(greeting)
    )
    app.get(
      '/',
      { config: { operation: 'AUTHENTICATED', description: NODE.root, isPage: true } },
      async (request, reply) => {
        reply.header('Cache-Control', 'no-store')
        if (!isBrowser(request) || pages === undefined) return reply.send(greeting)
        const base = relativeBase(request)
        return base === '' ? sendPage(reply, pages.policy, pages.start()) : reply.redirect(base, 302)
      }
    )
  }
}

export function sendPage(reply: FastifyReply, policy: string, text: string): FastifyReply {
  return reply
    .type('text/html; charset=utf-8')
    .header('Content-Security-Policy', policy)
    .header('Cache-Control', 'no-store')
    .send(text)
}

/** For a request of the start page: `axon/` if it named the context path `/axon` without the slash that relative URLs need; else empty. */
export function relativeBase({ url }: FastifyRequest): string {
  const last = url.split('?')[0]!.split('/').at(-1)
  return last ? `${last}/` : ''
}
