import { type BrowserPages, type Html, html } from '../../src/wire/index.js'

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
