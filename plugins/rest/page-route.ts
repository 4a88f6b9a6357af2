import { Type } from '../../src/api/index.js'
import { readBundledFile } from '../../src/kernel/index.js'
import { type BrowserPages, defineRoute, type HttpRoute } from '../../src/wire/index.js'
import { isBrowser, requestPath } from './incoming-request.js'

export const NO_DASHBOARD_MESSAGE = 'the dashboard is not available: add dashboard to myelin.plugins'

/** The documented response of a route that serves a page. */
export const HTML_RESPONSE_DOC = {
  description: 'The page',
  type: 'text/html',
  schema: Type.String({ examples: ['<!doctype html>'] })
}

/** Returns the routes of `/`. Browsers receive the dashboard; load balancers and start scripts receive a fixed text. */
export function rootRoutes(
  product: string,
  contextPath: string,
  pages: BrowserPages | undefined
): HttpRoute[] {
  const api = `${contextPath}/v1/public`
  const hint =
    pages === undefined ? `However, ${NO_DASHBOARD_MESSAGE}` : 'Open this URL in a browser for the dashboard'
  const body = `${product} is running. ${hint}. For JSON, see ${api} (nodes) and ${api}/context.\n`
  const root = {
    path: '/',
    group: 'Node',
    summary: 'Check that the server is running',
    responses: {
      200: {
        description: 'A plain-text confirmation. Browsers receive the dashboard instead',
        type: 'text/plain',
        schema: Type.String({ examples: ['Myelin is running.'] })
      }
    }
  }
  return [
    defineRoute({
      ...root,
      method: 'OPTIONS',
      operation: 'OPEN',
      handle: () => ({ headers: { Allow: 'GET, HEAD, OPTIONS' }, body })
    }),
    defineRoute({
      ...root,
      method: 'GET',
      operation: 'AUTHENTICATED',
      handle(request) {
        const headers = { 'Cache-Control': 'no-store' }
        if (!isBrowser(request) || pages === undefined) return { headers, body }
        const base = relativeUrlPrefix(request)
        return base === '' ? pageResponse(pages.policy, pages.start()) : redirect(base, headers)
      }
    })
  ]
}

/** Returns the route that reports the product name and the protocol version. */
export function versionRoute({ product, version }: Record<'product' | 'version', string>): HttpRoute {
  return defineRoute({
    method: 'GET',
    path: '/v1/public/version',
    operation: 'AUTHENTICATED',
    group: 'Node',
    summary: 'Get the product name and version',
    responses: {
      200: {
        description: '`version` is the supported Axon Server protocol version',
        schema: Type.Object({ productName: Type.String(), version: Type.String() }),
        example: { productName: product, version }
      }
    },
    handle: () => ({ json: { productName: product, version } })
  })
}

/** Returns the route that serves the licenses of the bundled libraries. */
export function thirdPartyRoute(): HttpRoute {
  let licenses: Buffer | undefined
  return defineRoute({
    method: 'GET',
    path: '/v1/info/third-party',
    operation: 'AUTHENTICATED',
    group: 'Node',
    summary: 'Get the licenses of the bundled libraries',
    responses: { 200: { description: 'The license texts', type: 'text/plain', schema: Type.String() } },
    async handle() {
      licenses ??= await readBundledFile('THIRD-PARTY-LICENSES.txt')
      return { body: licenses }
    }
  })
}

/** Returns an uncacheable HTML response with the given Content Security Policy. */
export function pageResponse(policy: string, body: string) {
  const headers = { 'Content-Security-Policy': policy, 'Cache-Control': 'no-store' }
  return { type: 'text/html; charset=utf-8', headers, body }
}

export function redirect(location: string, headers: Readonly<Record<string, string>> = {}) {
  return { status: 302, headers: { ...headers, Location: location } }
}

/** Returns the prefix for relative URLs. It is `axon/` if the start page is requested as `/axon` (no trailing slash), otherwise ''. */
export function relativeUrlPrefix(request: { readonly url: string }): string {
  const last = requestPath(request).split('/').at(-1)
  return last ? `${last}/` : ''
}
