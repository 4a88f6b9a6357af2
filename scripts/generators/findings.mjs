// Generates docs/reference/findings.md from the tables of the kinds of finding.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const dist = process.env.MYELIN_DIST
  ? pathToFileURL(`${resolve(process.env.MYELIN_DIST)}/`)
  : new URL('../../dist/', import.meta.url)

export async function outputs() {
  const { CLUSTER_FINDING_KINDS, PROBLEM_KINDS } = await import(new URL('src/kernel/index.js', dist).href)
  const blocks = [
    introduction,
    '## Nodes and replicas',
    ...entries(CLUSTER_FINDING_KINDS),
    '## Health components',
    ...entries(PROBLEM_KINDS)
  ]
  return [{ path: 'docs/reference/findings.md', content: `${blocks.join('\n\n')}\n` }]
}

const introduction = `# Findings

<!-- Generated from src/kernel/finding-kinds.ts; edit that file and run npm run fix. -->

A finding is a problem that an operator should act on. Every node shows the findings of the whole cluster in \`myelin status\`, on the
dashboard's overview and at \`/v1/public/verdict\`. A caller sees the findings about a context only if it has a role in that context.
The metric \`myelin.status.finding\` has the kind as a label.

Each finding prints its remedy with a complete command. With access control on, put an administrator's token in \`MYELIN_TOKEN\`.`

function entries(kinds) {
  return Object.entries(kinds)
    .sort(([left], [right]) => left.localeCompare(right, 'en'))
    .map(([kind, { meaning, remedy }]) => `### ${kind}\n\n${meaning}\n\n**What to do:** ${remedy}`)
}
