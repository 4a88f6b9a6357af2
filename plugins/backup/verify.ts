import { join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { builtInSchema, findInvalidKeys } from '../../src/eventstore/index.js'
import { reasonOf } from '../../src/kernel/index.js'
import { type FileSystem, readFile, verifySegment } from '../../src/storage/index.js'
import {
  hasSymbolicLink,
  readChunks,
  sha256OfChunks,
  sizeOf,
  type ThrottleHook,
  throttleChunks
} from './files.js'
import {
  type BackupFile,
  type ContextManifest,
  contextFiles,
  INCOMPLETE_FILE,
  MANIFEST_FILES,
  type Manifest,
  parseManifestFile,
  readManifestFile
} from './manifest.js'
import { validateManifest } from './validate-manifest.js'

/** A backup whose manifest has been read and validated. Its other files have not been checked. */
export interface OpenedBackup {
  readonly manifest: Manifest
  /** Problems with one of the two copies of the manifest. Empty if both are intact. */
  readonly problems: readonly string[]
}

/** Reads and validates the manifest. Throws if the backup is missing or incomplete, has no valid manifest, or is of an unsupported version. */
export async function openBackup(fs: FileSystem, directory: string): Promise<OpenedBackup> {
  if (!(await fs.exists(directory)))
    throw new Error(
      `The directory ${resolve(directory)} does not exist on this machine. Specify the full path, as printed by myelin backup create`
    )
  if (await fs.exists(join(directory, INCOMPLETE_FILE)))
    throw new Error(
      `The backup in ${directory} is incomplete. Run myelin backup create again to resume it, or use another backup`
    )
  return readManifests(fs, directory)
}

/** Reads a backup back before it is marked as complete, and makes the checks of `myelin backup verify`. Throws if one of them fails. */
export async function verifyNewBackup(fs: FileSystem, directory: string, pause: ThrottleHook): Promise<void> {
  const { manifest, problems } = await readManifests(fs, directory)
  const all = [...problems]
  for (const context of manifest.contexts)
    all.push(...(await verifyContextContent(fs, directory, context, pause)))
  if (all.length > 0) throw new Error(`Verification failed: ${all[0]}. Check the backup volume`)
}

async function readManifests(fs: FileSystem, directory: string): Promise<OpenedBackup> {
  const intact: { readonly bytes: Buffer; readonly manifest: Manifest }[] = []
  const problems: string[] = []
  for (const name of MANIFEST_FILES) {
    const path = join(directory, name)
    const bytes = await checkFileType(fs, directory, name)
      .then(problem => problem ?? readManifestFile(fs, path))
      .catch(error => unreadable(fs, path, error))
    if (typeof bytes === 'string') problems.push(`${name} ${bytes}`)
    // Skip a copy that is identical to the first, because a large manifest is expensive to parse.
    else if (!intact[0]?.bytes.equals(bytes)) {
      const parsed = parseManifestFile(bytes)
      if (typeof parsed === 'string') problems.push(`${name} ${parsed}`)
      else intact.push({ bytes, manifest: await validateManifest(parsed.json, directory) })
    }
  }
  const [manifest, copy] = intact.map(file => file.manifest)
  if (manifest === undefined)
    throw new Error(
      `${directory} is not a usable backup: ${problems.join(', and ')}. Specify another directory`
    )
  if (copy !== undefined && !isDeepStrictEqual(manifest, copy) && !isReductionOf(manifest, copy))
    throw new Error(
      `${MANIFEST_FILES.join(' and ')} in ${directory} come from different backups. Move one of the two files out of the directory, then verify the backup again`
    )
  return { manifest, problems }
}

/** The copies of a manifest differ in this way while pruning reduces the backup, or after it was interrupted. */
function isReductionOf(manifest: Manifest, copy: Manifest): boolean {
  return (
    manifest.owner === copy.owner &&
    manifest.takenAtMs === copy.takenAtMs &&
    (manifest.removedContexts?.length ?? 0) > (copy.removedContexts?.length ?? 0)
  )
}

/** Like `verifyContextFiles`, but also checks that the files contain the events and keys of a context, so that a node can open them. */
export async function verifyContextContent(
  fs: FileSystem,
  directory: string,
  context: ContextManifest,
  pause?: ThrottleHook
): Promise<string[]> {
  const problems = await verifyContextFiles(fs, directory, context, pause)
  if (problems.length > 0) return problems
  for (const { path, summary } of context.segments)
    await verifySegment(fs, join(directory, path), { ...summary, ...(pause && { beforeRead: pause }) }).catch(
      (error: unknown) =>
        problems.push(`${path} does not contain the events that the manifest describes (${reasonOf(error)})`)
    )
  const { keyKinds } = builtInSchema()
  for (const { path } of context.keys) {
    const problem = findInvalidKeys(await readFile(fs, join(directory, path)), keyKinds)
    if (problem !== undefined) problems.push(`${path} ${problem}`)
    await pause?.()
  }
  return problems
}

/** Verifies all files of a context, and returns a message for each file that is corrupt, missing or unreadable. */
export async function verifyContextFiles(
  fs: FileSystem,
  directory: string,
  context: ContextManifest,
  pause?: ThrottleHook
): Promise<string[]> {
  const problems: string[] = []
  for (const file of contextFiles(context)) {
    const problem = await verifyBackupFile(fs, directory, file, pause)
    if (problem !== undefined) problems.push(`${file.path} ${problem}`)
  }
  return problems
}

/** Verifies the size and checksum of a file. Returns a description of the problem, or undefined if the file is intact. */
export async function verifyBackupFile(
  fs: FileSystem,
  directory: string,
  file: BackupFile,
  pause?: ThrottleHook
): Promise<string | undefined> {
  const path = join(directory, file.path)
  try {
    const problem = await checkFileType(fs, directory, file.path)
    if (problem !== undefined) return problem
    const size = await sizeOf(fs, path)
    if (size !== file.bytes) return `has ${size} bytes instead of ${file.bytes}`
    const sha256 = await sha256OfChunks(throttleChunks(readChunks(fs, path, size), pause))
    return sha256 === file.sha256 ? undefined : 'does not match its checksum: it was modified or replaced'
  } catch (error) {
    return unreadable(fs, path, error)
  }
}

/** Returns a problem unless `file` is a regular file inside the backup. A link could expose any file, and reading a pipe could block. */
async function checkFileType(fs: FileSystem, directory: string, file: string): Promise<string | undefined> {
  const path = join((await fs.realPath?.(directory)) ?? directory, file)
  if (!(await fs.exists(path))) return 'is missing'
  if (await hasSymbolicLink(fs, path))
    return 'is reached through a symbolic link: replace the link with a copy'
  return (await fs.isRegularFile?.(path)) === false ? 'is not a regular file' : undefined
}

async function unreadable(fs: FileSystem, path: string, error: unknown): Promise<string> {
  return (await fs.exists(path).catch(() => true)) ? `cannot be read (${reasonOf(error)})` : 'is missing'
}
