import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { reasonOf } from '../../../src/kernel/index.js'
import type { FileSystem } from '../../../src/storage/index.js'
import { BadRequest } from '../../../src/wire/index.js'
import { TEMPORARY } from '../files.js'
import { INCOMPLETE_FILE, MANIFEST_FILES } from '../manifest.js'
import type { NodeDirectories } from '../node-directories.js'

const RESERVED: readonly string[] = [INCOMPLETE_FILE, INCOMPLETE_FILE + TEMPORARY, ...MANIFEST_FILES]

/**
 * Resolves the requested backup directory, which is absolute or relative to `location`, to a real path. Throws a BadRequest unless the
 * directory is inside `location` and is new, empty or an interrupted backup. Writes nothing.
 */
export async function targetFolder(
  fs: FileSystem,
  name: string,
  location: string,
  own: NodeDirectories
): Promise<string> {
  const root = await withoutLinks(fs, location)
  const folder = await withoutLinks(fs, resolve(root, name))
  if (folder === root || !isWithin(folder, root))
    throw new BadRequest(
      `${name} is not inside ${root}. Choose a directory there, or change axoniq.axonserver.controldb-backup-location`
    )
  // A reserved name would make the parent directory look like a backup.
  const reserved = relative(root, folder)
    .split(sep)
    .find(part => RESERVED.includes(part.toLowerCase()))
  if (reserved !== undefined)
    throw new BadRequest(
      `${name} contains ${reserved}, which is reserved for a file of the backup format: choose another name`
    )
  for (const used of await Promise.all(
    [own.events, own.state, own.journal].map(path => withoutLinks(fs, path))
  ))
    if (isWithin(folder, used) && !isWithin(root, used))
      throw new BadRequest(
        `${name} is inside ${used}, where the node stores its own data: choose another directory`
      )
  for (let parent = dirname(folder); parent !== root; parent = dirname(parent))
    if ((await fs.list(parent)).some(file => file === INCOMPLETE_FILE || file === MANIFEST_FILES[0]))
      throw new BadRequest(`${name} is inside the backup ${parent}: choose a directory outside it`)
  const files = (await fs.list(folder)).filter(file => file !== INCOMPLETE_FILE + TEMPORARY)
  const isFree = (await fs.isDirectory(folder)) ? files.length === 0 : !(await fs.exists(folder))
  if (isFree || files.includes(INCOMPLETE_FILE)) return folder
  const content = files.includes(MANIFEST_FILES[0])
    ? 'a complete backup, which is never overwritten'
    : 'other data'
  throw new BadRequest(`${folder} already contains ${content}: choose a new directory`, 409)
}

/** Resolves the symbolic links in the longest prefix of `path` that exists. */
async function withoutLinks(fs: FileSystem, path: string): Promise<string> {
  if (fs.realPath === undefined) return path
  const real = await fs.realPath(path).catch((error: unknown) => {
    throw new BadRequest(`The directory cannot be used (${reasonOf(error)}): choose another one`)
  })
  if (real !== undefined || dirname(path) === path) return real ?? path
  return join(await withoutLinks(fs, dirname(path)), basename(path))
}

function isWithin(path: string, directory: string): boolean {
  const way = relative(directory, path)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}
