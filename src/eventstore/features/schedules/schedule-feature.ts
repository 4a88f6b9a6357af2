import { defineFeature } from '../../core/feature.js'
import type { ScheduleNeeds } from './schedule-calls.js'
import { ScheduleCalls } from './schedule-calls.js'
import { ScheduleEntry } from './schedule-entries.js'
import { recoverSchedules } from './schedule-recovery.js'
import type { ScheduleStateNeeds } from './schedule-state.js'
import { ScheduleState } from './schedule-state.js'
import { ScheduleKey } from './schedule-store.js'
import { Scheduler } from './scheduler.js'

/** Events that are published at a later time. A checkpoint saves how many are waiting. */
export const scheduleFeature = defineFeature({
  name: 'schedules',
  entryKinds: ScheduleEntry,
  keyKinds: ScheduleKey,
  eventKeyKinds: [ScheduleKey.schedule],
  initial: 0,
  open: (context, count: number, needs: ScheduleStateNeeds) => new ScheduleState(context, count, needs),
  serve: (store, state, needs: ScheduleNeeds) => new ScheduleCalls(store, state, needs),
  lead: ({ store, state, api }) => new Scheduler(store, state, token => api.fire(token)),
  recover: recoverSchedules
})
