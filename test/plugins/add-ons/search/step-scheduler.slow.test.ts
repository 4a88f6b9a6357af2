import t from 'tap'
import { type CostClass, StepScheduler } from '../../../../plugins/add-ons/search/step-scheduler.js'
import { ManualClock } from '../../../../src/kernel/index.js'

const CLASS_ENDS_MS: readonly (readonly [CostClass, number])[] = [
  ['short', 100],
  ['medium', 1000],
  ['long', Number.POSITIVE_INFINITY]
]
const TICK_MS = 10

/** Runs steps of known costs in simulated time, following the protocol of `PooledEventSelector`. An owner is written `context/caller`. */
class Simulation {
  readonly #clock = new ManualClock()
  readonly scheduler = new StepScheduler(4, this.#clock)
  readonly #running = new Map<string, number>()
  /** The most slots that one context has held at a time. */
  peakSlots = 0

  /** Runs one step, and returns its latency. */
  async step(owner: string, costMs: number): Promise<number> {
    const [context, caller] = owner.split('/') as [string, string]
    const startMs = this.#clock.monotonicMs()
    for (let level = 0; ;) {
      const slot = await this.scheduler.acquire({ context, caller }, CLASS_ENDS_MS[level]![0])
      this.#count(context, 1)
      let spentMs = 0
      do {
        const untilMs = Math.min(costMs, CLASS_ENDS_MS[level]![1])
        await new Promise<void>(resolve => this.#clock.after(untilMs - spentMs, resolve))
        spentMs = untilMs
      } while (spentMs < costMs && slot.promote(CLASS_ENDS_MS[++level]![0]))
      this.#count(context, -1)
      slot.release()
      if (spentMs === costMs) return this.#clock.monotonicMs() - startMs
    }
  }

  /** Starts streams whose steps never end. The scheduler keeps nothing per stream, so each step may as well come from a new stream. */
  attack(owner: string, streams: number, costMs: number): void {
    const repeat = (): Promise<unknown> => this.step(owner, costMs).then(() => void repeat())
    for (let i = 0; i < streams; i++) void repeat()
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += TICK_MS) {
      await new Promise(setImmediate)
      this.#clock.advance(TICK_MS)
    }
    await new Promise(setImmediate)
  }

  /** Runs one step for each of `streams` streams, ten times, and returns the highest latency. */
  async worstLatency(
    owner: string,
    { costMs = TICK_MS, streams = 1, withinMs = 1230 } = {}
  ): Promise<number> {
    let worstMs = 0
    for (let round = 0; round < 10; round++) {
      let latencyMs = Number.POSITIVE_INFINITY
      void Promise.all(Array.from({ length: streams }, () => this.step(owner, costMs))).then(all => {
        latencyMs = Math.max(...all)
      })
      await this.pass(withinMs)
      worstMs = Math.max(worstMs, latencyMs)
    }
    return worstMs
  }

  #count(context: string, change: number): void {
    this.#running.set(context, (this.#running.get(context) ?? 0) + change)
    this.peakSlots = Math.max(this.peakSlots, this.#running.get(context)!)
  }
}

function attacked(attackers: readonly string[], costMs: number): Simulation {
  const simulation = new Simulation()
  for (const attacker of attackers) simulation.attack(attacker, 1000, costMs)
  return simulation
}

for (const costMs of [90, 900, 10_000]) {
  t.test(`beside 1,000 streams per attacker whose steps take ${costMs} ms`, async t => {
    for (const attackers of [['a/x'], ['a/x', 'a/y', 'b/x']]) {
      const simulation = attacked(attackers, costMs)
      t.equal(await simulation.worstLatency('victim/x'), TICK_MS, `no wait beside ${attackers}`)
      t.ok(simulation.peakSlots <= 2, 'a context has at most half of the slots')
    }
    const many = attacked(
      [...'abcdefghij'].map(context => `${context}/x`),
      costMs
    )
    await many.pass(1000)
    t.ok((await many.worstLatency('victim/x')) <= 110, 'beside ten contexts, the wait is one short step')
    t.ok((await attacked(['a/x'], costMs).worstLatency('a/victim')) <= 110, 'so it is in the same context')
  })
}

t.test('slots are shared by time used, not by the number of steps', async t => {
  const simulation = attacked(['a/x', 'b/x', 'c/x', 'd/x'], 90)
  await simulation.pass(10_000)
  t.ok((await simulation.worstLatency('victim/x', { streams: 20 })) <= 300)
})

t.test('a costly step waits only for steps of its own class, and is not starved', async t => {
  const attackers = ['a/x', 'b/x']
  const medium = attacked(attackers, 10_000)
  await medium.pass(3000)
  t.ok((await medium.worstLatency('victim/x', { costMs: 200, withinMs: 2000 })) <= 1300)
  const long = attacked(attackers, 900)
  await long.pass(20_000)
  t.ok((await long.worstLatency('victim/x', { costMs: 1500, withinMs: 8000 })) <= 6000)
})

t.test('a step leaves the queue when its stream stops', async t => {
  const scheduler = new StepScheduler(1, new ManualClock())
  const owner = { context: 'a', caller: 'x' }
  const slot = await scheduler.acquire(owner, 'short')
  const stream = new AbortController()
  const waiting = scheduler.acquire(owner, 'short', stream.signal)
  t.equal(scheduler.waiting, 1)
  stream.abort()
  await t.rejects(waiting, { name: 'AbortError' })
  t.equal(scheduler.waiting, 0)
  slot.release()
  await t.resolves(scheduler.acquire(owner, 'long'))
})
