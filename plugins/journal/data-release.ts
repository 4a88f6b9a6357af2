import { join, resolve } from 'node:path'
import { type FileSystem, parseSegmentFileName, readFile, writeFileAndSync } from '../../src/storage/index.js'

/** Holds the version that last started on the data. It cannot collide with a context, whose name must start with a letter. */
const RELEASE_FILE = '_release'
/** Release 0.4 has no such file, but is the first to write these: one beside the state store, and one beside each context's events. */
const BACKUP_TIMES_FILE = '_backup-times.json'
const LABEL_FILE = 'replica.json'

export interface DataLocation {
  readonly fs: FileSystem
  /** The directory that holds the state store. */
  readonly control: string
  readonly journal: string
  /** The root of the event storage, and the suffix of its event files. */
  readonly events: string
  readonly suffix: string
}

/**
 * Throws if the node stores events, and neither this release nor the previous one has started on them (ADR 51). Writes nothing. Data
 * without a journal passes, because that is what a restore leaves.
 */
export async function rejectOutdatedData({
  fs,
  control,
  journal,
  events,
  suffix
}: DataLocation): Promise<void> {
  // What cannot be listed proves nothing here. If the node needs it, the code that opens it reports the error.
  const list = (directory: string) => fs.list(directory).catch((): string[] => [])
  if ((await list(control)).some(name => name === RELEASE_FILE || name === BACKUP_TIMES_FILE)) return
  // Release 0.4 leaves neither file on a single node that dates from 0.1, whose journal was outside the control directory.
  if (resolve(journal, '..') !== resolve(control)) return
  if (!(await list(journal)).some(name => name.endsWith('.journal'))) return
  let hasEvents = false
  for (const directory of await list(events)) {
    const names = await list(join(events, directory))
    if (names.includes(LABEL_FILE)) return
    hasEvents ||= names.some(name => parseSegmentFileName(name, suffix) !== undefined)
  }
  if (hasEvents)
    throw new Error(
      `The data in ${control} was written by Myelin 0.3 or earlier, and this version opens only the data of 0.4 and later. Nothing was changed. Start the node with Myelin 0.4, wait until it is ready, and stop it. In a cluster, upgrade all nodes to 0.4 first (see docs/how-to/upgrade.md)`
    )
}

/** Durably records that `version` has started on the data. Call it before the journal is created. */
export async function recordRelease({ fs, control }: DataLocation, version: string): Promise<void> {
  const path = join(control, RELEASE_FILE)
  const content = Buffer.from(`${version}\n`)
  if ((await fs.exists(path)) && content.equals(await readFile(fs, path))) return
  await fs.createDirectory(control)
  await writeFileAndSync(fs, path, [content])
  await fs.syncDirectory(control)
}
