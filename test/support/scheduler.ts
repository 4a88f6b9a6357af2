import { ManualClock, Scheduler, systemClock, yieldToEventLoop } from '../../src/kernel/index.js'

/** Creates a scheduler whose time stands still, so that neither a slow machine nor a test that advances its own clock makes work wait. */
export function unhurriedScheduler(): Scheduler {
  return new Scheduler({ ...systemClock, monotonicMs: () => 0 })
}

/** Creates a scheduler whose time passes only with `clock.advance`, and whose next iteration of the event loop begins only with `iterate`. */
export function manualScheduler() {
  const clock = new ManualClock()
  const deferred: (() => void)[] = []
  const scheduler = new Scheduler({
    monotonicMs: () => clock.monotonicMs(),
    defer: task => deferred.push(task)
  })
  /** Returns how many milliseconds the waiting tasks took. */
  async function iterate(): Promise<number> {
    const startMs = clock.monotonicMs()
    for (const task of deferred.splice(0)) task()
    await yieldToEventLoop(systemClock)
    return clock.monotonicMs() - startMs
  }
  return { scheduler, clock, deferred, iterate }
}
