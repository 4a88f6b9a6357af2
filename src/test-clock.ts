import { checkDuration } from './client/check.js'
import type { Duration } from './client/index.js'
import { type EventStore, scheduleFeature, streamFeature } from './eventstore/index.js'
import { sleep, systemClock } from './kernel/index.js'

/** The clock that the scheduled events and the retries of a test server follow. It runs with the real time, plus what the test has skipped. */
export interface TestClock {
  /** Returns the time in milliseconds since the Unix epoch. */
  now(): number
  /**
   * Skips time in all contexts. It stops at each scheduled event and each retry until the running processes, subscriptions and projections
   * with a store have reacted, so that a deadline which they set can fall due too. Rejects if all that takes over 30 s.
   */
  advance(duration: Duration): Promise<void>
}

const ADVANCE_MS_MAX = 30_000

export function createTestClock(eventStore: () => EventStore): TestClock {
  let skippedMs = 0
  const now = () => Date.now() + skippedMs
  return {
    now,
    async advance(duration) {
      const targetMs = skippedMs + checkDuration('duration', duration)
      const timeout = AbortSignal.timeout(ADVANCE_MS_MAX)
      for (;;) {
        const nowMs = now()
        const { work, nextDueMs } = await wakeAll(eventStore(), nowMs)
        if (work === undefined && skippedMs >= targetMs) return
        if (timeout.aborted) throw new Error(`${work ?? 'Events keep falling due'}. See server.log`)
        if (work === undefined) skippedMs = Math.min(targetMs, skippedMs + Math.max(0, nextDueMs - now()))
        else await sleep(systemClock, 2)
      }
    }
  }
}

/** Resolves with a sentence about the work that is left at a time, if there is any, and with when the next falls due. */
async function wakeAll(eventStore: EventStore, nowMs: number) {
  let work: string | undefined
  let nextDueMs = Number.POSITIVE_INFINITY
  for (const store of eventStore.stores()) {
    // A handler may schedule an event while the schedules are being read, and a publication may give it work.
    const { deliveries } = store.feature(streamFeature)
    const before = deliveries.wake()
    const scheduledMs = await store.feature(scheduleFeature).wake()
    const after = deliveries.wake()
    const busyId = before.busyId ?? after.busyId
    if (busyId !== undefined) work = `${busyId} in context ${store.name} is still handling events`
    if (scheduledMs <= nowMs) work = `Context ${store.name} does not publish its due events`
    nextDueMs = Math.min(nextDueMs, scheduledMs, after.nextDueMs)
  }
  return { work, nextDueMs }
}
