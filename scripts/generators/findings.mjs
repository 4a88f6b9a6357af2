// Generates docs/reference/findings.md from the tables of the kinds of finding.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const dist = process.env.MYELIN_DIST
  ? pathToFileURL(`${resolve(process.env.MYELIN_DIST)}/`)
  : new URL('../../dist/', import.meta.url)

export async function outputs() {
  const { CLUSTER_FINDING_KINDS, PROBLEM_KINDS } = await import(new URL('src/cluster/index.js', dist).href)
  const { findAddOns } = await import(new URL('src/kernel/index.js', dist).href)
  const kinds = { ...CLUSTER_FINDING_KINDS, ...PROBLEM_KINDS }
  for (const file of findAddOns()
    .map(({ directory }) => resolve(directory, 'index.js'))
    .filter(existsSync))
    Object.assign(kinds, (await import(pathToFileURL(file).href)).default.findings)
  const blocks = [introduction, ...entries(kinds)]
  return [{ path: 'docs/reference/findings.md', content: `${blocks.join('\n\n')}\n` }]
}

const introduction = `# Findings

<!-- Generated from src/cluster/health/finding-kinds.ts and the add-ons' manifests; edit those and run npm run fix. -->

A finding is a problem that an operator should act on, including whatever makes a component of \`/actuator/health\` WARN or DOWN. Every node
shows the findings of the whole cluster in \`myelin status\`, on the standard error of \`myelin cluster\`, and on the dashboard's overview. A
caller sees the findings about a context only if it has a role in that context. Nodes also log when a context loses its leader, once a minute
while it cannot store events, and when it can again.

Findings of the same kind have the same remedy.
The metric \`myelin.status.finding\` has the kind as a label, and programs can read the findings from \`GET /v1/public/health-report\`:

\`\`\`json
{"severity":"degraded","findings":[{"kind":"nodeSilent","severity":"degraded","contexts":["default"],"nodes":["node-3"],
 "since":1766486400000,"title":"node-3 is unreachable","meaning":"Applications on the other nodes …","remedy":"Start node-3 again, …",
 "actions":[{"kind":"startNode","node":"node-3"},
  {"kind":"run","node":"node-1","args":["unregister-node","-n","node-3"],"onlyIf":"nodesLost"}]}]}
\`\`\`

Each remedy has a complete command, addressed to the node that must receive it and not to a proxy. \`myelin status\` adds the TLS options that you
gave it, which a command for another node needs even in a node's directory. With access control on, most remedies need an administrator's
token in \`MYELIN_TOKEN\`, but a node without data knows only its own system token.

\`actions\` has the steps of the remedy for programs, in the order of the text. They may cover only the first of several contexts or
nodes, so read the findings again afterwards. Skip a \`kind\` or an \`onlyIf\` that you do not know.

| \`kind\` | Step |
|---|---|
| \`run\` | Send \`myelin\` with \`args\` to \`node\`, whose address is in \`myelin cluster -o json\`. If there is a \`missingOption\`, add it with a value. A command that destroys data also needs \`--yes\`. |
| \`startNode\` | Bring \`node\` back into service. |
| \`moveJournal\` | Stop \`node\`, move only its journal directory elsewhere, and start it. |
| \`moveDirectory\` | Move \`path\` out of the event storage of \`node\`, and keep it. With \`whileStopped\`, stop the node first. |
| \`addPrimary\` | Make any node but \`otherThan\` a \`PRIMARY\` of \`context\`. |

\`onlyIf\` is what you must know first: the finding's nodes will not come back (\`nodesLost\`), the node's data is gone (\`dataLost\`), the automatic
repair keeps failing (\`repairFails\`), no backup has the events (\`noSource\`), or you want this alternative (\`chosen\`).`

function entries(kinds) {
  return Object.entries(kinds)
    .sort(([left], [right]) => left.localeCompare(right, 'en'))
    .map(([kind, { meaning, remedy }]) => `## ${kind}\n\n${meaning}\n\n**What to do:** ${remedy}`)
}
