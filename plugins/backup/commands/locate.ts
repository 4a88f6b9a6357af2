import { all, type Kernel } from '../../../src/kernel/index.js'
import { NodeFileSystem, ObjectStore } from '../../../src/storage/index.js'
import { BackupCatalog } from '../backup-catalog.js'
import { type BackupStorage, isUrl, parseBucketUrl, repositoryOf } from '../repository/locations.js'
import { type OpenedBackup, openBackup } from '../verify.js'

/** Loads the configuration and plugins of the node in the working directory, with `properties` as overrides. Does not start the plugins. */
export type PrepareKernel = (properties: readonly string[]) => Promise<Kernel>

/** Resolves a command's operand, which is a path or a URL. Only a URL needs the plugins. */
export async function locate(
  operand: string,
  prepareKernel: () => Promise<Kernel>
): Promise<BackupStorage & { readonly location: string }> {
  const fs = new NodeFileSystem()
  if (!isUrl(operand)) return { fs, location: operand }
  const location = parseBucketUrl(operand)
  const kernel = await prepareKernel()
  try {
    return { fs, location, objectStores: kernel.resolve(all(ObjectStore)) }
  } finally {
    await kernel.stop()
  }
}

/** Opens the backup that an operand names, or with `isLatest`, the newest current backup under it. */
export async function openOperand(
  operand: string,
  isLatest: boolean,
  prepareKernel: () => Promise<Kernel>
): Promise<OpenedBackup> {
  const storage = await locate(operand, prepareKernel)
  const repository = repositoryOf(storage, storage.location)
  return openBackup(repository, isLatest ? await findLatest(new BackupCatalog(storage)) : storage.location)
}

/** Refuses to guess, because restoring an older backup than necessary loses events without a sign. */
async function findLatest(catalog: BackupCatalog): Promise<string> {
  const { location, backups, isTruncated } = await catalog.list()
  const advice = `Choose one from: myelin backup list ${location}`
  const unreadable = backups.find(({ state }) => state === 'unreadable')
  if (isTruncated || unreadable !== undefined)
    throw new Error(
      `Cannot tell which backup is the newest: ${unreadable?.problem ?? 'there are too many entries'}. ${advice}`
    )
  const latest = backups.find(({ state }) => state === 'current')
  if (latest === undefined) throw new Error(`${location} has no current backup. ${advice}`)
  return latest.folder
}
