import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { Type } from '../../../src/api/index.js'
import { readBundledFile } from '../../../src/kernel/index.js'
import { type BrowserPages, defineRoute, type Html, type HttpRoute, html } from '../../../src/wire/index.js'

/** The Content Security Policy. It forbids inline and cross-origin content, so a script injected through a name or payload cannot run. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "form-action 'self'",
  "base-uri 'none'",
  "frame-ancestors 'none'"
].join('; ')

const FIRST_USER_HINT = html`<p class="muted">No users yet? Create the first one with this command, in the server's working directory. If the node is not in a cluster, run <code>myelin init-cluster</code> first.</p>
<pre>myelin register-user -u NAME -r ADMIN</pre>`

/** The two HTML documents. The dashboard script renders into the first. The second is the login form, which works without JavaScript. */
export const dashboardPages: BrowserPages = {
  policy: POLICY,
  start: () =>
    frame(
      'Myelin',
      html`<div id="app"></div>
<noscript>The dashboard requires JavaScript. Run <code>myelin cluster</code> in a shell to get the same health report.</noscript>
<script type="module" src="dashboard/main.js"></script>`
    ),
  login: (message, links) =>
    frame(
      'Log in – Myelin',
      html`<main class="login">
<p class="brand"><img src="dashboard/icon.svg" alt="">Myelin</p>
<form method="post" action="login" class="panel padded">
<h1>Log in</h1>
<p role="status">${message}</p>
${links.map(({ label, href }) => html`<a class="button provider" href="${href}">Log in with ${label}</a>`)}
<label>User name <input name="username" autocomplete="username" required autofocus></label>
<label>Password <input name="password" type="password" autocomplete="current-password" required></label>
<button class="primary">Log in</button>
</form>
${links.length === 0 ? FIRST_USER_HINT : ''}
</main>
<script type="module" src="dashboard/login.js"></script>`
    )
}

function frame(title: string, body: Html): string {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<link rel="icon" href="dashboard/icon.svg">
<link rel="stylesheet" href="dashboard/style.css">
</head>
<body>
${body}
</body>
</html>
`.text
}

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
          Vary: 'Accept-Encoding'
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
