import { ReturnedSegments } from '../../core/preserved/returned-segments.js'
import { quarantineBeside } from '../../core/removal/quarantine.js'
import { contextBucket, otherKeySpace, prefixEnd } from '../../core/state/keys.js'
import type { Workplace } from './rewriting.js'

/** Removes the copies of old content outside the segments: in the journal, in interrupted transfers, and in the state store. Waits until none is in quarantine. */
export async function eraseOldContent({
  context,
  waits,
  checkpointer,
  isCopying,
  discardReceived
}: Workplace): Promise<void> {
  const { keySpace, options, segments } = context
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
  await discardReceived()
  // A member that has caught up by the log, and not by a transfer, still has the files of its preserved store.
  await new ReturnedSegments(options).release()
  await waits.until(
    'the quarantine of this node holds older content of the context: see "myelin quarantine list"',
    async () => (await quarantineBeside(options).entriesOf(options)).length === 0
  )
  // The state store retains deleted and overwritten values until it compacts their keys.
  for (const kind of options.schema.eventKeyKinds) {
    for (const space of [keySpace, otherKeySpace(keySpace)]) {
      waits.throwIfStopped()
      const gte = contextBucket(kind, space)
      await options.store.compact({ gte, lt: prefixEnd(gte) })
    }
  }
}
