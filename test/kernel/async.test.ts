import { getEventListeners } from 'node:events'
import { setImmediate as tick } from 'node:timers/promises'
import t from 'tap'
import {
  BackgroundTask,
  batched,
  coalesced,
  DelayedTask,
  InFlightTracker,
  KeyedQueue,
  ManualClock,
  Mutex,
  Semaphore,
  SingleFlight,
  sleep,
  Throttle,
  TIMED_OUT,
  withTimeout,
  yieldToEventLoop
} from '../../src/kernel/index.js'

const failure = new Error('the task failed')
const abortReason = new Error('aborted by the test')

/** Whether the promise is still pending after all microtasks have run. */
function isPending(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([Promise.allSettled([promise]).then(() => false), tick(true)])
}

const listenerCount = (signal: AbortSignal) => getEventListeners(signal, 'abort').length

t.test('sleep', async t => {
  t.test('resolves after the delay, and removes its abort listener', async t => {
    const clock = new ManualClock()
    const { signal } = new AbortController()
    const sleeping = sleep(clock, 100, signal)
    clock.advance(99)
    t.equal(await isPending(sleeping), true)
    t.equal(listenerCount(signal), 1)
    clock.advance(1)
    await sleeping
    t.equal(listenerCount(signal), 0)
  })

  t.test('rejects with the abort reason, and cancels its timer', async t => {
    const clock = new ManualClock()
    const controller = new AbortController()
    const sleeping = sleep(clock, 100, controller.signal)
    controller.abort(abortReason)
    await t.rejects(sleeping, abortReason)
    t.equal(clock.pending, 0)
    t.equal(listenerCount(controller.signal), 0)
  })

  t.test('starts no timer if the signal is already aborted', async t => {
    const clock = new ManualClock()
    const sleeping = sleep(clock, 100, AbortSignal.abort(abortReason))
    t.equal(clock.pending, 0)
    await t.rejects(sleeping, abortReason)
  })

  t.test('yieldToEventLoop lets work that was deferred earlier run first', async t => {
    const clock = new ManualClock()
    let hasRun = false
    clock.defer(() => {
      hasRun = true
    })
    await yieldToEventLoop(clock)
    t.equal(hasRun, true)
  })
})

t.test('withTimeout', async t => {
  t.test('passes on the result or the error, and leaves no timer or listener', async t => {
    const clock = new ManualClock()
    const { signal } = new AbortController()
    const options = { clock, timeoutMs: 100, cancel: { signal, graceMs: 10 } }
    t.equal(await withTimeout(options, () => 1), 1)
    t.equal(await withTimeout(options, async () => 2), 2)
    await t.rejects(
      withTimeout(options, () => Promise.reject(failure)),
      failure
    )
    await t.rejects(
      withTimeout(options, () => {
        throw failure
      }),
      failure
    )
    t.equal(clock.pending, 0)
    t.equal(listenerCount(signal), 0)
  })

  t.test('times out, and a later error is not an unhandled rejection', async t => {
    const clock = new ManualClock()
    const work = Promise.withResolvers<void>()
    const result = withTimeout({ clock, timeoutMs: 100 }, () => work.promise)
    clock.advance(99)
    t.equal(await isPending(result), true)
    clock.advance(1)
    t.equal(await result, TIMED_OUT)
    work.reject(failure)
    await tick()
  })

  t.test('an abort replaces the remaining time with the grace period', async t => {
    const clock = new ManualClock()
    const controller = new AbortController()
    const cancel = { signal: controller.signal, graceMs: 30 }
    const result = withTimeout({ clock, timeoutMs: 100, cancel }, () => Promise.withResolvers<void>().promise)
    clock.advance(90)
    controller.abort()
    clock.advance(29)
    t.equal(await isPending(result), true)
    clock.advance(1)
    t.equal(await result, TIMED_OUT)
  })
})

t.test('Mutex', async t => {
  t.test('runs tasks one at a time, in order, and never synchronously', async t => {
    const mutex = new Mutex()
    const events: string[] = []
    const results = [...'abc'].map(name =>
      mutex.run(async () => {
        events.push(`start ${name}`)
        await tick()
        events.push(`end ${name}`)
        return name
      })
    )
    t.strictSame(events, [])
    t.equal(mutex.pending, 3)
    t.strictSame(await Promise.all(results), ['a', 'b', 'c'])
    t.strictSame(events, ['start a', 'end a', 'start b', 'end b', 'start c', 'end c'])
    t.equal(mutex.pending, 0)
  })

  t.test('a failure reaches only its own caller', async t => {
    const mutex = new Mutex()
    const thrown = mutex.run(() => {
      throw failure
    })
    const next = mutex.run(() => 'next')
    const rejected = mutex.run(() => Promise.reject(failure))
    await mutex.idle()
    await t.rejects(thrown, failure)
    await t.rejects(rejected, failure)
    t.equal(await next, 'next')
    t.equal(mutex.pending, 0)
  })

  t.test('idle waits for earlier tasks, but not for later ones', async t => {
    const mutex = new Mutex()
    const earlier = Promise.withResolvers<void>()
    void mutex.run(() => earlier.promise)
    const idle = mutex.idle()
    void mutex.run(() => Promise.withResolvers<void>().promise)
    t.equal(await isPending(idle), true)
    earlier.resolve()
    t.equal(await isPending(idle), false)
    t.equal(mutex.pending, 1)
  })
})

t.test('Semaphore', async t => {
  t.test('runs as many tasks as it has permits, and the others in order', async t => {
    const semaphore = new Semaphore(2)
    const tasks = Array.from({ length: 4 }, () => Promise.withResolvers<number>())
    const started: number[] = []
    const results = tasks.map((task, i) =>
      semaphore.run(() => {
        started.push(i)
        return task.promise
      })
    )
    t.strictSame(started, [0, 1], 'tasks with a permit start synchronously')
    t.strictSame([semaphore.available, semaphore.waiting], [0, 2])
    tasks[1]!.resolve(1)
    await tick()
    t.strictSame(started, [0, 1, 2])
    for (const [i, task] of tasks.entries()) task.resolve(i)
    t.strictSame(await Promise.all(results), [0, 1, 2, 3])
    t.strictSame([semaphore.available, semaphore.waiting], [2, 0])
  })

  t.test('a failed task returns its permit', async t => {
    const semaphore = new Semaphore(1)
    await t.rejects(
      semaphore.run(() => Promise.reject(failure)),
      failure
    )
    await t.rejects(
      semaphore.run(() => {
        throw failure
      }),
      failure
    )
    t.equal(semaphore.available, 1)
  })

  t.test('a new caller cannot overtake a waiting one', async t => {
    const semaphore = new Semaphore(1)
    await semaphore.acquire()
    const waiting = semaphore.acquire()
    semaphore.release()
    const later = semaphore.acquire()
    t.equal(await isPending(waiting), false)
    t.equal(await isPending(later), true)
  })

  t.test('owners take turns, also after their queue has been empty', async t => {
    const semaphore = new Semaphore(1)
    for (let round = 0; round < 2; round++) {
      let order = ''
      await semaphore.acquire()
      const tasks = [...'aaaabbc'].map(owner => semaphore.run(async () => (order += owner), owner))
      semaphore.release()
      await Promise.all(tasks)
      t.equal(order, 'abcabaa')
    }
  })

  t.test('with infinite permits, no task waits', async t => {
    const semaphore = new Semaphore(Number.POSITIVE_INFINITY)
    for (let i = 0; i < 100; i++) void semaphore.run(() => Promise.withResolvers<void>().promise)
    t.equal(semaphore.waiting, 0)
  })
})

t.test('KeyedQueue', async t => {
  t.test('a key that hangs blocks no other, and its requests share one more run', async t => {
    const slow = Promise.withResolvers<void>()
    const runs: string[] = []
    const queue = new KeyedQueue(2, async key => {
      runs.push(key)
      if (key === 'slow') await slow.promise
    })
    const waiting = Array.from({ length: 100 }, () => queue.run('slow'))
    await Promise.all([queue.run('a'), queue.run('b')])
    t.strictSame(runs, ['slow', 'a', 'b'])
    slow.resolve()
    await Promise.all([...waiting, queue.idle()])
    t.strictSame(runs, ['slow', 'a', 'b', 'slow'])
  })

  t.test('no more keys run at once than allowed', async t => {
    const work = Promise.withResolvers<void>()
    let started = 0
    const queue = new KeyedQueue(3, async () => {
      started++
      await work.promise
    })
    const all = [...'abcdefgh'].map(key => queue.run(key))
    await tick()
    t.equal(started, 3)
    work.resolve()
    await Promise.all(all)
    t.equal(started, 8)
  })

  t.test('idle also waits for runs that a task requests', async t => {
    let finished = 0
    const queue: KeyedQueue = new KeyedQueue(1, async key => {
      if (finished < 2) void queue.run(key)
      await tick()
      finished++
    })
    void queue.run('a')
    await queue.idle()
    t.equal(finished, 3)
  })
})

t.test('SingleFlight', async t => {
  t.test('concurrent callers share a run, and a later caller starts a new one', async t => {
    const flight = new SingleFlight<number>()
    let runs = 0
    const operation = async () => ++runs
    const first = flight.run(operation)
    t.equal(flight.current, first)
    t.strictSame(await Promise.all([first, flight.run(operation)]), [1, 1])
    t.equal(flight.current, undefined)
    t.equal(await flight.run(operation), 2)
  })

  t.test('an error reaches all callers, and is not cached', async t => {
    const flight = new SingleFlight<string>()
    const callers = [flight.run(() => Promise.reject(failure)), flight.run(async () => 'joined')]
    await Promise.all(callers.map(caller => t.rejects(caller, failure)))
    t.equal(await flight.run(async () => 'new'), 'new')
  })
})

t.test('batched', async t => {
  t.test('items that arrive during a batch form the next one, and do not share its error', async t => {
    const first = Promise.withResolvers<void>()
    const batches: (readonly number[])[] = []
    const submit = batched<number>(new Mutex(), async items => {
      if (batches.push(items) === 1) await first.promise
    })
    const early = [submit(1), submit(2)]
    await tick()
    const late = [submit(3), submit(4)]
    await tick()
    t.strictSame(batches, [[1, 2]])
    first.reject(failure)
    await Promise.all([...early.map(result => t.rejects(result, failure)), ...late])
    t.strictSame(batches, [
      [1, 2],
      [3, 4]
    ])
  })
})

t.test('coalesced', async t => {
  t.test('callers share the next run, never one that has already started', async t => {
    const first = Promise.withResolvers<number>()
    let runs = 0
    const call = coalesced(new ManualClock(), () => (++runs === 1 ? first.promise : runs))
    const early = [call(), call()]
    await tick()
    t.equal(await call(), 2, 'runs may overlap')
    first.resolve(1)
    t.strictSame(await Promise.all(early), [1, 1])
  })

  t.test('with isSerial, a run waits for the previous one, even if that fails', async t => {
    const first = Promise.withResolvers<number>()
    let runs = 0
    const call = coalesced(new ManualClock(), () => (++runs === 1 ? first.promise : runs), { isSerial: true })
    const early = call()
    await tick()
    const late = call()
    await tick()
    await tick()
    t.equal(runs, 1)
    first.reject(failure)
    await t.rejects(early, failure)
    t.equal(await late, 2)
  })

  t.test('a slow run is followed by a cooldown', async t => {
    const clock = new ManualClock()
    const call = coalesced(clock, () => clock.advance(5))
    await call()
    const startedMs = performance.now()
    await call()
    t.ok(performance.now() - startedMs >= 40, 'about nine times 5 ms')
  })
})

t.test('DelayedTask', async t => {
  function setUp() {
    const clock = new ManualClock()
    const runsAtMs: number[] = []
    return { clock, runsAtMs, task: new DelayedTask(clock, () => runsAtMs.push(clock.monotonicMs())) }
  }

  t.test('schedule keeps a scheduled run, and reschedule replaces it', async t => {
    const { clock, runsAtMs, task } = setUp()
    task.schedule(10)
    task.schedule(5)
    t.equal(task.isScheduled, true)
    clock.advance(100)
    t.equal(task.isScheduled, false)
    task.schedule(10)
    task.reschedule(20)
    clock.advance(100)
    t.strictSame(runsAtMs, [10, 120])
  })

  t.test('cancel allows later runs, and stop does not', async t => {
    const { clock, runsAtMs, task } = setUp()
    task.schedule(10)
    task.cancel()
    task.schedule(20)
    clock.advance(100)
    task.schedule(10)
    task.stop()
    task.schedule(10)
    task.reschedule(10)
    t.strictSame([task.isStopped, task.isScheduled, clock.pending], [true, false, 0])
    t.strictSame(runsAtMs, [20])
  })

  t.test('the task can schedule its own next run', async t => {
    const clock = new ManualClock()
    let runs = 0
    const task: DelayedTask = new DelayedTask(clock, () => {
      runs++
      task.schedule(10)
    })
    task.schedule(10)
    clock.advance(35)
    t.equal(runs, 3)
  })
})

t.test('BackgroundTask', async t => {
  function setUp(stepCount: number) {
    const clock = new ManualClock()
    const steps = Array.from({ length: stepCount }, () => Promise.withResolvers<void>())
    const backlog = [...steps]
    const errors: unknown[] = []
    const task = new BackgroundTask({
      clock,
      step: () => backlog.shift()?.promise,
      onError: error => errors.push(error)
    })
    return { clock, steps, backlog, errors, task }
  }

  t.test('runs one step at a time until there is no work, and resumes when woken', async t => {
    const { steps, backlog, task } = setUp(2)
    task.wake()
    task.wake()
    t.equal(backlog.length, 1)
    for (const step of steps) step.resolve()
    await tick()
    t.strictSame([backlog.length, task.isRunning], [0, false])
    backlog.push(Promise.withResolvers<void>())
    task.wake()
    t.equal(task.isRunning, true)
  })

  t.test('reports a failure, and retries after 10 seconds however often it is woken', async t => {
    const { clock, steps, errors, task } = setUp(2)
    task.wake()
    steps[0]!.reject(failure)
    await tick()
    t.strictSame(errors, [failure])
    clock.advance(9999)
    task.wake()
    t.equal(task.isRunning, false)
    clock.advance(1)
    t.equal(task.isRunning, true)
  })

  t.test('stop waits for the current step, ignores its failure, and starts no other', async t => {
    const { clock, steps, backlog, errors, task } = setUp(2)
    task.wake()
    const stopping = task.stop()
    t.equal(await isPending(stopping), true)
    steps[0]!.reject(failure)
    await stopping
    task.wake()
    t.strictSame([backlog.length, errors.length, clock.pending], [1, 0, 0])
  })

  t.test('stop cancels a pending retry', async t => {
    const { clock, steps, task } = setUp(2)
    task.wake()
    steps[0]!.reject(failure)
    await tick()
    t.equal(clock.pending, 1)
    await task.stop()
    t.equal(clock.pending, 0)
  })
})

t.test('Throttle', async t => {
  /** One unit of work costs one millisecond. */
  function setUp(options: { pauseMsMax?: number; burstMs?: number; signal?: AbortSignal } = {}) {
    const clock = new ManualClock()
    const throttle = new Throttle({ clock, costMs: amount => amount, ...options })
    const reserve = (amount: number) => {
      throttle.charge(amount)
      return throttle.reserve()
    }
    return { clock, throttle, reserve }
  }

  t.test('fractions of a millisecond accumulate, and do not expire', async t => {
    const { clock, reserve } = setUp()
    const pauses = [0.75, 0.75, 0.25, 0.25].map(amount => {
      clock.advance(100)
      return reserve(amount)
    })
    t.strictSame(pauses, [0, 1, 0, 1])
  })

  t.test('concurrent callers queue behind each other', async t => {
    const { clock, reserve } = setUp()
    t.strictSame([reserve(10), reserve(10)], [10, 20])
    clock.advance(15)
    t.equal(reserve(10), 15)
  })

  t.test('a cost above the cap is forgiven', async t => {
    const { clock, reserve } = setUp({ pauseMsMax: 20 })
    t.equal(reserve(5000), 20)
    clock.advance(20)
    t.strictSame([reserve(0), reserve(1)], [0, 1])
  })

  t.test('idle time is credited only up to the burst', async t => {
    const { clock, reserve } = setUp({ burstMs: 1000 })
    clock.advance(60_000)
    t.strictSame([reserve(600), reserve(400), reserve(300)], [0, 0, 300])
  })

  t.test('wait sleeps for what is owed, and starts no timer otherwise', async t => {
    const { clock, throttle } = setUp()
    t.equal(await isPending(throttle.wait()), false)
    throttle.charge(4)
    const waiting = throttle.wait(6)
    clock.advance(9)
    t.equal(await isPending(waiting), true)
    clock.advance(1)
    t.equal(await isPending(waiting), false)
  })

  t.test('waitAfterStep charges the time worked, but not the time paused', async t => {
    const clock = new ManualClock()
    const throttle = new Throttle({ clock, costMs: workedMs => 4 * workedMs })
    for (const workedMs of [2, 3]) {
      clock.advance(workedMs)
      t.equal(throttle.stepMs, workedMs)
      const waiting = throttle.waitAfterStep()
      clock.advance(4 * workedMs - 1)
      t.equal(await isPending(waiting), true)
      clock.advance(1)
      t.equal(await isPending(waiting), false)
    }
  })

  t.test('an abort ends the current wait, and rejects later ones even if nothing is owed', async t => {
    const controller = new AbortController()
    const { clock, throttle } = setUp({ signal: controller.signal })
    const waiting = throttle.wait(1000)
    controller.abort(abortReason)
    await t.rejects(waiting, abortReason)
    await t.rejects(throttle.wait(), abortReason)
    t.equal(clock.pending, 0)
  })
})

t.test('InFlight.idle waits for failing operations, and for those that start meanwhile', async t => {
  const inFlight = new InFlightTracker()
  const settle: (() => void)[] = []
  const failing = inFlight.track(new Promise((_, reject) => settle.push(() => reject(new Error('failed')))))
  let isIdle = false
  const idle = inFlight.idle().then(() => {
    isIdle = true
  })
  void inFlight.track(new Promise<void>(resolve => settle.push(resolve)))
  settle[0]!()
  await t.rejects(failing, /failed/)
  await new Promise(setImmediate)
  t.notOk(isIdle, 'the second operation is still in progress')
  settle[1]!()
  await idle
})
