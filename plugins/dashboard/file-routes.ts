import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { readProduct } from '../../src/kernel/index.js'
import type { HttpRoute } from '../../src/wire/index.js'

const TYPES = {
  'main.js': 'text/javascript',
  'login.js': 'text/javascript',
  'style.css': 'text/css',
  'icon.svg': 'image/svg+xml'
}

/** Serves the files that the build makes of `page/`. They hold no data, and the login page needs them, so they are open to all. */
export function fileRoutes(): HttpRoute[] {
  return Object.entries(TYPES).map(([name, type]) => {
    let file: Awaited<ReturnType<typeof load>> | undefined
    return {
      method: 'GET',
      path: `/dashboard/${name}`,
      operation: 'OPEN',
      description: {
        summary: `The file ${name} of the dashboard`,
        group: 'Pages',
        answers: {
          200: { description: 'The file.', type, schema: { type: 'string' }, example: '…' },
          304: { description: 'The browser has this version already.' }
        }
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
    }
  })
}

async function load(name: string) {
  const plain = await readFile(join(readProduct().directory, 'dist/bundle/dashboard', name)).catch(cause => {
    throw new Error(`The file ${name} of the dashboard cannot be read. In a checkout, run "npm run bundle"`, {
      cause
    })
  })
  return {
    plain,
    gzipped: gzipSync(plain),
    tag: `W/"${createHash('sha256').update(plain).digest('base64url')}"`
  }
}
