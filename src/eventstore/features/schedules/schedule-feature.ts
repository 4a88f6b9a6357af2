import type { Feature } from '../../core/feature.js'
import { ScheduleCalls } from './schedule-calls.js'
import { ScheduleEntry } from './schedule-entries.js'
import { recoverSchedules } from './schedule-recovery.js'
import { ScheduleState } from './schedule-state.js'
import { ScheduleKey } from './schedule-store.js'
import { Scheduler } from './scheduler.js'

/** Events that are published at a later time. A checkpoint saves how many are waiting. */
export const scheduleFeature: Feature<ScheduleState, ScheduleCalls, number> = {
  entryKinds: ScheduleEntry,
  keyKinds: ScheduleKey,
  initial: 0,
  open: (context, count) => new ScheduleState(context, count),
  serve: store => new ScheduleCalls(store),
  lead: store => new Scheduler(store),
  recover: recoverSchedules
}
