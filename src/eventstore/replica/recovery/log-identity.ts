import { ServerError } from '../../../wire/index.js'
import type { CoreDeps, StorageDirectories } from '../../core/event-store-options.js'
import type { RecoveredLog } from '../../core/ports.js'
import { KeyKind, writeKey } from '../../core/state/keys.js'

const KEY = Buffer.of(KeyKind.log)
const NUMBER_BYTES = 4

/**
 * Verifies that the state store was built from this log, and records the log's identity. Throws AXONIQ-9000 if the state was built from a
 * different log. A new, empty log is accepted with a warning, since it means that the old log was lost or was not on a persistent volume.
 */
export async function checkLogIdentity(
  recoveredLog: RecoveredLog,
  { store, log }: CoreDeps,
  otherDirectories: StorageDirectories
): Promise<void> {
  const { identity } = recoveredLog
  const known = (await store.get(KEY))?.readUInt32BE(0)
  if (identity === 0 || identity === known) return
  const { state = 'axoniq.axonserver.controldb-path', journal = 'myelin.journal.directory' } =
    otherDirectories
  if (known !== undefined && !recoveredLog.isNew)
    throw new ServerError(
      'AXONIQ-9000',
      `The journal in ${journal} does not belong to the state store in ${state}: they come from different nodes or different points in time. Nothing was changed. Find out which one is wrong, and restore it from a backup. Alternatively, move ${journal} elsewhere. This node then continues with its state store and event files, but loses any changes that were only in its original journal`
    )
  if (known !== undefined)
    log.warn(
      { journal, state },
      'the journal is missing, so a new one was created. After a crash, the latest acknowledged changes exist only in the journal: keep its directory (myelin.journal.directory) on a persistent volume'
    )
  const number = Buffer.allocUnsafe(NUMBER_BYTES)
  number.writeUInt32BE(identity, 0)
  await writeKey(store, KEY, number, { sync: true })
}
