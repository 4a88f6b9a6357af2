import t from 'tap'
import {
  describeClocks,
  hasClockJumped,
  majorityClockOffset
} from '../../src/cluster/tiering/clock-quorum.js'
import { ClusterClock } from '../../src/cluster/tiering/cluster-clock.js'
import { type DeletionPlanInput, planDeletion } from '../../src/cluster/tiering/deletion-plan.js'

const HOUR = 3_600_000
const DAY = 24 * HOUR
const NOW = 1000 * DAY

const at = (ms: number) => ({ minMs: ms, maxMs: ms + 2 })
const readings = (...offsets: (number | undefined)[]) =>
  offsets.map((ms, i) => ({ node: `n${i + 1}`, offset: ms === undefined ? undefined : at(ms) }))

t.test('the agreed time range covers the clocks of a majority', async t => {
  const cases: [string, (number | undefined)[], [number, number] | undefined][] = [
    ['a single node', [5], [5, 7]],
    ['two that agree', [0, 30_000], [0, 30_002]],
    ['two, one ahead', [DAY, 0], undefined],
    ['two, one unreachable', [0, undefined], undefined],
    ['three, one ahead', [DAY, 10, 0], [0, 12]],
    ['three, one behind', [10, -DAY, 0], [0, 12]],
    ['three, one slightly wrong', [-30_000, 10, 0], [0, 12]],
    ['three, one unreachable', [0, undefined, 10], [0, 12]],
    ['three, one unreachable and one wrong', [0, undefined, DAY], undefined],
    ['three that all differ', [0, 61_000, 122_000], undefined],
    ['four, split evenly', [0, 0, DAY, DAY], undefined],
    ['five, two wrong', [DAY, DAY, 0, 1, 2], [0, 4]]
  ]
  for (const [name, offsets, expected] of cases)
    t.same(
      majorityClockOffset(readings(...offsets)),
      expected && { minMs: expected[0], maxMs: expected[1] },
      name
    )
})

t.test('a cached reading still contains the true time if the monotonic clock drifts', async t => {
  let [wallMs, monotonicMs] = [DAY, 0]
  const clock = { now: () => wallMs, monotonicMs: () => monotonicMs }
  const clusterClock = new ClusterClock({ node: 'a', clock, metadata: () => ({ nodes: [] }) } as never)
  await clusterClock.fresh()
  monotonicMs += 4000
  for (wallMs of [DAY + 3600, DAY + 4400]) {
    const time = await clusterClock.recent()
    t.ok('earliestMs' in time && time.earliestMs <= wallMs && wallMs <= time.latestMs)
  }
})

t.test('clock jumps and wrong clocks are detected', async t => {
  t.same(
    [0, 900, -900, 1100, -1100].map(ms => hasClockJumped(at(0), at(ms), 0)),
    [false, false, false, true, true]
  )
  t.notOk(hasClockJumped({ minMs: 0, maxMs: 40_000 }, at(39_000), 0), 'a different majority is not a jump')
  t.notOk(hasClockJumped(at(0), at(2000), 20_000), 'nor is a clock that is being slewed')
  t.ok(hasClockJumped(at(0), at(61_000), DAY), 'rare readings do not hide a step')
  t.equal(
    describeClocks(readings(0, 365 * DAY, -3 * HOUR, 90_000 + 10, undefined), at(0)),
    'n2 is 365 days ahead, n3 is 3 hours behind, n4 is 2 min ahead and n5 is unreachable'
  )
})

t.test(
  'the plan seals, records watermarks and deletes only when the clocks are stable and agree',
  async t => {
    const time = { earliestMs: NOW, latestMs: NOW + 10, steadyMs: HOUR, hasJumped: false }
    const mark = (token: number, ageMs: number) => ({ token, atMs: NOW - ageMs })
    const expired: DeletionPlanInput = {
      retentionMs: 40 * DAY,
      policyAgeMs: HOUR,
      time,
      hasMarked: false,
      nextToken: 25,
      activeSegment: 20,
      markedBefore: 20,
      lastSeal: mark(20, 9 * DAY),
      oldestMark: mark(10, 40 * DAY)
    }
    const [wait, seal, deletes] = [{ kind: 'wait' }, { kind: 'seal' }, { kind: 'delete', before: 10 }]
    const suspend = (reason: RegExp) => ({ kind: 'suspend', reason })
    const never = Number.POSITIVE_INFINITY
    const cases: [string, Partial<DeletionPlanInput>, object][] = [
      ['expired', {}, deletes],
      ['expired only according to the fastest clock', { oldestMark: mark(10, 40 * DAY - 1) }, wait],
      ['no watermark', { oldestMark: undefined }, wait],
      ['a new policy', { policyAgeMs: HOUR - 1 }, wait],
      ['a recent restart', { time: { ...time, steadyMs: HOUR - 1 }, lastSeal: undefined }, wait],
      [
        'a short retention time shortens the wait',
        { retentionMs: 5000, policyAgeMs: 5000, time: { ...time, steadyMs: 5000 }, nextToken: 20 },
        deletes
      ],
      [
        'a recent clock jump',
        { time: { ...time, steadyMs: HOUR - 1, hasJumped: true } },
        suspend(/has jumped/)
      ],
      ['a clock jump long ago', { time: { ...time, hasJumped: true } }, deletes],
      ['no majority', { time: { disagreement: 'n2 is ahead' } }, suspend(/no majority.*n2 is ahead/)],
      ['a watermark in the future', { oldestMark: mark(10, -DAY) }, suspend(/1972-09-28.*future/)],
      ['never sealed', { lastSeal: undefined }, seal],
      ['sealed a quarter of the retention time ago', { lastSeal: mark(20, 10 * DAY) }, seal],
      ['sealed in the future', { lastSeal: mark(20, -11 * DAY) }, seal],
      ['no events since the seal', { lastSeal: mark(20, 30 * DAY), nextToken: 20 }, deletes],
      [
        'an empty context',
        { lastSeal: undefined, oldestMark: undefined, nextToken: 0, activeSegment: 0, markedBefore: 0 },
        wait
      ],
      ['a full segment', { activeSegment: 23 }, { kind: 'mark', token: 23 }],
      [
        'at most one watermark per round',
        { activeSegment: 23, lastSeal: undefined, hasMarked: true },
        deletes
      ],
      [
        'without a policy, full segments still get a watermark',
        { retentionMs: never, lastSeal: undefined, activeSegment: 23 },
        { kind: 'mark', token: 23 }
      ],
      ['without a policy, nothing is sealed or deleted', { retentionMs: never, lastSeal: undefined }, wait]
    ]
    for (const [name, facts, step] of cases) t.match(planDeletion({ ...expired, ...facts }), step, name)
  }
)
