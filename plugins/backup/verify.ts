import { join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import semver from 'semver'
import { SavedCluster } from '../../src/cluster/index.js'
import { readProduct, reasonOf } from '../../src/kernel/index.js'
import type { FileSystem } from '../../src/storage/index.js'
import { type Pause, readChunks, sha256OfChunks, sizeOf, throttled } from './files.js'
import {
  type BackupFile,
  FORMAT,
  filesOf,
  INCOMPLETE_FILE,
  MANIFEST_FILES,
  type Manifest,
  readManifest,
  type SavedContext
} from './manifest.js'

export interface OpenedBackup {
  readonly manifest: Manifest
  /** What is wrong with one of the two manifests. */
  readonly problems: readonly string[]
}

/** Reads the manifest. Throws if this version can use nothing in the folder. */
export async function openBackup(fs: FileSystem, folder: string): Promise<OpenedBackup> {
  if (!(await fs.exists(folder)))
    throw new Error(
      `There is no folder ${resolve(folder)} on this machine. Give the whole path, as myelin backup create has printed it`
    )
  if (await fs.exists(join(folder, INCOMPLETE_FILE)))
    throw new Error(
      `The backup in ${folder} is not complete. Repeat myelin backup create to continue it, or use another one`
    )
  const intact: Manifest[] = []
  const problems: string[] = []
  for (const name of MANIFEST_FILES) {
    const path = join(folder, name)
    const read =
      (await readManifest(fs, path).catch(error => unreadable(fs, path, error))) ??
      'does not match its checksum'
    if (typeof read === 'string') problems.push(`${name} ${read}`)
    else intact.push(read)
  }
  const [manifest, copy = manifest] = intact
  if (manifest === undefined)
    throw new Error(
      `${folder} is no backup that can be used: ${problems.join(', and ')}. Name another folder`
    )
  if (!isDeepStrictEqual(manifest, copy))
    throw new Error(
      `${MANIFEST_FILES.join(' and ')} in ${folder} come from different backups. Move one of them away, and verify again`
    )
  const { version } = readProduct()
  if (manifest.format > FORMAT || semver.gt(manifest.version, version))
    throw new Error(
      `Myelin ${manifest.version} wrote the backup in ${folder}, and this is ${version}: use that version or a later one`
    )
  const [unsafe] = unsafeNames(manifest)
  if (unsafe !== undefined)
    throw new Error(
      `The manifest in ${folder} was altered: ${JSON.stringify(unsafe)} could lead out of the backup or the node. Use another backup`
    )
  return { manifest, problems }
}

/** Checks everything that becomes part of a path, because whoever alters a manifest can also compute its checksum. */
function unsafeNames({ admin, contexts }: Manifest): string[] {
  const isPlain = (name: string) => /^[^./\\][^/\\]*$/.test(name)
  const read = contexts.flatMap(filesOf).map(({ path }) => path)
  const written = [
    ...new SavedCluster(admin).state.contexts.map(({ directory }) => directory),
    ...contexts.flatMap(({ segments }) => segments.map(({ summary }) => String(summary.segment)))
  ]
  return [...read.filter(path => !path.split('/').every(isPlain)), ...written.filter(name => !isPlain(name))]
}

/** Reads all files of a context. Returns a sentence for each one that is not as it was written. */
export async function contextProblems(
  fs: FileSystem,
  folder: string,
  context: SavedContext,
  pause?: Pause
): Promise<string[]> {
  const problems: string[] = []
  for (const file of filesOf(context)) {
    const problem = await fileProblem(fs, folder, file, pause)
    if (problem !== undefined) problems.push(`${file.path} ${problem}`)
  }
  return problems
}

/** Undefined: the file is as it was written. */
export async function fileProblem(
  fs: FileSystem,
  folder: string,
  file: BackupFile,
  pause?: Pause
): Promise<string | undefined> {
  const path = join(folder, file.path)
  try {
    const size = await sizeOf(fs, path)
    if (size !== file.bytes) return `has ${size} bytes instead of ${file.bytes}`
    const sha256 = await sha256OfChunks(throttled(readChunks(fs, path, size), pause))
    return sha256 === file.sha256 ? undefined : 'does not match its checksum: it was changed or exchanged'
  } catch (error) {
    return unreadable(fs, path, error)
  }
}

async function unreadable(fs: FileSystem, path: string, error: unknown): Promise<string> {
  return (await fs.exists(path).catch(() => true)) ? `cannot be read (${reasonOf(error)})` : 'is missing'
}
