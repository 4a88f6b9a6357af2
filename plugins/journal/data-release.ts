import { join, resolve } from 'node:path'
import { type FileSystem, readFile, writeFileAndSync } from '../../src/storage/index.js'

/** Holds the version that last started on the data. It cannot collide with a context, whose name must start with a letter. */
const RELEASE_FILE = '_release'

export interface DataLocation {
  readonly fs: FileSystem
  /** The directory that holds the state store. */
  readonly control: string
  readonly journal: string
}

/** Throws if the node has data, and neither this release nor the previous one has started on it (ADR 51). Writes nothing. */
export async function rejectOutdatedData({ fs, control, journal }: DataLocation): Promise<void> {
  // What cannot be listed proves nothing here. If the node needs it, the code that opens it reports the error.
  const list = (directory: string) => fs.list(directory).catch((): string[] => [])
  const names = await list(control)
  if (names.includes(RELEASE_FILE)) return
  // A journal elsewhere can outlive the control directory, and the loss of the state store has an error of its own.
  if (resolve(journal, '..') !== resolve(control) && !names.includes('state')) return
  // A restore leaves neither a record nor a journal.
  if ((await list(journal)).some(name => name.endsWith('.journal')))
    throw new Error(
      `The data in ${control} has no file ${RELEASE_FILE}, so it predates Myelin 0.5, and this version cannot open it. Nothing was changed. Start the node with Myelin 0.5, wait until it is ready, and stop it. In a cluster, upgrade all nodes to 0.5 first (see docs/how-to/upgrade.md)`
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
