import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { Type } from '../../src/api/index.js'
import { readBundledFile } from '../../src/kernel/index.js'
import { defineRoute, type HttpRoute } from '../../src/wire/index.js'

const TYPES = {
  'main.js': 'text/javascript',
  'login.js': 'text/javascript',
  'style.css': 'text/css',
  'icon.svg': 'image/svg+xml'
}

/** Returns the routes for the files built from `page/`. No credentials are needed: the files hold no data, and the login page uses them. */
export function fileRoutes(): HttpRoute[] {
  return Object.entries(TYPES).map(([name, type]) => {
    let file: Awaited<ReturnType<typeof load>> | undefined
    return defineRoute({
      method: 'GET',
      path: `/dashboard/${name}`,
      operation: 'OPEN',
      group: 'Pages',
      summary: `Get the dashboard file ${name}`,
      responses: {
        200: { description: 'The file', type, schema: Type.String() },
        304: { description: "The browser's cached copy is up to date" }
      },
      handle: async request => {
        file ??= await load(name)
        const headers = {
          ETag: file.tag,
          'Cache-Control': 'no-cache',
          Vary: 'Accept-Encoding',
          'X-Content-Type-Options': 'nosniff'
        }
        if (request.headers['if-none-match'] === file.tag) return { status: 304, headers, type }
        if (!request.headers['accept-encoding']?.includes('gzip')) return { headers, type, body: file.plain }
        return { headers: { ...headers, 'Content-Encoding': 'gzip' }, type, body: file.gzipped }
      }
    })
  })
}

async function load(name: string) {
  const plain = await readBundledFile(`dashboard/${name}`)
  return {
    plain,
    gzipped: gzipSync(plain),
    tag: `W/"${createHash('sha256').update(plain).digest('base64url')}"`
  }
}
