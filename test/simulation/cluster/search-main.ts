import { register } from 'node:module'
import type { SearchResult, Target } from './search.js'
import { TRIGGERS } from './triggers.js'

const target = JSON.parse(process.argv[2]!) as Target
const seeds = new Set([target.seed, ...Array.from({ length: Number(process.argv[3]) }, (_, i) => i + 1)])

// The hook must be registered before any production code is imported.
if (target.patches !== undefined)
  register('./mutants/patch-hook.js', import.meta.url, { data: target.patches })
const { runCluster } = await import('./run-cluster.js')
const { CLUSTER_STEPS } = await import('./cluster-config.js')
const without = target.isExclusive ? TRIGGERS.filter(trigger => !target.with.includes(trigger)) : []

async function find(): Promise<SearchResult> {
  let message = 'every run passed'
  for (const seed of seeds) {
    const { failure } = await runCluster({ seed, steps: CLUSTER_STEPS, with: target.with, without })
    if (!(failure instanceof Error)) continue
    const [line = ''] = failure.message.split('\n')
    if (target.invariant === undefined || line.startsWith(`${target.invariant}:`))
      return { seed, message: line }
    message = `only other invariants were violated, for example by seed ${seed}: ${line}`
  }
  return { message }
}

console.log(JSON.stringify(await find()))
