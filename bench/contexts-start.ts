// Compares the startup time of a node with many contexts against the last release. Both versions run side by side and are restarted
// alternately. They are single nodes, because the peers of two such clusters would saturate the CPUs.
import { parseArgs } from 'node:util'
import { ContextHistories } from '../test/cluster/processes/context-histories.js'
import { ManyContexts, NODES } from '../test/cluster/processes/many-contexts.js'
import { LAST_RELEASE, lastReleaseServer } from '../test/upgrade/last-release.js'
import { median, targetText } from './raft/stats.js'
import { timeRestart } from './scenarios/restart.js'

const RATIO_MAX = 1.2

const { values } = parseArgs({
  options: { contexts: { type: 'string', default: '1000' }, rounds: { type: 'string', default: '15' } }
})
const [node] = NODES
const nodes = [node]
const before = new ManyContexts(Number(values.contexts), { checkout: lastReleaseServer(), nodes })
const now = new ManyContexts(Number(values.contexts), { nodes })
try {
  for (const cluster of [before, now]) {
    await cluster.form()
    const clients = new ContextHistories(cluster)
    await clients.appendToAll(node).finally(() => clients.close())
  }
  const ratios = { startMs: [] as number[], cpuMs: [] as number[] }
  for (let round = 0; round < Number(values.rounds); round++) {
    const isReversed = round % 2 === 1
    const first = await timeRestart(isReversed ? now : before, node)
    const second = await timeRestart(isReversed ? before : now, node)
    const [old, current] = isReversed ? [second, first] : [first, second]
    for (const metric of ['startMs', 'cpuMs'] as const) ratios[metric].push(current[metric] / old[metric])
    const texts = [old, current].map(
      one => `${one.startMs.toFixed(0)} ms (${one.cpuMs.toFixed(0)} ms of CPU)`
    )
    console.log(`${LAST_RELEASE} ${texts[0]}, now ${texts[1]}`)
  }
  const ratio = median(ratios.startMs)
  console.log(`startup CPU time: ${median(ratios.cpuMs).toFixed(2)}x that of ${LAST_RELEASE}`)
  console.log(`startup time: ${ratio.toFixed(2)}x, ${targetText(ratio <= RATIO_MAX, `at most ${RATIO_MAX}`)}`)
  if (ratio > RATIO_MAX) process.exitCode = 1
} finally {
  await Promise.all([before.nodes.remove(), now.nodes.remove()])
}
