import { alternateKeySpace, bucketRange } from '../../core/state/keys.js'
import type { TransformationWorkerDeps } from './segment-rewrite.js'

/**
 * Erases old event content outside the segment files: in the journal, in interrupted transfers and in the state store. Also waits until the
 * quarantine holds no old content.
 */
export async function eraseOldContent(environment: TransformationWorkerDeps): Promise<void> {
  const { context, waiter, checkpointer, isCopying, discardReceived, hasQuarantinedFiles } = environment
  const { keySpace, options, segments } = context
  const isErased = await options.sequencer.beginErasure?.(options.group)
  await waiter.until(
    'the journal still holds older entries for the context, for example because of a state transfer',
    async () => {
      await checkpointer.releaseLog()
      return isErased?.() ?? true
    }
  )
  // The open iterators of a backup or a state transfer would pin old values in the state store.
  await waiter.until("a backup or state transfer is copying this node's state", () => !isCopying())
  await waiter.until(
    'retention has not yet removed the files of deleted events',
    () => !segments.retention.hasDeleted
  )
  await discardReceived()
  await waiter.until(
    'this node\'s quarantine holds older content of the context; see "myelin quarantine list"',
    async () => !(await hasQuarantinedFiles())
  )
  // The state store retains deleted and overwritten values until it compacts their keys.
  for (const kind of options.schema.eventKeyKinds) {
    for (const space of [keySpace, alternateKeySpace(keySpace)]) {
      waiter.throwIfStopped()
      await options.store.compact(bucketRange(kind, space))
    }
  }
}
