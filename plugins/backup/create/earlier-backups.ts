import { dirname, join } from 'node:path'
import { type FileSystem, readFile } from '../../../src/storage/index.js'
import { hasSymbolicLink, removeTree, replaceFile, TEMPORARY_SUFFIX } from '../files.js'
import { CONTEXTS_DIRECTORY, INCOMPLETE_FILE, MANIFEST_FILES, type Manifest } from '../manifest.js'
import { openBackup } from '../verify.js'

export interface Backup {
  readonly directory: string
  readonly manifest: Manifest
}

/**
 * Yields the backups that belong to `owner` and have the same parent as `directory`, in no particular order. A backup whose creation or
 * removal was interrupted has no manifest. The path `directory` must contain no symbolic links. Skips entries that are symbolic links or
 * cannot be read as backups.
 */
export async function* readEarlierBackups(
  fs: FileSystem,
  directory: string,
  owner: string
): AsyncGenerator<{ readonly directory: string; readonly manifest?: Manifest }> {
  for (const name of await fs.list(dirname(directory))) {
    const other = join(dirname(directory), name)
    if (other === directory || (await hasSymbolicLink(fs, other))) continue
    const manifest = (await openBackup(fs, other).catch(() => undefined))?.manifest
    if (manifest?.owner === owner) yield { directory: other, manifest }
    else if ((await readIncompleteOwner(fs, other)) === owner) yield { directory: other }
  }
}

/** Returns the owner of an incomplete backup, or an empty string for any other directory. */
export function readIncompleteOwner(fs: FileSystem, directory: string): Promise<string> {
  return readFile(fs, join(directory, INCOMPLETE_FILE)).then(String, () => '')
}

/** Durably marks a backup as incomplete. The marker is created atomically, so a crash cannot leave a marker without an owner. */
export async function markIncomplete(fs: FileSystem, directory: string, owner: string): Promise<void> {
  if ((await readIncompleteOwner(fs, directory)) === owner) await fs.syncDirectory(directory)
  else await replaceFile(fs, join(directory, INCOMPLETE_FILE), owner)
}

/**
 * Removes a backup. The `incomplete` marker is deleted last, so that a later run can finish an interrupted removal. Unrelated files next to
 * the manifest are left alone.
 */
export async function removeBackup(fs: FileSystem, directory: string, owner: string): Promise<void> {
  await markIncomplete(fs, directory, owner)
  const temporary = [...MANIFEST_FILES, INCOMPLETE_FILE].map(name => name + TEMPORARY_SUFFIX)
  for (const name of [...MANIFEST_FILES, CONTEXTS_DIRECTORY, ...temporary])
    await removeTree(fs, join(directory, name))
  await fs.syncDirectory(directory)
  await fs.remove(join(directory, INCOMPLETE_FILE))
  await fs.syncDirectory(directory)
  await fs.removeIfEmpty(directory)
}
