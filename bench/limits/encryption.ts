import { LAST_RELEASE, releaseServer } from '../../test/upgrade/last-release.js'
import { closedLoop } from '../measuring/load.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { Myelin, withMyelin } from '../systems/myelin.js'
import { ENCRYPTION_PROPERTIES, encrypt, SUBJECT } from '../systems/myelin-encryption.js'
import { withSystems } from '../systems/system.js'
import {
  compareSides,
  EVENTS_PER_ENTITY,
  fill,
  openLoad,
  replayOf,
  STORED_EVENTS,
  WORKLOADS
} from '../workloads.js'

const CONTEXTS = ['plain', 'encrypted']
const EVENTS = 10_000
const REPLAY_RATIO_MIN = 0.35
const RELEASE_RATIO_MIN = 1.5

/** Measures what the plugin `encryption` costs. Every event has two encrypted fields, and all belong to one subject. */
export function encryption(run: Run): Promise<void> {
  return withMyelin({ contexts: CONTEXTS, properties: ENCRYPTION_PROPERTIES }, async system => {
    await encrypt(system, 'encrypted', SUBJECT.one)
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

/**
 * Compares a replay of encrypted events with the last release. Each entity is a subject, and its ten events are as far apart as possible,
 * so no subject occurs twice in a batch. A shred precedes each replay, which therefore begins without cached keys.
 */
export function encryptionWithManySubjects(run: Run): Promise<void> {
  const events = run.overrides.events ?? STORED_EVENTS
  const starts = [{ name: LAST_RELEASE, checkout: releaseServer(LAST_RELEASE) }, {}].map(
    version => () => Myelin.start({ ...version, contexts: ['default'], properties: ENCRYPTION_PROPERTIES })
  )
  return withSystems(starts, async systems => {
    for (const system of systems) await encrypt(system, 'default', SUBJECT.perEntity)
    await Promise.all(systems.map(system => fill(system, events)))
    const title = `replay with ${(events / EVENTS_PER_ENTITY).toLocaleString('en')} subjects, per event`
    const replay = { ...WORKLOADS.replay, ...replayOf(events) }
    let shreds = 0
    const subjects = systems.map(system => ({
      name: system.name,
      async measure() {
        await system.run('shred', `nobody-${shreds++}`, '--in-advance', '--yes')
        const load = (await openLoad(system, replay))!
        return closedLoop(load, 0).finally(() => load.close())
      }
    }))
    // A replay takes seconds, and so warms up by itself.
    const [release, now] = await run.compare(title, subjects, { rounds: 3, warmUpSeconds: 0 })
    run.atLeast('rate ratio to the last release', ratioOf(now!, release!, 'perSecond'), RELEASE_RATIO_MIN)
  })
}
