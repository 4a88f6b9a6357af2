import { type ClusterView, headlineOf, problemsOf } from './cluster-view.js'
import { contextTable } from './context-table.js'
import { Html, html } from './html.js'
import { nodeTable } from './node-table.js'
import { PAGE_SCRIPT } from './page-script.js'
import { PAGE_STYLE } from './page-style.js'

/** The logo: a nerve fibre with its myelin sheath. */
const MARK = html`<svg viewBox="0 0 120 20" aria-hidden="true" fill="currentColor"><path d="M0 9h120v2H0z"/><rect x="8" y="3" width="30" height="14" rx="7"/><rect x="45" y="3" width="30" height="14" rx="7"/><rect x="82" y="3" width="30" height="14" rx="7"/></svg>`
const ICON =
  "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 20 20'%3E%3Cpath d='M0 9h20v2H0z' fill='%230a6b62'/%3E%3Crect x='2' y='4' width='16' height='12' rx='6' fill='%230a6b62'/%3E%3C/svg%3E"

/** The overview page: nodes and contexts, with roles and leaders. It loads no other files. */
export function overviewPage(product: string, view: ClusterView): string {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${view.node} – ${product}</title>
<link rel="icon" href="${ICON}">
<style>${new Html(PAGE_STYLE)}</style>
</head>
<body>
<header>${MARK}
<h1>${product} on ${view.node}</h1>
<div id="summary" data-live role="status"><p>${headlineOf(view)}</p>${problemsOf(view).map(problem => html`<p class="bad">${problem}</p>`)}</div>
<p id="stale" role="alert" hidden></p>
</header>
<main id="main" data-live>${view.isInitialised ? clusterSections(view) : firstSteps(view)}</main>
<script>${new Html(PAGE_SCRIPT)}</script>
</body>
</html>
`.text
}

function clusterSections(view: ClusterView): Html {
  const { node, isAdminNode } = view
  return html`<section><h2 id="nodes">Nodes</h2>
<div class="sheet" role="region" aria-labelledby="nodes" tabindex="0">${nodeTable(view)}</div></section>
<section><h2 id="contexts">Contexts</h2>
<div class="sheet" role="region" aria-labelledby="contexts" tabindex="0">${contextTable(view)}</div>
${!isAdminNode && html`<p>${node} is not in _admin, so it shows only the contexts that it belongs to.</p>`}</section>`
}

function firstSteps({ url, notJoined }: ClusterView): Html {
  if (notJoined !== undefined) {
    return html`<div class="sheet text">
<p>This node enters its cluster by itself, because <code>axoniq.axonserver.autocluster.first</code> is set. It needs no command, and keeps trying. Why it is not in the cluster yet:</p>
<pre>${notJoined}</pre>
</div>`
  }
  return html`<div class="sheet text">
<p>Begin a new cluster with this node:</p>
<pre><code>myelin init-cluster -S ${url}</code></pre>
<p>Or let it join the cluster of another node, by the name under which this one reaches it:</p>
<pre><code>myelin register-node -S ${url} -h OTHER-NODE</code></pre>
</div>`
}
