import { dirname } from 'node:path'
import { REPLACE_NODE_ADVICE, StorageCorruptionError } from '../../../storage/index.js'
import { type Checkpointer, LOG_START } from '../../core/checkpointer.js'
import type { ContextDefinition, CoreDeps, CoreOptions } from '../../core/event-store-options.js'
import {
  type ContextDirectories,
  directoryGeneration,
  listGenerations
} from '../directory/context-directories.js'
import { PreservedState } from '../directory/preserved-state.js'
import { LABEL_FILE, readLabel } from '../directory/replica-label.js'
import { unknownEventsError } from './event-recovery.js'

export interface UnknownDirectoryOptions extends CoreDeps, Pick<CoreOptions, 'takeOverUnknown'> {
  readonly directories: ContextDirectories
  readonly checkpointer: Checkpointer
}

/**
 * Handles a context that is recreated after the state store and the journal were lost: finds its old events, and moves them to its
 * directory. The generation counter was lost too, so the events may be in the directory of another generation, such as `orders.2`. If the
 * events exist but cannot be adopted, throws a StorageCorruptionError and changes nothing. Otherwise the context would start without them.
 */
export async function adoptOrphanedDirectory(
  { name, directory, group }: ContextDefinition,
  { fs, directories, sequencer: { recoveredLog }, checkpointer, takeOverUnknown }: UnknownDirectoryOptions
): Promise<void> {
  const isNew = checkpointer.newest(group) === undefined && recoveredLog?.lastIndex(group) === 0
  // A member of a multi-node group gets its events from the leader, never from a directory that it finds on disk.
  if (!isNew || !recoveredLog.isSingleMember(LOG_START)) return
  const own = await directories.resolve(directory)
  for (const other of await listGenerations({ fs, directory: dirname(own) }, name)) {
    if (!(await directories.holdsEvents(other))) continue
    const owner = (await readLabel({ fs, directory: other }))?.name ?? name
    if (owner !== name && other !== own) continue
    if (owner !== name)
      throw new StorageCorruptionError(
        `${own} has the events of context ${owner}, which has had the name ${name} before a switch-over. Nothing was changed. Stop this node, and give each directory in ${dirname(own)} the name that its ${LABEL_FILE} states`
      )
    if (other === own) return
    // A directory of an earlier generation does not imply lost metadata, because a deleted context may have left it behind.
    const isEarlier = directoryGeneration(other) <= directoryGeneration(own)
    if (isEarlier && (!takeOverUnknown || (await new PreservedState({ fs, directory: other }).isComplete())))
      return
    if (!takeOverUnknown) throw unknownEventsError(other, name)
    if ((await fs.list(own)).length > 0)
      throw new StorageCorruptionError(
        `Both ${own} and ${other} contain files of a context named ${name}; the directory with the higher number is the newer one. Nothing was changed. Stop this node, and move the unwanted directory out of ${dirname(own)}`
      )
    await fs.removeIfEmpty(own)
    await fs.rename(other, own)
    await fs.syncDirectory(dirname(own))
    return
  }
}

/** Returns whether a replica has a state or a log entry. Its checkpoint alone proves neither, because it may hold only the membership. */
export function hasReceivedData(
  { checkpointer, sequencer }: Pick<UnknownDirectoryOptions, 'checkpointer' | 'sequencer'>,
  { group }: Pick<ContextDefinition, 'group'>
): boolean {
  return Boolean(checkpointer.newest(group)?.position.index || sequencer.recoveredLog?.lastIndex(group))
}

/** Throws a StorageCorruptionError if a context's checkpoint has events. Call it when the context's directory is missing or empty. */
export function requireEmptyCheckpoint(
  context: string,
  directory: string,
  { firstToken, nextToken }: { readonly firstToken: number; readonly nextToken: number }
): void {
  if (nextToken <= firstToken) return
  throw new StorageCorruptionError(
    `${directory} is missing or empty, but context ${context} should have ${nextToken - firstToken} events there. Nothing was changed. If its volume is not mounted, mount it and restart this node. If the files are lost, restore this node from a backup. ${REPLACE_NODE_ADVICE}`
  )
}

/** Returns the error message, including the remedy, for a directory that may be an unmounted volume. */
export function missingDirectoryMessage(directory: string): string {
  return `${directory} is missing or empty. If its volume is not mounted, mount it. If the files are lost, create an empty file named ${LABEL_FILE} in that directory`
}
