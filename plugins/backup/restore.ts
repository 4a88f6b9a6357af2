import { dirname, join } from 'node:path'
import {
  ADMIN_GROUP,
  BackedUpMetadata,
  type NodeDescription,
  toSingleNodePosition
} from '../../src/cluster/index.js'
import { type GroupCheckpoint, renameCheckpoint, StateImport } from '../../src/eventstore/index.js'
import {
  type FileSystem,
  type KeyValueStore,
  parseSegmentFileName,
  unlinkEventFile
} from '../../src/storage/index.js'
import { BackupFileRestorer, type RestoreOptions, type RestoreTarget } from './backup-file-restorer.js'
import { removeTree, writeFile } from './files.js'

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
  const { manifest, names, fs, store, node, randomId } = options
  const { restoringFile } = options.target.directories
  const files = new BackupFileRestorer(options)
  const stateImport = new StateImport(store)
  const configuration = new BackedUpMetadata(manifest.admin).toSingleNode({
    cluster: randomId(),
    node,
    names
  })
  await rejectExistingData(options, files)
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
    for (const { name, group, contextId, directory } of configuration.contexts) {
      const saved = files.contexts.find(context => context.group === group)!
      await files.copyEvents(saved, await files.contextDirectories.resolve(directory))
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
    await stateImport.finish(groups)
  } catch (error) {
    await store.close()
    // If this fails too, the marker stays, and keeps the node from starting.
    if (ownsStore) await discardPartialRestore(fs, options.target).catch(() => {})
    throw error
  }
  await store.close()
  await fs.remove(restoringFile)
  await fs.syncDirectory(dirname(restoringFile))
}

/** Undoes an unfinished restore. These files all came from the backup: a restore begins only without them, and no node starts meanwhile. */
export async function discardPartialRestore(
  fs: FileSystem,
  { directories, suffix }: RestoreTarget
): Promise<void> {
  const { events, restoringFile } = directories
  for (const context of await fs.list(events)) {
    const directory = join(events, context)
    const segments = (await fs.list(directory)).filter(
      name => parseSegmentFileName(name, suffix) !== undefined
    )
    for (const name of segments) await unlinkEventFile(fs, join(directory, name), { kind: 'ordered' })
    if (segments.length > 0) await fs.syncDirectory(directory)
  }
  // The directory itself may be a link or a mount point.
  const state = (await fs.realPath?.(directories.state)) ?? directories.state
  const names = await fs.list(state)
  for (const name of names) await removeTree(fs, join(state, name))
  if (names.length > 0) await fs.syncDirectory(state)
  await fs.remove(restoringFile)
  await fs.syncDirectory(dirname(restoringFile))
}

async function rejectExistingData({ fs, target }: RestoreOptions, files: BackupFileRestorer): Promise<void> {
  const { events, state, journal } = target.directories
  const used: string[] = []
  for (const directory of [state, journal]) if ((await fs.list(directory)).length > 0) used.push(directory)
  for (const name of await fs.list(events))
    if (await files.contextDirectories.holdsEvents(join(events, name))) used.push(join(events, name))
  if (used.length > 0)
    throw new Error(
      `This node already has data in ${used.join(', ')}. Nothing was written. Restore into a new directory, or stop the node and move its data elsewhere. To add a context to the existing cluster, use --into-cluster`
    )
}
