import { ReturnedSegments } from '../../core/preserved/returned-segments.js'
import { quarantineBeside } from '../../core/removal/quarantine.js'
import { contextBucket, otherKeySpace, prefixEnd } from '../../core/state/keys.js'
import { ScheduleKey } from '../schedules/schedule-store.js'
import { SnapshotKey } from '../snapshots/snapshot-store.js'
import { TransformationKey } from './transformation-store.js'
import type { Workplace } from './transformation-work.js'

/** The state store keeps deleted and overwritten values until it compacts their keys. The values of these kinds are events. */
const KINDS_WITH_EVENTS = [TransformationKey.transformation, ScheduleKey.schedule, SnapshotKey.snapshot]

/** Removes the copies of old content outside the segments: in the journal, in interrupted transfers, and in the state store. Waits until none is in quarantine. */
export async function eraseOldContent({
  state,
  waits,
  checkpointer,
  isCopying,
  transfer
}: Workplace): Promise<void> {
  const { keySpace, options, segments } = state.context
  const isErased = await options.sequencer.beginErasure?.(options.group)
  await waits.until(
    'the journal still holds older entries of the context, for example for a state transfer',
    async () => {
      await checkpointer.releaseLog()
      return isErased?.() ?? true
    }
  )
  // Their iterators would keep old values in the store.
  await waits.until('a backup or a transfer is copying the state of this node', () => !isCopying())
  await waits.until(
    'retention has not removed the files of deleted events yet',
    () => !segments.retention.hasDeleted
  )
  await transfer.discardReceived()
  // A member that has caught up by the log, and not by a transfer, still has the files of its preserved store.
  await new ReturnedSegments(options).release()
  await waits.until(
    'the quarantine of this node holds older content of the context: see "myelin quarantine list"',
    async () => (await quarantineBeside(options).entriesOf(options)).length === 0
  )
  for (const kind of KINDS_WITH_EVENTS) {
    for (const space of [keySpace, otherKeySpace(keySpace)]) {
      waits.throwIfStopped()
      const gte = contextBucket(kind, space)
      await options.store.compact({ gte, lt: prefixEnd(gte) })
    }
  }
}
