import t, { type Test } from 'tap'
import { PooledEventSelector } from '../../../../plugins/add-ons/search/pooled-event-selector.js'
import { systemClock } from '../../../../src/kernel/index.js'
import { testEvent } from '../../../support/event-client.js'
import { until } from '../../../support/until.js'

const ENDLESS = `xpath("<a>${'<b/>'.repeat(40)}</a>", "${'count(//*['.repeat(8)}1${'])'.repeat(8)}") = "1"`
/** Returns an expression whose value has `100 * 10 ** digits` characters. */
const longText = (digits: number): string =>
  digits === 0 ? `"${'x'.repeat(100)}"` : `concat([${Array(11).fill('""')}], ${longText(digits - 1)})`

function open(t: Test, evaluatorsMax: number) {
  const selector = new PooledEventSelector(
    { evaluatorsMax, rssBytesMax: 2 ** 27, stepTimeoutMs: 600_000 },
    systemClock
  )
  const stopped = new AbortController()
  t.teardown(() => {
    stopped.abort()
    selector.stop()
  })
  const reads = { count: 0 }
  const select = async (owner: string, filter: string) => {
    const [context, caller] = owner.split('/') as [string, string]
    const request = { context, caller, selection: { filter, paths: [] } }
    const { results } = await selector.select(
      { ...request, signal: AbortSignal.any([stopped.signal]) },
      async () => {
        reads.count++
        return { firstToken: 0, events: [testEvent('x', 0)] }
      }
    )
    return results[0]
  }
  const metric = (suffix: string) =>
    [...selector.measurements()].find(({ name }) => name.endsWith(suffix))!.value as number
  return { select, reads, metric }
}

t.test(
  'endless filters in two contexts do not hold up the streams of other contexts and callers',
  async t => {
    const { select, reads, metric } = open(t, 4)
    for (let i = 0; i < 1000; i++) for (const owner of ['a/x', 'b/x']) select(owner, ENDLESS).catch(() => {})
    await new Promise(setImmediate)
    t.equal(reads.count, 3, 'waiting streams hold no events')
    t.equal(await select('victim/x', 'token = 0'), true)
    await until('a step is preempted', () => metric('preempted') > 0)
    t.equal(await select('victim/x', 'token = 1'), false)
    t.equal(await select('a/victim', 'token = 0'), true)
    t.ok(metric('evaluators') <= 4)
    t.equal(metric('undecided'), 0, 'a preempted step is run again')
  }
)

t.test(
  'a filter that exceeds the memory limit is undecided, and the streams behind it are evaluated',
  async t => {
    const { select, metric } = open(t, 1)
    const results = await Promise.all([
      select('victim/x', 'token = 0'),
      select('a/x', `length([${Array(12).fill(`upper(${longText(5)})`)}] = 1) > 0`),
      select('victim/x', 'token = 1'),
      select('a/x', `length(${longText(6)}) > 0`),
      select('victim/x', 'token = 0')
    ])
    t.same(results, [true, 'undecided', false, 'undecided', true])
    t.equal(metric('undecided'), 2)
  }
)
