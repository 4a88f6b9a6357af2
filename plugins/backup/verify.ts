import { join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import semver from 'semver'
import { BackedUpMetadata } from '../../src/cluster/index.js'
import { readProduct, reasonOf } from '../../src/kernel/index.js'
import type { FileSystem } from '../../src/storage/index.js'
import { readChunks, sha256OfChunks, sizeOf, type ThrottleHook, throttleChunks } from './files.js'
import {
  type BackupFile,
  type ContextManifest,
  contextFiles,
  FORMAT_VERSION,
  INCOMPLETE_FILE,
  MANIFEST_FILES,
  type Manifest,
  readManifest
} from './manifest.js'

/** A backup whose manifest has been read and validated. Its other files have not been checked. */
export interface OpenedBackup {
  readonly manifest: Manifest
  /** Problems with one of the two copies of the manifest. Empty if both are intact. */
  readonly problems: readonly string[]
}

/** Reads and validates the manifest. Throws if the backup is missing or incomplete, has no usable manifest, or is from a newer version. */
export async function openBackup(fs: FileSystem, directory: string): Promise<OpenedBackup> {
  if (!(await fs.exists(directory)))
    throw new Error(
      `The directory ${resolve(directory)} does not exist on this machine. Specify the full path, as printed by myelin backup create`
    )
  if (await fs.exists(join(directory, INCOMPLETE_FILE)))
    throw new Error(
      `The backup in ${directory} is incomplete. Run myelin backup create again to resume it, or use another backup`
    )
  const intact: Manifest[] = []
  const problems: string[] = []
  for (const name of MANIFEST_FILES) {
    const path = join(directory, name)
    const read =
      (await readManifest(fs, path).catch(error => unreadable(fs, path, error))) ??
      'does not match its checksum'
    if (typeof read === 'string') problems.push(`${name} ${read}`)
    else intact.push(read)
  }
  const [manifest, copy = manifest] = intact
  if (manifest === undefined)
    throw new Error(
      `${directory} is not a usable backup: ${problems.join(', and ')}. Specify another directory`
    )
  if (!isDeepStrictEqual(manifest, copy))
    throw new Error(
      `${MANIFEST_FILES.join(' and ')} in ${directory} come from different backups. Move one of the two files out of the directory, then verify the backup again`
    )
  const { version } = readProduct()
  if (manifest.format > FORMAT_VERSION || semver.gt(manifest.version, version))
    throw new Error(
      `The backup in ${directory} was written by Myelin ${manifest.version}, but this is version ${version}: use ${manifest.version} or later`
    )
  const [unsafe] = unsafeNames(manifest)
  if (unsafe !== undefined)
    throw new Error(
      `The manifest in ${directory} was altered: the path ${JSON.stringify(unsafe)} could escape the backup or the node's directories. Use another backup`
    )
  return { manifest, problems }
}

/** Returns any names in a manifest that would allow path traversal. The checksum does not help, as an attacker can recompute it. */
function unsafeNames({ admin, contexts }: Manifest): string[] {
  const isPlain = (name: string) => /^[^./\\][^/\\]*$/.test(name)
  const read = contexts.flatMap(contextFiles).map(({ path }) => path)
  const written = [
    ...new BackedUpMetadata(admin).state.contexts.map(({ directory }) => directory),
    ...contexts.flatMap(({ segments }) => segments.map(({ summary }) => String(summary.segment)))
  ]
  return [...read.filter(path => !path.split('/').every(isPlain)), ...written.filter(name => !isPlain(name))]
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
    const size = await sizeOf(fs, path)
    if (size !== file.bytes) return `has ${size} bytes instead of ${file.bytes}`
    const sha256 = await sha256OfChunks(throttleChunks(readChunks(fs, path, size), pause))
    return sha256 === file.sha256 ? undefined : 'does not match its checksum: it was modified or replaced'
  } catch (error) {
    return unreadable(fs, path, error)
  }
}

async function unreadable(fs: FileSystem, path: string, error: unknown): Promise<string> {
  return (await fs.exists(path).catch(() => true)) ? `cannot be read (${reasonOf(error)})` : 'is missing'
}
