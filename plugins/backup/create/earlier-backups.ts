import { readdir, readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { disk, writeAnew } from '../files.js'
import { INCOMPLETE_FILE, MANIFEST_FILES } from '../manifest.js'
import { openBackup } from '../verify.js'

export interface EarlierBackups {
  /** Folders, the newest first. */
  readonly complete: readonly string[]
  readonly interrupted: readonly string[]
}

/** The backups of `owner` beside `folder`. Links, and folders that cannot be read as backups, are left out. */
export async function earlierBackups(folder: string, owner: string): Promise<EarlierBackups> {
  const complete: { other: string; takenAtMs: number }[] = []
  const interrupted: string[] = []
  for (const entry of await readdir(dirname(folder), { withFileTypes: true })) {
    const other = join(dirname(folder), entry.name)
    if (!entry.isDirectory() || other === folder) continue
    const manifest = (await openBackup(other).catch(() => undefined))?.manifest
    if (manifest?.owner === owner) complete.push({ other, takenAtMs: manifest.takenAtMs })
    else if ((await writerOf(other)) === owner) interrupted.push(other)
  }
  return {
    complete: complete.sort((a, b) => b.takenAtMs - a.takenAtMs).map(({ other }) => other),
    interrupted
  }
}

/** The owner of an incomplete backup; empty for any other folder. */
export function writerOf(folder: string): Promise<string> {
  return readFile(join(folder, INCOMPLETE_FILE), 'utf8').catch(() => '')
}

export async function markIncomplete(folder: string, owner: string): Promise<void> {
  if ((await writerOf(folder)) === owner) return
  await writeAnew(join(folder, INCOMPLETE_FILE), [owner])
  await disk.syncDirectory(folder)
}

/** The mark goes last, so that a later run finishes an interrupted removal. Files that somebody has put beside the manifest stay. */
export async function removeBackup(folder: string, owner: string): Promise<void> {
  await markIncomplete(folder, owner)
  for (const name of [...MANIFEST_FILES, 'contexts', INCOMPLETE_FILE])
    await rm(join(folder, name), { recursive: true, force: true })
  await disk.removeIfEmpty(folder)
}
