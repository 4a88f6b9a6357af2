import { dirname, join } from 'node:path'
import {
  ADMIN_GROUP,
  BackedUpMetadata,
  type NodeDescription,
  toSingleNodePosition
} from '../../../src/cluster/index.js'
import {
  builtInSchema,
  type GroupCheckpoint,
  renameCheckpoint,
  StateImport
} from '../../../src/eventstore/index.js'
import {
  type FileSystem,
  type KeyValueStore,
  parseSegmentFileName,
  withFile
} from '../../../src/storage/index.js'
import { BackupFileRestorer, type RestoreOptions, type RestoreTarget } from './backup-file-restorer.js'
import { removeTree, sizeOf, writeFile } from './files.js'

/** Follows the name of each event file until the restore is complete. A cleanup can thus tell them from files that an operator has copied. */
const PARTIAL_SUFFIX = '.restoring'

export interface ClusterRestoreOptions extends RestoreOptions {
  /** The state store of the node. It must not be open yet. */
  readonly store: KeyValueStore
  /**
   * The node to restore to. The tags and journal ID are filled in when the node first starts. The name and address must already be correct,
   * because other nodes may join during that first start.
   */
  readonly node: NodeDescription
  readonly randomId: () => string
}

/**
 * Restores a backup into the empty directories of a node, which becomes the only member of a new cluster. Throws before writing anything if
 * the node already has data or a file in a directory is corrupt. After any other failure, such as of a download, it removes what it wrote.
 */
export async function restoreAsNewCluster(options: ClusterRestoreOptions): Promise<void> {
  const { manifest, names, fs, store, node, randomId, target } = options
  const { restoringFile, state } = target.directories
  const files = new BackupFileRestorer(options)
  const stateImport = new StateImport(store)
  const configuration = new BackedUpMetadata(manifest.admin).toSingleNode({
    backup: manifest,
    cluster: randomId(),
    node,
    names
  })
  await rejectExistingData(options)
  await files.verify()
  let ownsStore = false
  try {
    await fs.createDirectory(dirname(restoringFile))
    await writeFile(fs, restoringFile, [])
    await fs.syncDirectory(dirname(restoringFile))
    // Opening creates files, which would pass for the data of a node if the marker were not there yet.
    await stateImport.open()
    ownsStore = true
    const groups = new Map<number, GroupCheckpoint>()
    groups.set(ADMIN_GROUP, {
      position: toSingleNodePosition(manifest.admin.position, node.name),
      payload: configuration
    })
    const contexts = configuration.contexts.map(record => ({
      ...record,
      saved: files.contexts.find(({ group }) => group === record.group)!
    }))
    const copyFiles = async () => {
      for (const { saved, directory } of contexts) {
        const destination = await files.contextDirectories.resolve(directory)
        await files.copyEvents(saved, destination, target.suffix + PARTIAL_SUFFIX)
        await files.copyIndexes(saved, destination)
      }
    }
    const importState = async () => {
      for (const { saved, name, group, contextId } of contexts) {
        for await (const items of files.keys(saved)) await stateImport.addKeys(contextId, items)
        const summaries = saved.segments.map(({ summary }) => summary)
        await stateImport.addSegments(
          contextId,
          summaries.filter(({ segment }) => segment < saved.checkpoint.segments.segment)
        )
        groups.set(group, {
          position: toSingleNodePosition(saved.position, node.name),
          payload: renameCheckpoint(saved.checkpoint, saved.name, name)
        })
      }
    }
    await files.overlap(copyFiles, importState)
    await stateImport.finish(groups)
  } catch (error) {
    await store.close()
    // If this fails too, the marker stays, and keeps the node from starting.
    if (ownsStore || (await fs.list(state)).length === 0)
      await discardPartialRestore(fs, target).catch(() => {})
    throw error
  }
  await store.close()
  await withFile(fs, restoringFile, 'write', async file => {
    await file.write([Buffer.from('copied\n')], 0)
    await file.sync()
  })
  await finishRestore(fs, target)
}

/** Finishes an interrupted restore that had copied everything, and undoes any other. Throws rather than lose event files from elsewhere. */
export async function resolveInterruptedRestore(fs: FileSystem, target: RestoreTarget): Promise<void> {
  if ((await sizeOf(fs, target.directories.restoringFile)) > 0) await finishRestore(fs, target)
  else await discardPartialRestore(fs, target)
}

/** Gives the event files their final names, and removes the marker. */
async function finishRestore(fs: FileSystem, target: RestoreTarget): Promise<void> {
  const { restoringFile } = target.directories
  for (const [directory, paths] of await findEventFiles(fs, target, PARTIAL_SUFFIX)) {
    for (const path of paths) {
      const finalPath = path.slice(0, -PARTIAL_SUFFIX.length)
      if (await fs.exists(finalPath))
        throw new Error(
          `The restore cannot finish, because something else has created ${finalPath}. Move it elsewhere, then run the restore again`
        )
      await fs.rename(path, finalPath)
    }
    await fs.syncDirectory(directory)
  }
  await fs.remove(restoringFile)
  await fs.syncDirectory(dirname(restoringFile))
}

/** Undoes an unfinished restore. Throws, and removes nothing, if the node has event files that may not be from that restore. */
async function discardPartialRestore(fs: FileSystem, target: RestoreTarget): Promise<void> {
  const { directories } = target
  const { restoringFile } = directories
  const others = [...(await findEventFiles(fs, target)).keys()]
  if (others.length > 0)
    throw new Error(
      `A restore into this node was interrupted, but the event files in ${others.join(', ')} may be the only copy of their events. Nothing was removed. Move them elsewhere, then run the restore again`
    )
  for (const [directory, paths] of await findEventFiles(fs, target, PARTIAL_SUFFIX)) {
    // The index files go first, because only the event files show which directories the restore has written to.
    await builtInSchema().removeFiles({ fs, directory, suffix: target.suffix })
    for (const path of paths) await fs.remove(path)
    await fs.syncDirectory(directory)
  }
  // The directory itself may be a link or a mount point.
  const state = (await fs.realPath?.(directories.state)) ?? directories.state
  const names = await fs.list(state)
  for (const name of names) await removeTree(fs, join(state, name))
  if (names.length > 0) await fs.syncDirectory(state)
  await fs.remove(restoringFile)
  await fs.syncDirectory(dirname(restoringFile))
}

async function rejectExistingData({ fs, target }: RestoreOptions): Promise<void> {
  const { state, journal } = target.directories
  const used: string[] = []
  for (const directory of [state, journal]) if ((await fs.list(directory)).length > 0) used.push(directory)
  for (const ending of ['', PARTIAL_SUFFIX]) used.push(...(await findEventFiles(fs, target, ending)).keys())
  if (used.length > 0)
    throw new Error(
      `This node already has data in ${used.join(', ')}. Nothing was written. Restore into a new directory, or stop the node and move its data elsewhere. To add a context to the existing cluster, use --into-cluster`
    )
}

/** Returns the paths of the node's event files that have `ending` after their usual name, by directory. */
async function findEventFiles(
  fs: FileSystem,
  { directories: { events }, suffix }: RestoreTarget,
  ending = ''
): Promise<Map<string, string[]>> {
  const paths: string[] = []
  for (const context of await fs.list(events))
    for (const name of await fs.list(join(events, context)))
      if (parseSegmentFileName(name, suffix + ending) !== undefined) paths.push(join(events, context, name))
  return Map.groupBy(paths, dirname)
}
