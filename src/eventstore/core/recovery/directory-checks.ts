import { dirname } from 'node:path'
import { type FileSystem, REPLACE_ADVICE, StorageCorruptionError } from '../../../storage/index.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'
import { type ContextDirectories, generationOf } from '../context-directories.js'
import type { ContextDefinition } from '../event-store-options.js'
import type { Sequencer } from '../ports.js'
import { PreservedFolder } from '../preserved/preserved-folder.js'
import { LABEL_FILE } from '../removal/replica-label.js'
import { unknownEvents } from './take-over.js'

export interface UnknownDirectoryOptions {
  readonly fs: FileSystem
  readonly directories: ContextDirectories
  readonly sequencer: Pick<Sequencer, 'recoveredLog'>
  readonly checkpointer: Pick<Checkpointer, 'newest'>
  /** myelin.event.take-over-unknown */
  readonly takeOverUnknown?: boolean
}

/**
 * Finds the events of a context that is created again after state and journal were lost, and moves them to its directory. The lost
 * metadata counted the contexts of each name, so they may be in the directory of another generation, such as `orders.2`. Throws a
 * StorageCorruptionError, and changes nothing, if the context would otherwise begin empty beside them.
 */
export async function claimUnknownDirectory(
  { name, directory, group }: ContextDefinition,
  {
    fs,
    directories,
    sequencer: { recoveredLog: found },
    checkpointer,
    takeOverUnknown
  }: UnknownDirectoryOptions
): Promise<void> {
  const isNew = checkpointer.newest(group) === undefined && found?.lastIndex(group) === 0
  // A member of a larger group takes its events from the leader, never from a directory that it has found.
  if (!isNew || !found.isSingleMember({ index: 0, term: 0 })) return
  const own = await directories.of(directory)
  for (const other of await directories.allOf(name)) {
    if (!(await directories.holdsEvents(other))) continue
    if (other === own) return
    // An earlier generation is no sign of lost metadata: a deleted context may have left it.
    const isEarlier = generationOf(other) <= generationOf(own)
    if (isEarlier && (!takeOverUnknown || (await new PreservedFolder({ fs, directory: other }).isComplete())))
      return
    if (!takeOverUnknown) throw unknownEvents(other, name)
    if ((await fs.list(own)).length > 0)
      throw new StorageCorruptionError(
        `Both ${own} and ${other} have files of a context named ${name}; the higher number belongs to the later one. Nothing was changed. Stop this node, and move the directory that you do not want out of ${dirname(own)}`
      )
    await fs.removeIfEmpty(own)
    await fs.rename(other, own)
    await fs.syncDirectory(dirname(own))
    return
  }
}

/** For a directory that is missing or empty. Throws a StorageCorruptionError if the checkpoint of the context has events there. */
export function requireNoEvents(
  context: string,
  directory: string,
  { firstToken, nextToken }: { readonly firstToken: number; readonly nextToken: number }
): void {
  if (nextToken <= firstToken) return
  throw new StorageCorruptionError(
    `${directory} is missing or empty, but context ${context} has ${nextToken - firstToken} events there. Nothing was changed. If its volume is not mounted, mount it and restart this node. If the files are lost, restore this node from a backup. ${REPLACE_ADVICE}`
  )
}

/** The reason for leaving a directory alone that may be a bare mount point, and the way on. */
export function mayBeUnmounted(directory: string): string {
  return `${directory} is missing or empty. If its volume is not mounted, mount it. If the files are lost, create an empty file ${LABEL_FILE} there`
}
