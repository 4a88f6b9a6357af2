import { dirname, join } from 'node:path'
import type { FileSystem } from '../../../src/storage/index.js'
import { hasSymbolicLink, readFile, removeTree, replaceFile, TEMPORARY } from '../files.js'
import { CONTEXTS_DIRECTORY, INCOMPLETE_FILE, MANIFEST_FILES, type Manifest } from '../manifest.js'
import { openBackup } from '../verify.js'

export interface Backup {
  readonly folder: string
  readonly manifest: Manifest
}

export interface EarlierBackups {
  /** The newest first. */
  readonly complete: readonly Backup[]
  /** Folders whose writing or removal was interrupted. */
  readonly interrupted: readonly string[]
}

/** Lists the backups of `owner` beside `folder`, a real path. Links, and folders that cannot be read as backups, are left out. */
export async function earlierBackups(fs: FileSystem, folder: string, owner: string): Promise<EarlierBackups> {
  const complete: Backup[] = []
  const interrupted: string[] = []
  for (const name of await fs.list(dirname(folder))) {
    const other = join(dirname(folder), name)
    if (other === folder || (await hasSymbolicLink(fs, other))) continue
    const manifest = (await openBackup(fs, other).catch(() => undefined))?.manifest
    if (manifest?.owner === owner) complete.push({ folder: other, manifest })
    else if ((await writerOf(fs, other)) === owner) interrupted.push(other)
  }
  return { complete: complete.sort((a, b) => b.manifest.takenAtMs - a.manifest.takenAtMs), interrupted }
}

/** The owner of an incomplete backup; empty for any other folder. */
export function writerOf(fs: FileSystem, folder: string): Promise<string> {
  return readFile(fs, join(folder, INCOMPLETE_FILE)).then(String, () => '')
}

/** Durable when it resolves. The marker appears in one step, so that a crash cannot leave a folder that has no owner. */
export async function markIncomplete(fs: FileSystem, folder: string, owner: string): Promise<void> {
  if ((await writerOf(fs, folder)) === owner) await fs.syncDirectory(folder)
  else await replaceFile(fs, join(folder, INCOMPLETE_FILE), owner)
}

/** The marker goes last, so that a later run finishes an interrupted removal. Files that somebody has put beside the manifest stay. */
export async function removeBackup(fs: FileSystem, folder: string, owner: string): Promise<void> {
  await markIncomplete(fs, folder, owner)
  for (const name of [...MANIFEST_FILES, CONTEXTS_DIRECTORY, INCOMPLETE_FILE + TEMPORARY])
    await removeTree(fs, join(folder, name))
  await fs.syncDirectory(folder)
  await fs.remove(join(folder, INCOMPLETE_FILE))
  await fs.syncDirectory(folder)
  await fs.removeIfEmpty(folder)
}
