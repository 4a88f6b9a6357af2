import t from 'tap'
import { ManualClock } from '../../../src/kernel/index.js'
import { type Candidate, LoadBalancer } from '../../../src/messaging/query/load-balancer.js'
import { SeededRandom } from '../../../src/storage/testing/seeded-random.js'

const SEEDS = process.env.CI_FULL === '1' ? 200 : 5
const QUERIES = 600
type Fault = 'none' | 'fails' | 'hangs' | 'slow'

/** Simulates instances that respond in about 20 ms. Only the first is local, and only it has faults. */
function simulation(seed: number, instances: number, intervalMs: number) {
  const random = new SeededRandom(seed)
  const clock = new ManualClock()
  const ejected: string[] = []
  const balancer = new LoadBalancer({
    requestsMin: 20,
    now: () => clock.monotonicMs(),
    random: () => random.next(),
    ejected: clientId => ejected.push(clientId)
  })
  const candidates = Array.from(
    { length: instances },
    (_, n): Candidate => ({
      stream: { clientId: `${n}`, node: n === 0 ? undefined : 'other' },
      load: undefined
    })
  )
  /** Returns the first instance's share of the queries. `bad` and `cancelled` are the fractions that the caller spoils. */
  const run = (fault: Fault, { bad = 0, cancelled = 0 } = {}) => {
    let count = 0
    for (let n = 0; n < QUERIES; n++) {
      const selected = balancer.next(candidates)!
      const attempt = selected.load!.start()
      const own = selected === candidates[0] ? fault : 'none'
      if (selected === candidates[0]) count++
      if (random.chance(cancelled)) clock.after(2, () => attempt.end('abandoned'))
      else if (own === 'fails' || random.chance(bad)) clock.after(1, () => attempt.end('failed'))
      else if (own !== 'hangs')
        clock.after((own === 'slow' ? 400 : 15) + random.below(10), () => attempt.end('succeeded'))
      clock.advance(2 * intervalMs * random.next())
    }
    return count / QUERIES
  }
  return { run, clock, ejected, balancer, candidates, random }
}

t.setTimeout(300_000)
for (const instances of [2, 5]) {
  for (const intervalMs of [2, 60_000]) {
    t.test(`${instances} instances, one query every ${intervalMs} ms`, async t => {
      const violations: string[] = []
      for (let seed = 0; seed < SEEDS; seed++) {
        const check = (isMet: boolean, what: string) => isMet || violations.push(`seed ${seed}: ${what}`)
        for (const fault of ['fails', 'hangs', 'slow'] as const) {
          const { run, clock, ejected } = simulation(seed, instances, intervalMs)
          const healthy = run('none')
          check(
            intervalMs > 1000 ? healthy > 0.9 : healthy < 1.5 / instances,
            `locality yields only to load (${healthy})`
          )
          check(run(fault) < 1 / instances, `an instance that ${fault} gets less than its share`)
          check(run(fault) <= 0.06, `an instance that ${fault} soon gets almost nothing`)
          run(fault)
          if (fault === 'fails') check(ejected.length > 0, 'a failing instance is ejected')
          check(
            ejected.every(clientId => clientId === '0'),
            'no healthy instance is ejected'
          )
          clock.advance(30_000)
          run('none')
          check(run('none') > 0.7 / instances, `an instance that no longer ${fault} gets its share back`)
        }
        for (const caller of [{ bad: 0.3 }, { bad: 0.8 }, { bad: 1 }, { cancelled: 0.9 }]) {
          const { run, ejected } = simulation(seed, instances, intervalMs)
          for (const phase of [{}, caller, caller, {}]) run('none', phase)
          check(ejected.length === 0, `a caller with ${JSON.stringify(caller)} gets no instance ejected`)
        }
      }
      t.same(violations, [])
    })
  }
}

/** Cache hits take 1 ms, and misses 100 ms. Once the first instance has lost its database, its misses fail at once. */
function cacheSimulation(seed: number, hitRate: number, intervalMs: number) {
  const { balancer, candidates, clock, random } = simulation(seed, 3, intervalMs)
  const run = (isBroken: boolean) => {
    let count = 0
    for (let n = 0; n < 2 * QUERIES; n++) {
      const selected = balancer.next(candidates)!
      const attempt = selected.load!.start()
      if (selected === candidates[0]) count++
      if (random.chance(hitRate)) clock.after(1, () => attempt.end('succeeded'))
      else if (isBroken && selected === candidates[0]) clock.after(1, () => attempt.end('failed'))
      else clock.after(100, () => attempt.end('succeeded'))
      clock.advance(2 * intervalMs * random.next())
    }
    return count / (2 * QUERIES)
  }
  return { run, clock }
}

for (const hitRate of [0.5, 0.8, 0.9])
  for (const intervalMs of [1, 20])
    t.test(
      `an instance gains nothing by failing its slow queries (${hitRate}, ${intervalMs} ms)`,
      async t => {
        const violations: string[] = []
        for (let seed = 0; seed < SEEDS; seed++) {
          const { run, clock } = cacheSimulation(seed, hitRate, intervalMs)
          const [healthy, early, late] = [false, true, true].map(run)
          clock.advance(30_000)
          const [, recovered] = [false, false].map(run)
          if (early! > healthy! || late! > 1 / 4 || recovered! < 1 / 4)
            violations.push(`seed ${seed}: shares of ${healthy}, ${early}, ${late} and ${recovered}`)
        }
        t.same(violations, [])
      }
    )
