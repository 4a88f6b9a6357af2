import { basename, dirname, join } from 'node:path'
import { type FileSystem, parseSegmentFileName } from '../../storage/index.js'

/** Below the directory of a context. Operators copy event files of a backup there. */
const RESTORED = 'restored'
const BACKUP_SUFFIX = '.events'

/**
 * Event files on this node that may stand for dropped segments: those from a backup, and those that were set aside when another node
 * continued the context alone.
 */
export async function spareFiles({
  fs,
  directory,
  suffix
}: {
  readonly fs: FileSystem
  readonly directory: string
  readonly suffix: string
}): Promise<{ readonly segment: number; readonly path: string }[]> {
  const parent = dirname(directory)
  const setAside = (await fs.list(parent)).filter(name =>
    name.startsWith(`${basename(directory)}.superseded-`)
  )
  const files = []
  for (const folder of [join(directory, RESTORED), ...setAside.map(name => join(parent, name))]) {
    for (const name of await fs.list(folder)) {
      const segment = parseSegmentFileName(name, suffix) ?? parseSegmentFileName(name, BACKUP_SUFFIX)
      if (segment !== undefined) files.push({ segment, path: join(folder, name) })
    }
  }
  return files
}
