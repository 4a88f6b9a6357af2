import { checkName, SavedCluster } from '../../src/cluster/index.js'
import { FROM_BACKUP, PreservedFolder } from '../../src/eventstore/index.js'
import { removeSegments } from '../../src/storage/index.js'
import { RestoredFiles, type RestoreOptions } from './restored-files.js'

/**
 * Writes contexts of a backup as preserved event stores of a node, which may be running: it looks at them only when a context of that name
 * is created. Returns the new names and their kinds.
 */
export async function restoreIntoCluster(
  options: RestoreOptions
): Promise<{ readonly name: string; readonly dcb: boolean }[]> {
  const { manifest, names, fs, target } = options
  const files = new RestoredFiles(options)
  const { contexts } = new SavedCluster(manifest.admin).state
  const stores = files.contexts.map(saved => {
    const name = names.get(saved.name)!
    checkName(name)
    const place = { fs, directory: files.places.restored(name), suffix: files.suffix }
    const dcb = contexts.find(({ group }) => group === saved.group)?.dcb === true
    return { name, dcb, saved, place, folder: new PreservedFolder(place) }
  })
  const { events } = target.directories
  if (!(await fs.exists(events)))
    throw new Error(
      `There is no ${events}. Nothing was written. Run this in the directory of the node, with the properties of its start`
    )
  for (const { folder, place } of stores)
    if (await folder.isComplete())
      throw new Error(
        `${place.directory} holds a restored context already. Nothing was written. Create that context, or move the directory away`
      )
  await files.refuseDamage()
  const free = await fs.freeBytes(events)
  if (free - files.bytes < target.freeBytesMin)
    throw new Error(
      `The disk of ${events} has ${free} bytes free, and the restore needs ${files.bytes}, which leaves the node too little. Nothing was written: free some space`
    )
  for (const { dcb, saved, place, folder } of stores) {
    const { position, checkpoint } = saved
    await removeSegments(place, { kind: 'ordered' })
    await files.copyEvents(saved, place.directory)
    const segments = saved.segments.map(({ summary }) => summary)
    const logEnd = { index: position.index, term: position.term }
    await folder.write(
      { contextId: FROM_BACKUP, dcb, position, checkpoint, logEnd, segments },
      { keys: files.keys(saved) }
    )
  }
  return stores
}
