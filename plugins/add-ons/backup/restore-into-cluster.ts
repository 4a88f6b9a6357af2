import { BackedUpMetadata, checkName } from '../../../src/cluster/index.js'
import {
  BACKUP_CONTEXT_ID,
  builtInSchema,
  PreservedState,
  renameCheckpoint,
  restoreTarget,
  writeNote
} from '../../../src/eventstore/index.js'
import { reasonOf } from '../../../src/kernel/index.js'
import { removeSegments, type SegmentDirectory } from '../../../src/storage/index.js'
import { BackupFileRestorer, type RestoreOptions } from './backup-file-restorer.js'

/**
 * Restores contexts from a backup as preserved stores on a node. This is safe while the node is running, because the node ignores a
 * restored store until a context with that name is created. Returns the new name of each context and whether it is a DCB context.
 */
export async function restoreIntoCluster(
  options: RestoreOptions
): Promise<{ readonly name: string; readonly dcb: boolean }[]> {
  const { manifest, names, fs, target } = options
  const files = new BackupFileRestorer(options)
  const { contexts } = new BackedUpMetadata(manifest.admin).state
  const stores = files.contexts.map(saved => {
    const name = names.get(saved.name)!
    checkName(name)
    const directory = restoreTarget({ directory: target.directories.events }, name)
    const location = { fs, directory, suffix: target.suffix }
    const dcb = contexts.find(({ group }) => group === saved.group)?.dcb === true
    return { name, dcb, saved, location, store: new PreservedState(location) }
  })
  const lowerCase = stores.map(({ name }) => name.toLowerCase())
  const ambiguous = stores.find((_, i) => lowerCase.indexOf(lowerCase[i]!) !== i)
  if (ambiguous !== undefined)
    throw new Error(
      `${ambiguous.name} differs from another context only in case, so the two could share a directory. Nothing was written. Restore and create them one at a time, with --context`
    )
  const { events } = target.directories
  if (!(await fs.exists(events)))
    throw new Error(
      `${events} does not exist. Nothing was written. Run this command in the node's working directory, with the same properties that you use to start the node`
    )
  for (const { store, location } of stores)
    if (await store.isComplete())
      throw new Error(
        `${location.directory} already contains a restored context. Nothing was written. Create that context with register-context, or move the directory elsewhere`
      )
  await files.verify()
  const free = await fs.freeBytes(events)
  if (free - files.bytes < target.freeBytesMin)
    throw new Error(
      `Not enough disk space in ${events}: ${free} bytes are free and the restore needs ${files.bytes}, which would leave too little free space for the node. Nothing was written. Free up some space`
    )
  const write = async ({ name, dcb, saved, location, store }: (typeof stores)[number]) => {
    const { position } = saved
    const checkpoint = renameCheckpoint(saved.checkpoint, saved.name, name)
    await removeFiles(location)
    await files.copyEvents(saved, location.directory)
    await files.copyIndexes(saved, location.directory)
    await writeNote(location, { reason: 'restored', context: name, atMs: manifest.takenAtMs })
    const segments = saved.segments.map(({ summary }) => summary)
    const logEnd = { index: position.index, term: position.term }
    await store.write(
      { contextId: BACKUP_CONTEXT_ID, dcb, position, checkpoint, logEnd, segments },
      { keys: files.keys(saved) }
    )
  }
  for (const [i, current] of stores.entries())
    await write(current).catch(async (error: unknown) => {
      // No erasure would reach these files. The complete stores stay, because the node may already be using them.
      if (!(await current.store.isComplete())) await removeFiles(current.location)
      if (i === 0) throw error
      const [done, rest] = [stores.slice(0, i), stores.slice(i)].map(some => some.map(({ name }) => name))
      throw new Error(
        `${reasonOf(error)}. The files of ${done} are restored. To continue, use --context ${rest}`
      )
    })
  return stores
}

async function removeFiles(location: SegmentDirectory): Promise<void> {
  await builtInSchema().removeFiles(location)
  await removeSegments(location, { kind: 'ordered' })
}
