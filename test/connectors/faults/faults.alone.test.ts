import t, { type Test } from 'tap'
import { needsPostgres } from '../../client/projections/postgres-server.js'
import { missingProgram } from '../../support/client-checks.js'
import { until } from '../../support/until.js'
import type { Properties } from '../box-office.js'
import { type Attempt, Callers } from './callers.js'
import { checkHistory } from './checks.js'
import { Deployment, type Instance } from './deployment.js'
import { aim, faults } from './faults.js'

/** In every other round, the node that a fault hits is a follower. */
const ROUNDS = process.env.CI_FULL === '1' ? 4 : 1
const PROGRESS_MS = 30_000

const options = { skip: missingProgram('java', 'mvn') ?? needsPostgres.skip, timeout: ROUNDS * 400_000 }

t.test('two instances survive faults, with the defaults', options, t => survive(t, {}))

t.test('two instances survive faults, with local commands and the entity cache', options, t =>
  survive(t, { 'axon.myelin.local-commands': 'true', 'axon.myelin.entity-cache.size': '1MB' })
)

async function survive(t: Test, properties: Properties): Promise<void> {
  const deployment = await Deployment.start(t, properties)
  const { instances, cluster } = deployment
  const callers = new Callers(instances)

  async function progress(when: string, working: readonly Instance[]): Promise<void> {
    const sinceMs = performance.now()
    const hasProgressed = () => working.every(instance => callers.hasProgressed(instance, sinceMs))
    await until(`commands succeed ${when}`, hasProgressed, PROGRESS_MS)
  }

  try {
    await progress('at first', instances)
    for (let round = 0; round < ROUNDS; round++)
      for (const [i, [name, fault]] of Object.entries(faults).entries()) {
        const isLeader = round % 2 === 0
        const target = await aim(deployment, instances[(i + (round >> 1)) % 2]!, isLeader)
        await progress(`before "${name}"`, instances)
        const working = instances.filter(instance => !fault.stopsInstance || instance !== target.instance)
        const startMs = performance.now()
        const progressDuring = () => progress(`during "${name}"`, working)
        const repair = await fault.inject(target, progressDuring)
        await progressDuring()
        const endMs = performance.now()
        await repair()
        await progress(`after "${name}"`, instances)
        await cluster.serving()
        const stalls = working.map(instance => describeStall(callers.attempts, instance, startMs, endMs))
        t.pass(
          `${name} (${target.instance.name}, on ${isLeader ? 'the leader' : 'a follower'}): progress resumes`
        )
        t.comment(stalls.join('; '))
      }
  } catch (error) {
    t.error(error)
  }
  await callers.stop()
  if (t.passing()) await checkHistory(t, deployment, callers.attempts)
  if (!t.passing()) for (const { name, process } of instances) t.comment(`${name}:\n${process.log}`)
}

/** Says how long the commands of a period took, and how many of them failed. */
function describeStall(all: readonly Attempt[], instance: Instance, fromMs: number, toMs: number): string {
  const attempts = all.filter(
    one => one.instance === instance && one.startMs < toMs && (one.endMs ?? toMs) > fromMs
  )
  const slowestMs = Math.max(...attempts.map(({ startMs, endMs = performance.now() }) => endMs - startMs))
  const failed = attempts.filter(({ outcome }) => outcome === 'unknown').length
  return `through ${instance.name}, the slowest command took ${Math.round(slowestMs)} ms, and ${failed} failed`
}
