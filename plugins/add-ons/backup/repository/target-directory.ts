import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { reasonOf } from '../../../../src/kernel/index.js'
import type { FileSystem } from '../../../../src/storage/index.js'
import { BadRequest } from '../../../../src/wire/index.js'
import { TEMPORARY_SUFFIX } from '../files.js'
import { INCOMPLETE_FILE, MANIFEST_FILES } from '../manifest.js'
import type { NodeDirectories } from '../node-directories.js'

const RESERVED: readonly string[] = [INCOMPLETE_FILE, INCOMPLETE_FILE + TEMPORARY_SUFFIX, ...MANIFEST_FILES]
/** The default location is the node's working directory, where a backup with such a name could keep the node from starting. */
const NODE_FILE = /^(config|log|plugins|secrets|security)$|\.(json|pid|properties|ya?ml)$/i

/**
 * Resolves the requested backup directory, which is absolute or relative to `location`, to a real path. Throws a BadRequest unless the
 * directory is inside `location` and is new, empty or an interrupted backup. Writes nothing.
 */
export async function resolveTargetDirectory(
  fs: FileSystem,
  name: string,
  location: string,
  own: NodeDirectories
): Promise<string> {
  const root = await resolveLinks(fs, location)
  const directory = await resolveLinks(fs, resolve(root, name))
  if (directory === root || !isWithin(directory, root))
    throw new BadRequest(
      `${name} is not inside ${root}. Choose a directory there, or change axoniq.axonserver.controldb-backup-location`
    )
  // A reserved name would make the parent directory look like a backup.
  const reserved = relative(root, directory)
    .split(sep)
    .find(component => RESERVED.includes(component.toLowerCase()))
  if (reserved !== undefined)
    throw new BadRequest(
      `${name} contains ${reserved}, which is reserved for a file of the backup format: choose another name`
    )
  const [top = ''] = relative(root, directory).split(sep)
  if (NODE_FILE.test(top))
    throw new BadRequest(`${top} is reserved for the node's own files: choose another name`)
  for (const used of await Promise.all(
    [own.events, own.state, own.journal].map(path => resolveLinks(fs, path))
  ))
    if (isWithin(directory, used) && !isWithin(root, used))
      throw new BadRequest(
        `${name} is inside ${used}, where the node stores its own data: choose another directory`
      )
  for (let parent = dirname(directory); parent !== root; parent = dirname(parent))
    if ((await fs.list(parent)).some(file => file === INCOMPLETE_FILE || file === MANIFEST_FILES[0]))
      throw new BadRequest(`${name} is inside the backup ${parent}: choose a directory outside it`)
  const files = (await fs.list(directory)).filter(file => file !== INCOMPLETE_FILE + TEMPORARY_SUFFIX)
  const isFree = (await fs.isDirectory(directory)) ? files.length === 0 : !(await fs.exists(directory))
  if (isFree || files.includes(INCOMPLETE_FILE)) return directory
  const content = files.includes(MANIFEST_FILES[0])
    ? 'a complete backup, which is never overwritten'
    : 'other data'
  throw new BadRequest(`${directory} already contains ${content}: choose a new directory`, 409)
}

/** Resolves the symbolic links in the longest prefix of `path` that exists. */
async function resolveLinks(fs: FileSystem, path: string): Promise<string> {
  if (fs.realPath === undefined) return path
  const real = await fs.realPath(path).catch((error: unknown) => {
    throw new BadRequest(`The directory cannot be used (${reasonOf(error)}): choose another one`)
  })
  if (real !== undefined || dirname(path) === path) return real ?? path
  return join(await resolveLinks(fs, dirname(path)), basename(path))
}

function isWithin(path: string, parent: string): boolean {
  const relativePath = relative(parent, path)
  return relativePath.split(sep)[0] !== '..' && !isAbsolute(relativePath)
}
