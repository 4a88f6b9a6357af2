import type { CommittedEntry } from '../../../consensus/index.js'
import { type KeyValueStore, OfflineSegments, StorageCorruptionError } from '../../../storage/index.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'
import type { ContextDefinition, CorePorts } from '../event-store-options.js'
import { SegmentManifest } from '../integrity/segment-manifest.js'
import type { ReplicaDirectory } from '../removal/quarantine.js'
import { contextBucket, firstKeySpace, prefixEnd } from '../state/keys.js'
import type { ContextCheckpoint } from '../state-schema.js'
import { encodeItem } from '../transfer/pieces.js'
import { finishInstall, removeIncoming } from '../transfer/segment-install.js'
import { relativeKey } from '../transfer/state-walk.js'
import { PreservedFolder } from './preserved-folder.js'
import { ReturnedSegments } from './returned-segments.js'

const EMPTY: ContextCheckpoint = { segments: { segment: 0, length: 0, nextToken: 0 } }

/**
 * Writes the checkpoint, the keys and the rest of the log of a stopped context beside its event files, or into the directory `target` to which they are about to move. The log is needed because a member
 * may not know yet that its last entries are confirmed. Can be repeated. Does nothing if this node has no data of the context.
 */
export async function preserve(
  { name, group, contextId, dcb = false }: ContextDefinition,
  place: ReplicaDirectory & CorePorts & { readonly checkpointer: Checkpointer },
  target = place.directory
): Promise<void> {
  const { fs, checkpointer, sequencer, store, log, schema } = place
  const folder = new PreservedFolder({ fs, directory: target })
  if (checkpointer.isBeingRemoved(group) || (await folder.syncIfComplete())) return
  const newest = checkpointer.newest(group)
  const position = newest?.position ?? { index: 0, term: 0 }
  const found = sequencer.recoveredLog!
  const last = { index: found.lastIndex(group), term: found.lastTerm(group) }
  const logEnd = last.index > position.index ? last : { index: position.index, term: position.term }
  if (logEnd.index === 0) return
  const payload = (newest?.payload as ContextCheckpoint | undefined) ?? EMPTY
  const { keySpace = firstKeySpace(contextId), installed: _, ...checkpoint } = payload
  await finishInstall(place, payload)
  await removeIncoming(place)
  await new ReturnedSegments(place).release()
  // Retention puts stubs in place without syncing the directory, and the manifest must still fit the files after a power loss.
  if (await place.fs.exists(place.directory)) await place.fs.syncDirectory(place.directory)
  const { entries } = await SegmentManifest.read(place, keySpace, checkpoint.segments.segment)
  // The entries of deleted segments stay until the next one is sealed.
  const expected = entries.filter(({ nextToken }) => nextToken > schema.firstToken(payload))
  const segments = await new OfflineSegments(place).describe(checkpoint.segments, expected)
  await folder.write(
    { contextId, dcb, position, checkpoint, logEnd, segments },
    {
      keys: keysOf(store, schema.keyKinds, keySpace),
      entries: untilDamage(found.entries(group, position.index + 1, logEnd.index))
    }
  )
  if (target === place.directory)
    log.info({ context: name, directory: place.directory }, 'the event store is preserved')
}

async function* keysOf(
  store: KeyValueStore,
  keyKinds: readonly number[],
  keySpace: number
): AsyncGenerator<Buffer> {
  for (const kind of keyKinds) {
    const gte = contextBucket(kind, keySpace)
    for await (const [key, value] of store.iterate({ gte, lt: prefixEnd(gte) }))
      yield encodeItem(relativeKey(key), value)
  }
}

/** A damaged log must not prevent the removal. Opening the store takes the later events from its files. */
async function* untilDamage(entries: AsyncIterable<CommittedEntry>): AsyncGenerator<CommittedEntry> {
  try {
    yield* entries
  } catch (error) {
    if (!(error instanceof StorageCorruptionError)) throw error
  }
}
