import t from 'tap'
import {
  type ApplyTask,
  GroupScheduler,
  type StepTask
} from '../../../src/consensus/driver/scheduling/group-scheduler.js'

function loop(costMs = 0) {
  let nowMs = 0
  const deferred: (() => void)[] = []
  const order: string[] = []
  const subject = new GroupScheduler({
    runtime: { defer: task => deferred.push(task) },
    now: () => nowMs,
    sliceMs: 2,
    flush: () => order.push('flush')
  })
  const task = (name: string, steps: number): StepTask & ApplyTask => ({
    step: () => {
      order.push(name)
      nowMs += costMs
      return --steps > 0
    },
    apply: () => {
      order.push(`apply ${name}`)
      return false
    }
  })
  return { subject, deferred, order, task }
}

const microtasks = () => new Promise<void>(resolve => queueMicrotask(resolve)).then(() => {})

t.test(
  'work that arrives while the loop is idle is handled together, in the same tick of the event loop',
  async t => {
    const { subject, order, task } = loop()
    subject.wake(task('a', 1))
    subject.wake(task('b', 1))
    t.same(order, [])
    await microtasks()
    t.same(order, ['a', 'b', 'flush'])
    t.ok(subject.isIdle)
  }
)

t.test('each group is stepped once per round, and again in the next round if it has more work', async t => {
  const { subject, order, task } = loop()
  subject.wake(task('busy', 3))
  subject.wake(task('other', 1))
  await microtasks()
  t.same(order, ['busy', 'other', 'flush', 'busy', 'flush', 'busy', 'flush'])
})

t.test('a group is queued only once, and not at all after it is forgotten', async t => {
  const { subject, order, task } = loop()
  const [a, b, c] = [task('a', 1), task('b', 1), task('c', 1)]
  for (const woken of [a, b, c, a]) subject.wake(woken)
  subject.wakeApply(b)
  subject.forget(b, b)
  await microtasks()
  t.same(order, ['a', 'c', 'flush'])
})

t.test('messages are sent and the write starts before anything is applied', async t => {
  const { subject, order, task } = loop()
  const a = task('a', 1)
  subject.wakeApply(a)
  subject.wake(a)
  await microtasks()
  t.same(order, ['a', 'flush', 'apply a'])
})

t.test('a run that exhausts its time budget yields to the event loop', async t => {
  const { subject, order, task, deferred } = loop(1)
  for (const name of ['a', 'b', 'c', 'd']) subject.wake(task(name, 1))
  await microtasks()
  t.same(order, ['a', 'b', 'flush'])
  t.equal(subject.waiting, 2)
  subject.wake(task('e', 1))
  await microtasks()
  t.equal(order.length, 3, 'work that arrives in the meantime is queued')
  t.equal(deferred.length, 1)
  deferred.shift()!()
  t.same(order.slice(3), ['c', 'd', 'flush'])
  deferred.shift()!()
  t.same(order.slice(6), ['e', 'flush'])
  t.equal(subject.yields, 2)
})

for (const wake of ['wake', 'wakeApply'] as const)
  t.test(`a group that uses up every time slice does not starve the others (${wake})`, async t => {
    const { subject, order, task, deferred } = loop(2)
    for (const { step } of [task('busy', 100), task('other', 1)]) {
      const both = { step, apply: step }
      subject[wake](both)
    }
    await microtasks()
    for (let i = 0; i < 2; i++) deferred.shift()!()
    t.same(
      order.filter(name => name !== 'flush'),
      ['busy', 'other', 'busy']
    )
  })
