import { realpath } from 'node:fs/promises'
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { reasonOf } from '../../../src/kernel/index.js'
import { BadRequest } from '../../../src/wire/index.js'
import { disk } from '../files.js'
import { INCOMPLETE_FILE, MANIFEST_FILES } from '../manifest.js'
import type { NodeDirectories } from '../node-directories.js'

const RESERVED: readonly string[] = [INCOMPLETE_FILE, ...MANIFEST_FILES]

/**
 * The real path for a backup that a caller has named, relative to `location` or absolute. Throws a BadRequest unless it is below
 * `location`, and new, empty or an interrupted backup. Writes nothing.
 */
export async function targetFolder(name: string, location: string, own: NodeDirectories): Promise<string> {
  const root = await withoutLinks(location)
  const folder = await withoutLinks(resolve(root, name))
  if (folder === root || !isWithin(folder, root))
    throw new BadRequest(
      `${name} is not below ${root}. Name a folder there, or change axoniq.axonserver.controldb-backup-location`
    )
  // Such a name would make the folder above it look like a backup.
  const reserved = relative(root, folder)
    .split(sep)
    .find(part => RESERVED.includes(part.toLowerCase()))
  if (reserved !== undefined)
    throw new BadRequest(
      `Backups have a file of their own named ${reserved}: choose another name than ${name}`
    )
  for (const used of await Promise.all([own.events, own.state, own.journal].map(withoutLinks)))
    if (isWithin(folder, used) && !isWithin(root, used))
      throw new BadRequest(`${name} is in ${used}, where the node keeps its own data: name another folder`)
  for (let parent = dirname(folder); parent !== root; parent = dirname(parent))
    if ((await disk.list(parent)).some(file => file === INCOMPLETE_FILE || file === MANIFEST_FILES[0]))
      throw new BadRequest(`${name} is inside the backup ${parent}: name a folder beside it`)
  const files = await disk.list(folder)
  const isFree = (await disk.isDirectory(folder)) ? files.length === 0 : !(await disk.exists(folder))
  if (isFree || files.includes(INCOMPLETE_FILE)) return folder
  const content = files.includes(MANIFEST_FILES[0])
    ? 'a complete backup, which is never changed'
    : 'other data'
  throw new BadRequest(`${folder} holds ${content}: name a new folder`, 409)
}

/** Resolves the symbolic links in the part of the path that exists. */
async function withoutLinks(path: string): Promise<string> {
  try {
    return await realpath(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' && dirname(path) !== path)
      return join(await withoutLinks(dirname(path)), basename(path))
    throw new BadRequest(`The folder cannot be used (${reasonOf(error)}): name another one`)
  }
}

function isWithin(path: string, directory: string): boolean {
  const way = relative(directory, path)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}
