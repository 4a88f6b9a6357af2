import { basename, dirname } from 'node:path'
import { reasonOf } from '../../../src/kernel/index.js'
import { hasManifest, INCOMPLETE_FILE } from './manifest.js'
import { type BackupRepository, skipUnreadable } from './repository/backup-repository.js'
import { BLOCKS_DIRECTORY } from './repository/block-pool.js'

/**
 * Deletes a backup in any state, with the blocks that only it needs, or leftovers that a listing shows. It is safe beside a running backup,
 * and can be repeated after a failure. Throws, and changes nothing, if `directory` is neither.
 */
export async function deleteBackup(repository: BackupRepository, directory: string): Promise<void> {
  const isPool = repository.isRemote && basename(dirname(directory)) === BLOCKS_DIRECTORY
  const names = isPool ? [] : await repository.list(directory)
  const leftovers = await repository.listLeftovers?.(
    dirname(isPool ? dirname(directory) : directory),
    new Set()
  )
  if (
    !hasManifest(names) &&
    !names.includes(INCOMPLETE_FILE) &&
    !leftovers?.some(other => other.directory === directory)
  )
    throw new Error(
      `${directory} is not a backup. Nothing was deleted. Specify one that "myelin backup list" shows`
    )
  const header = isPool ? undefined : await repository.header(directory).catch(skipUnreadable)
  // Another program may have a file that is named like a manifest.
  if (!repository.isRemote && header === undefined && !names.includes(INCOMPLETE_FILE))
    throw new Error(
      `${directory} is not a readable backup. Nothing was deleted. If it was one, remove the directory yourself`
    )
  const owner = header?.owner ?? (await repository.incompleteOwner(directory))
  let isRemoved = false
  const remove = async () => {
    if (isPool) return
    await repository.remove(directory, owner)
    isRemoved = true
  }
  await (repository.altering?.([directory], false, remove) ?? remove()).catch((error: unknown) => {
    if (!isRemoved) throw error
    // Refusing at the start would leave no way to delete two backups whose key is lost.
    throw new Error(
      `${directory} is no longer a backup, but its blocks remain until you fix the following and run the command again: ${reasonOf(error)}`
    )
  })
}
