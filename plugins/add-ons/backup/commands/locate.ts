import { all, type Kernel } from '../../../../src/kernel/index.js'
import { NodeFileSystem, ObjectStore } from '../../../../src/storage/index.js'
import { openLatest } from '../latest.js'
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
  prepareKernel: () => Promise<Kernel>,
  warn: (text: string) => void
): Promise<OpenedBackup> {
  const storage = await locate(operand, prepareKernel)
  const { location } = storage
  return isLatest
    ? openLatest(storage, location, warn)
    : openBackup(repositoryOf(storage, location), location)
}
