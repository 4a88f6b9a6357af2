import { ChildProcess } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { getPriority } from 'node:os'
import t from 'tap'
import { Evaluator } from '../../../../plugins/add-ons/search/evaluator.js'
import { MemoryMonitor } from '../../../../plugins/add-ons/search/memory-monitor.js'
import { PooledEventSelector } from '../../../../plugins/add-ons/search/pooled-event-selector.js'
import { type SearchLimits, SearchManager } from '../../../../plugins/add-ons/search/search-manager.js'
import { AdmissionControl, ManualClock, SERVER_OWNER, systemClock } from '../../../../src/kernel/index.js'
import { testEvent } from '../../../support/event-client.js'

const LIMITS = { concurrentMax: 2, rssBytesMax: 2 ** 26, stepTimeoutMs: 1000 } as SearchLimits

let clients = 0
/** Creates a search on a connection of its own. Without a caller, it stands for a node without access control. */
function searchOf(context: string, caller?: string) {
  const client = `client ${clients++}`
  return {
    owner: { context, caller: caller ?? client, isIdentified: caller !== undefined, client },
    end() {}
  }
}

t.test('does not signal a process that failed to spawn, because the signal would reach the node', async t => {
  const signals = t.capture(ChildProcess.prototype, 'kill')
  t.intercept(process, 'execPath', { value: '/nowhere' })
  const evaluator = new Evaluator(LIMITS, systemClock)
  evaluator.kill()
  t.equal(signals().length, 0)
  await t.rejects(evaluator.run('take', 1), /search process failed/)
})

t.test('limits process spawns per second when a client repeatedly cancels and restarts a search', async t => {
  const clock = new ManualClock()
  const searches = new SearchManager(LIMITS, clock)
  const beginAndCancel = () => {
    const search = searchOf('a', 'ann')
    searches
      .admit(search)
      .run('take', 1)
      .catch(() => {})
    searches.release(search)
  }
  for (let i = 0; i < 10; i++) beginAndCancel()
  t.throws(beginAndCancel, { code: 'AXONIQ-1900' })
  clock.advance(1000)
  beginAndCancel()
  t.has(searches.counts, { started: 11, refused: 1 })
})

t.test('one caller cannot take all search slots, unless callers cannot be distinguished', async t => {
  // No process is spawned; the searches are only counted.
  t.intercept(process, 'execPath', { value: '/nowhere' })
  const searches = new SearchManager(
    { ...LIMITS, concurrentMax: 8, concurrentPerCallerMax: 1 },
    new ManualClock()
  )
  const begin = (caller?: string) => {
    const search = searchOf('a', caller)
    searches.admit(search)
    return search
  }
  const first = begin('ann')
  t.throws(() => begin('ann'), { code: 'AXONIQ-1900', message: /concurrent-per-caller-max/ })
  t.throws(() => searches.admit(searchOf('b', 'ann')), { message: /concurrent-per-caller-max/ })
  searches.release(first)
  for (const caller of ['ann', 'bob', undefined, undefined]) begin(caller)
  t.has(searches.counts, { started: 5, refused: 2 })
})

t.test('search slots are a shared resource, with its metrics and messages', async t => {
  t.intercept(process, 'execPath', { value: '/nowhere' })
  const admission = new AdmissionControl()
  const searches = new SearchManager(LIMITS, new ManualClock(), admission)
  const metric = (name: string) =>
    [...admission.measurements()].find(
      m => m.name === `myelin.admission.${name}` && m.tags?.resource === 'searches' && m.tags.context === 'a'
    )?.value ?? 0
  const search = searchOf('a')
  searches.admit(search)
  t.throws(() => searches.admit(searchOf('a')), {
    code: 'AXONIQ-1900',
    message: /^Context a .* searches .*myelin.search.concurrent-max.* 50% of what others leave free\./
  })
  t.same([metric('used'), metric('refused')], [1, 1])
  searches.release(search)
  t.equal(metric('used'), 0)
  const disabled = new SearchManager({ ...LIMITS, concurrentMax: 0 }, new ManualClock())
  t.throws(() => disabled.admit(search), { code: 'AXONIQ-1900', message: /concurrent-max/ })
})

t.test('filters that wait for validation are charged to their caller, and can be evicted', async t => {
  const { memory } = new AdmissionControl({ memoryBytesMax: 2 ** 20 })
  // Without evaluators, every validation waits.
  const selector = new PooledEventSelector({ ...LIMITS, evaluatorsMax: 0 }, new ManualClock())
  const errors: unknown[] = []
  const validate = (context: string) => {
    const call = memory.reserve(searchOf(context, `tenant ${context}`).owner)
    const selection = { filter: ' '.repeat(30_000), paths: [] }
    selector.check({ selection, context, caller: 'ann', memory: call }).catch(error => errors.push(error))
    call.close()
    return call.owner
  }
  const owners = [...'aaaaaaaaaab'].map(validate)
  await new Promise(setImmediate)
  t.equal(errors.length, 2, 'the other context is not refused')
  t.match(errors[0], { code: 'AXONIQ-1900', message: /myelin.admission.memory-max/ })
  const floods = owners.map(owner => memory.reserve(owner))
  for (const flood of floods) flood.charge(2 ** 21)
  await new Promise(setImmediate)
  for (const flood of floods) flood.close()
  t.equal(memory.used, 0)
  t.match(errors.at(-1), { code: 'AXONIQ-1900', message: /has ended this call/ })
})

t.test('neither one context nor two can take all search slots or process starts', async t => {
  t.intercept(process, 'execPath', { value: '/nowhere' })
  const searches = new SearchManager({ ...LIMITS, concurrentMax: 8 }, new ManualClock())
  const admitted = (context: string, { caller = '', cancels = false } = {}) => {
    for (let count = 0; ; count++) {
      const search = searchOf(context, caller || undefined)
      try {
        const evaluator = searches.admit(search)
        if (!cancels) continue
        evaluator.kill()
        searches.release(search)
      } catch (error) {
        t.match(error, { code: 'AXONIQ-1900', message: cancels ? /rate limit/ : /concurrent-max/ })
        return count
      }
    }
  }
  t.same(
    ['ann', 'bob'].map(caller => admitted('x', { caller, cancels: true })),
    [10, 5]
  )
  t.same(
    ['a', 'b', 'c', 'd', 'e'].map(context => admitted(context)),
    [4, 2, 1, 1, 0]
  )
})

t.test('when processes are too large together, the largest one of the largest context is killed', async t => {
  const monitor = new MemoryMonitor(256 * 2 ** 20)
  const killed: string[] = []
  const grow = (context: string, megabytes: number) => {
    const kill = (error?: Error) => void killed.push(`${context} ${megabytes}: ${error?.message}`)
    const evaluator: Pick<Evaluator, 'kill' | 'onMemory'> = { kill, onMemory: undefined }
    monitor.add(evaluator, context)
    evaluator.onMemory!(megabytes * 2 ** 20)
  }
  grow('b', 256)
  for (const megabytes of [60, 250, 130]) grow('a', megabytes)
  t.same(killed, [])
  grow('a', 180)
  t.match(killed, [/^a 250: .*context a .*256 MB.*memory-max/])
  grow('c', 210)
  t.match(killed.slice(1), [/^b 256: .*this node .*512 MB/])
})

t.test('reuses an evaluator for the next search, and stops it after one idle minute', async t => {
  const clock = new ManualClock()
  const searches = new SearchManager(LIMITS, clock)
  const search = searchOf('a')
  const evaluator = searches.admit(search)
  searches.release(search)
  t.equal(searches.admit(search), evaluator)
  searches.release(search)
  clock.advance(60_000)
  await t.rejects(evaluator.run('take', 1), /search process failed/)
})

t.test('an evaluator has a lower priority than the node from the start', async t => {
  let child: ChildProcess | undefined
  const onSpawn = (message: unknown) => {
    child = (message as { process: ChildProcess }).process
  }
  subscribe('child_process', onSpawn)
  t.teardown(() => unsubscribe('child_process', onSpawn))
  const evaluator = new Evaluator(LIMITS, systemClock)
  t.teardown(() => evaluator.kill())
  t.equal(getPriority(child!.pid!), Math.min(19, getPriority() + 10))
})

t.test(
  "only the first search process of a second starts at the node's priority, and then loses it",
  async t => {
    const children: ChildProcess[] = []
    const onSpawn = (message: unknown) => children.push((message as { process: ChildProcess }).process)
    subscribe('child_process', onSpawn)
    t.teardown(() => unsubscribe('child_process', onSpawn))
    const limits = { ...LIMITS, concurrentMax: 8, concurrentPerCallerMax: 2 } as SearchLimits
    const searches = new SearchManager(limits, new ManualClock())
    for (let i = 0; i < 2; i++) {
      const evaluator = searches.admit({ owner: SERVER_OWNER, end: () => {} })
      t.teardown(() => evaluator.kill())
    }
    const priorities = () => children.map(({ pid }) => getPriority(pid))
    const low = Math.min(19, getPriority() + 10)
    t.same(priorities(), [getPriority(), low])
    await once(children[0]!, 'message')
    t.same(priorities(), [low, low])
  }
)

t.test('memory outside the heap counts against the limit', async t => {
  const add = async (query: string, megabytes: number) => {
    const evaluator = new Evaluator({ rssBytesMax: 2 ** 27, stepTimeoutMs: 600_000 }, systemClock)
    t.teardown(() => evaluator.kill())
    await evaluator.run('start', {
      query,
      nowMs: 0,
      hasTags: false,
      defaultLimit: 1,
      rowsMax: 1,
      rowBytesMax: 1024
    })
    const event = testEvent('x', 0)
    const bytes = Buffer.concat([event, Buffer.alloc(megabytes * 2 ** 20)])
    await evaluator.run('add', { firstToken: 0, bytes, lengths: [event.length] })
    return evaluator
  }
  const endless = `select(xpath("<a>${'<b/>'.repeat(30)}</a>", "${'//*['.repeat(9)}1${']'.repeat(9)}"))`
  const exceeded = { code: 'AXONIQ-2002', message: /128 MB.*memory-max/ }
  await t.rejects(add(process.platform === 'linux' ? endless : '', 100), exceeded)
  t.notOk((await add('', 26)).isReusable, 'a process that has grown is not passed on')
})

t.test(
  'the evaluator of persistent streams stops after one idle minute, and none starts after shutdown',
  async t => {
    const clock = new ManualClock()
    // With the lowest memory limit, even an idle process is too large to be reused.
    const limits = { ...LIMITS, rssBytesMax: 2 ** 28, evaluatorsMax: 1, stepTimeoutMs: 60_000 }
    const selector = new PooledEventSelector(limits, clock)
    t.teardown(() => selector.stop())
    const validate = () => selector.check({ selection: { filter: '', paths: [] }, context: 'a', caller: '' })
    const evaluators = () =>
      [...selector.measurements()].find(({ name }) => name.endsWith('evaluators'))?.value
    await validate()
    clock.advance(59_999)
    t.equal(evaluators(), 1)
    clock.advance(1)
    t.equal(evaluators(), 0)
    selector.stop()
    await t.rejects(validate(), { code: 'AXONIQ-1500' })
  }
)

t.test('no search starts after shutdown', async t => {
  const searches = new SearchManager(LIMITS, new ManualClock())
  searches.stop()
  t.throws(() => searches.admit(searchOf('a')), { code: 'AXONIQ-1500' })
})
