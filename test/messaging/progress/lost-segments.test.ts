import t from 'tap'
import { processorHealth } from '../../../plugins/messaging/health.js'
import { processorOverview } from '../../../src/messaging/index.js'
import { SegmentHistory } from '../../../src/messaging/processor/segment-history.js'
import type { EventProcessorInfo } from '../../../src/wire/generated/control.js'
import { processorSegment } from '../processor-fixtures.js'
import { at, dcbStream, ProgressCluster, withSegments } from './fixtures.js'

type Info = Partial<EventProcessorInfo>

const failed = (info: ReturnType<typeof at>) => withSegments(info, { errorState: 'closed' })
const both = (...infos: ReturnType<typeof at>[]) => ({
  segmentStatus: infos.flatMap(({ segmentStatus }) => segmentStatus)
})

/** Starts two instances of an application, of which only the first answers queries. */
async function setUp(first: Info, second: Info, rule = {}) {
  const cluster = new ProgressCluster(rule)
  const [one, two] = [cluster.processor('one', first), cluster.processor('two', second)]
  const handler = cluster.handler('one')
  await cluster.pass(6000)
  /** Returns 'answered', or the error. */
  const ask = async () => {
    const before = handler.queries.length
    const failure = await cluster.failure({ id: `q${before} ${cluster.clock.now()}` })
    return handler.queries.length > before ? 'answered' : failure
  }
  return { cluster, one, two, ask }
}

t.test('a leftover report in error counts neither for queries, nor in lists, nor in the status', async t => {
  const leftovers = {
    'the same segment': at(3, undefined),
    'a segment that has since been split': at(3),
    'a segment that has since been merged': at(undefined, undefined, 3, undefined)
  }
  for (const [name, leftover] of Object.entries(leftovers)) {
    const { cluster, ask } = await setUp(both(failed(leftover), at(undefined, 9)), at(9, undefined))
    t.equal(await ask(), 'answered', name)
    const [status] = await cluster.finish(cluster.get('a').processors.list())
    t.has(processorOverview(status!), { warnings: { length: 0 }, trackers: { length: 2 } })
    await cluster.pass(70_000)
    t.has(await processorHealth(cluster.get('b')).check(), { status: 'UP' })
  }
})

t.test('nor does the error of an instance count once others have taken over all its segments', async t => {
  const { cluster, two } = await setUp({ ...at(), error: true }, at(9, 9))
  t.has(await processorHealth(cluster.get('b')).check(), { status: 'UP' })
  two.info = at(9, undefined)
  await cluster.pass(10_000)
  t.has(await processorHealth(cluster.get('b')).check(), { status: 'WARN' })
})

t.test("a leftover report hides neither the owner's error, nor its replay, nor another store", async t => {
  const cases: [Info, Info, RegExp][] = [
    [failed(at(9)), withSegments(at(2), { replaying: true }), /not passed event 3/],
    [at(9), withSegments(at(2), { replaying: true }), /not passed event 3/],
    [failed(at(9)), at(2), /not passed event 3/],
    [failed(at(5)), failed(at(9)), /not passed event 6/],
    ...['', '--unknown--'].map((tokenStoreIdentifier): [Info, Info, RegExp] => [
      { ...failed(at(2)), tokenStoreIdentifier },
      { ...at(9), tokenStoreIdentifier },
      /not passed event 3/
    ])
  ]
  for (const [first, second, message] of cases) t.match(await (await setUp(first, second)).ask(), message)
  const { cluster } = await setUp(at(2), failed(at(5)))
  t.has(await processorHealth(cluster.get('b')).check(), { status: 'WARN' })
})

t.test('a segment that is claimed again has its present size, whatever its leftover had', async t => {
  const [low, high] = [at(9, undefined), at(undefined, undefined, undefined, 9)]
  /** The first instance claims segment 1 again after the second has split it. */
  const afterSplit = async () => {
    const halves = at(undefined, 9, undefined, 9)
    const { cluster, one, two, ask } = await setUp(failed(at(undefined, 0)), both(low, halves))
    two.info = both(low, high)
    one.info = at(undefined, 9)
    t.equal(await ask(), 'answered')
    cluster.events.push('Wanted')
    one.info = at(undefined, 10)
    return { two, ask }
  }
  for (const [state, otherHalf] of Object.entries({ behind: high, failing: failed(high), unclaimed: at() })) {
    const { two, ask } = await afterSplit()
    two.info = both(at(10, undefined), otherHalf)
    t.match(await ask(), /not passed event 10/, `its other half is ${state}`)
  }

  const { cluster, one, two, ask } = await setUp(failed(at(0, 0)), at(9))
  cluster.events.push('Wanted')
  two.info = at()
  one.info = both(at(10, undefined), failed(at(undefined, 0)))
  t.equal(await ask(), 'answered', 'after a merge')
})

t.test('a segment that fails right after a split does not get its former size', async t => {
  const { cluster, one, ask } = await setUp(at(9), at())
  one.info = failed(at(9, undefined))
  await cluster.pass(6000)
  cluster.events.push('Wanted')
  one.info = at(10, undefined)
  t.match(await ask(), /unclaimed/)
})

t.test('a segment does not speak for a part of it that another instance has claimed', async t => {
  const { ask } = await setUp(at(9), at(undefined, 4))
  t.match(await ask(), /not passed event 5/)
})

t.test('an instance that hangs in a segment which it has lost holds up only its own answers', async t => {
  const { cluster, ask } = await setUp(at(3), at(9))
  t.match(await ask(), /one is behind in a segment/)
  const handlers = [cluster.handler('two'), cluster.handler('reader', 'readers')]
  await cluster.failure({ id: 'q' })
  for (const { calls } of handlers) t.same(calls, ['query q'])
})

t.test('queries are answered while the segments of an idle instance await their next owner', async t => {
  for (const survivor of [at(9, undefined), at()])
    for (const fate of ['killed', 'frozen']) {
      const lost = survivor.segmentStatus.length > 0 ? at(undefined, 9) : at(9)
      const { cluster, one, two, ask } = await setUp(survivor, lost)
      const reader = cluster.handler('reader', 'readers')
      if (fate === 'killed') two.kill()
      else two.isHung = true
      t.equal(await ask(), 'answered', `${fate}, with ${survivor.segmentStatus.length} segments left`)
      t.equal(reader.queries.length, 1)
      cluster.events.push('Wanted')
      if (survivor.segmentStatus.length > 0) one.info = at(10, undefined)
      t.match(await ask(), /p has not passed event 10/, 'but not after another event')
    }
})

t.test(
  'they still are when an instance that stood by has claimed only some, unless it starts over',
  async t => {
    const claims = [
      [at(9, undefined), /answered/],
      [at(2, undefined), /unclaimed/],
      [withSegments(at(9, undefined), { replaying: true }), /unclaimed/]
    ] as const
    for (const [claim, outcome] of claims) {
      const { cluster, one, two, ask } = await setUp(at(), at(9, 9))
      two.kill()
      await cluster.pass()
      one.info = claim
      t.match(await ask(), outcome)
    }
  }
)

t.test('an unclaimed segment has passed the events that its DCB processor does not read', async t => {
  const { cluster, two, ask } = await setUp(at(10, undefined), at(undefined, 10), { events: 'Wanted' })
  cluster.isDcb = true
  cluster.streams = [dcbStream('one', 10)]
  two.kill()
  cluster.events.push('Other')
  t.equal(await ask(), 'answered')
  cluster.events.push('Wanted')
  t.match(await ask(), /not passed event 11/)
})

t.test(
  'the last report of a DCB processor is not taken for a token, although no instance streams',
  async t => {
    const { cluster, two, ask } = await setUp(at(), at(9))
    cluster.isDcb = true
    two.kill()
    t.match(await ask(), /not passed event 9/)
  }
)

t.test('the last report of a segment is void after any sign of a reset', async t => {
  const held = at(9, undefined)
  const signs: Record<string, [Info, ...Info[]]> = {
    'a pause': [held, { ...held, running: false }, held],
    'a restart between two reports': [held, at(), held],
    'a replay': [held, withSegments(held, { replaying: true }), held],
    'a lower position': [held, at(4, undefined), held],
    'a pause of an instance that stands by': [at(), { ...at(), running: false }, at()]
  }
  for (const [name, [first, ...later]] of Object.entries(signs)) {
    const { cluster, one, two, ask } = await setUp(first, first === held ? at(undefined, 9) : at(9))
    two.kill()
    for (const info of later) {
      await cluster.pass()
      one.info = info
      one.report()
    }
    t.match(await ask(), /unclaimed/, name)
  }
})

t.test(
  'an instance that has left or arrived may have reset a processor of which nobody holds a segment',
  async t => {
    const left = await setUp(at(), at(9))
    left.two.info = { ...at(), running: false }
    await left.cluster.pass(5000)
    left.two.kill()
    t.match(await left.ask(), /unclaimed/)
    for (const [survivor, outcome] of [
      [at(), /unclaimed/],
      [at(9, undefined), /answered/]
    ] as const) {
      const { cluster, two, ask } = await setUp(
        survivor,
        at(survivor.segmentStatus.length ? undefined : 9, 9)
      )
      two.kill()
      await cluster.pass()
      cluster.processor('three', at())
      t.match(await ask(), outcome)
    }
  }
)

t.test('the last report of a segment says nothing about a read model that may have died with it', async t => {
  for (const [own, other] of [
    ['memory 1', 'memory 2'],
    ['--unknown--', '--unknown--']
  ]) {
    const { two, ask } = await setUp(
      { ...at(9, undefined), tokenStoreIdentifier: own! },
      { ...at(undefined, 9), tokenStoreIdentifier: other! }
    )
    two.kill()
    t.match(await ask(), /unclaimed/)
  }
})

t.test(
  'the error names the event at which a segment fails, although it is released between attempts',
  async t => {
    const { cluster, one, ask } = await setUp(at(undefined, 4), at(9, undefined))
    one.info = at()
    t.match(await ask(), /p has not passed event 5, so it is 5 events behind/)
    const positionOf = (value: string) =>
      ({ 'myelin-position': { data: { $case: 'textValue', value } } }) as const
    t.equal(await cluster.failure({ id: 'early', metaData: positionOf('5') }), undefined)
  }
)

t.test('the history of segments is bounded', async t => {
  const history = new SegmentHistory(new ProgressCluster().clock)
  for (let i = 0; i < 20_000; i++) history.record(`p${i}`, at(1).segmentStatus, true)
  history.record(
    'huge',
    Array.from({ length: 4096 }, (_, id) => processorSegment(id, 4096)),
    true
  )
  t.same(
    ['p0', 'p19999', 'huge'].map(key => history.of(key).segments.length),
    [0, 1, 0]
  )
})
