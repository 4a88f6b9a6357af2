import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import { EVENT_TYPE } from '../systems/sample-event.js'
import { compareSides, fill, replayOf, WORKLOADS } from '../workloads.js'

const CONTEXTS = ['plain', 'encrypted']
const EVENTS = 10_000
const REPLAY_RATIO_MIN = 0.35
const FIELDS = `fields=${EVENT_TYPE}:$.from:$.to,${EVENT_TYPE}:$.from:$.description`

/** Measures what the plugin `encryption` costs. Every event has two encrypted fields, and all belong to one subject. */
export function encryption(run: Run): Promise<void> {
  return withMyelin({ contexts: CONTEXTS, properties: { 'myelin.plugins': '+encryption' } }, async system => {
    const secrets = join(system.server().directory, 'secrets')
    mkdirSync(secrets)
    writeFileSync(join(secrets, 'master'), randomBytes(32).toString('base64'))
    await system.run(
      'configure-plugin',
      '-p',
      'encryption',
      '-c',
      'encrypted',
      '-prop',
      'key=secret:master',
      FIELDS
    )
    await system.run('activate-plugin', '-p', 'encryption', '-c', 'encrypted')
    for (const context of CONTEXTS) await fill(system, EVENTS, { context })
    const replay = { ...WORKLOADS.replay, ...replayOf(EVENTS) }
    for (const workload of [WORKLOADS['source-32'], replay, WORKLOADS['append-1'], WORKLOADS['append-64']]) {
      const sides = CONTEXTS.map(context => ({ name: context, system, workload: { ...workload, context } }))
      const [plain, encrypted] = await compareSides(run, workload.title, sides)
      if (workload === replay)
        run.atLeast('rate ratio of a replay', ratioOf(encrypted!, plain!, 'perSecond'), REPLAY_RATIO_MIN)
    }
  })
}
