import { basename, join } from 'node:path'
import { StorageFullError } from '../../../storage/index.js'
import type { Checkpointer } from '../../core/checkpointer.js'
import type { ContextRef, CoreDeps } from '../../core/event-store-options.js'
import type { ContextCheckpoint } from '../../core/state-schema.js'
import {
  detachedBeside,
  noteFromLabel,
  type StorageLocation,
  writeNote
} from '../detached/detached-replicas.js'
import { RETURNED_DIRECTORY, SET_ASIDE_SUFFIX } from '../directory/context-directories.js'
import { PRESERVED_DIRECTORY, PreservedState } from '../directory/preserved-state.js'
import { finishInstall } from '../transfer/segment-install.js'
import { hasReceivedData } from './directory-checks.js'

/**
 * Sets aside or quarantines the preserved store in the `returned` subdirectory, if there is one. A rejoining member used to rename its
 * preserved state to `returned`, move the event files in, and take some of them back when it installed its first state transfer. It may have
 * stopped at any point. The replica must not be open. Safe to retry after a crash.
 */
export async function convertReturnedFiles(
  replica: StorageLocation & Pick<CoreDeps, 'sequencer'> & { readonly checkpointer: Checkpointer },
  { group }: ContextRef
): Promise<void> {
  const { fs, directory, checkpointer } = replica
  const returned = new PreservedState(replica, RETURNED_DIRECTORY)
  if ((await fs.list(returned.path)).length === 0) return
  const detached = detachedBeside(replica)
  const note = await noteFromLabel(replica, 'replaced')
  const stem = `${basename(directory)}.${note.reason}`
  const isRemoving = checkpointer.isBeingRemoved(group)
  const newest = isRemoving ? undefined : checkpointer.newest(group)
  if (newest !== undefined) await finishInstall(replica, newest.payload as ContextCheckpoint)
  if (isRemoving || hasReceivedData(replica, { group })) {
    // The member has received a newer state. The stem has never changed, so this also finishes an interrupted move.
    await detached.quarantineFiles(stem, note, await detached.eventFiles(returned.path))
    return returned.remove()
  }

  const eventFilesIn = async (path: string) => (await detached.eventFiles(path)).map(file => basename(file))
  const move = async (names: readonly string[], from: string, to: string) => {
    await fs.createDirectory(to)
    for (const name of names) await fs.rename(join(from, name), join(to, name))
    await fs.syncDirectory(to)
    await fs.syncDirectory(from)
  }
  const [rest, moved] = [await eventFilesIn(directory), await eventFilesIn(returned.path)]
  const state = (await fs.list(returned.path)).filter(
    name => name !== PRESERVED_DIRECTORY && !moved.includes(name)
  )
  // A member that has received nothing has no event files of its own, so any that it has are the rest of the store.
  if ((await returned.isComplete()) && !rest.some(name => moved.includes(name)))
    await move(rest, directory, returned.path)
  await move(state, returned.path, join(returned.path, PRESERVED_DIRECTORY))
  // An older store may have been set aside, because no search finds the one in `returned`.
  await detached.quarantineSetAside(directory)
  await detached.setAside(returned.path, directory)
  // A full disk must not keep the replica from opening or being removed. A missing note is written when the store is quarantined.
  await writeNote({ fs, directory: directory + SET_ASIDE_SUFFIX }, { ...note, atMs: 0 }).catch(
    (error: unknown) => {
      if (!(error instanceof StorageFullError)) throw error
    }
  )
}
