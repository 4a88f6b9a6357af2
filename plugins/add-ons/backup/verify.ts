import { isDeepStrictEqual } from 'node:util'
import { builtInSchema, findInvalidKeys } from '../../../src/eventstore/index.js'
import { reasonOf } from '../../../src/kernel/index.js'
import { StorageCorruptionError, verifySegmentChunks } from '../../../src/storage/index.js'
import { concat, type ThrottleHook, throttleChunks } from './files.js'
import {
  type BackupFile,
  type ContextManifest,
  MANIFEST_BYTES_MAX,
  MANIFEST_FILES,
  type Manifest,
  parseManifestFile,
  type SegmentFile
} from './manifest.js'
import {
  type Backup,
  BackupFileError,
  type BackupRepository,
  fileProblem
} from './repository/backup-repository.js'
import { validateManifest } from './validate-manifest.js'

/** A backup whose manifest has been read and validated. Its other files have not been checked. */
export interface OpenedBackup extends Backup {
  /** Problems with one of the two copies of the manifest. Empty if both are intact. */
  readonly problems: readonly string[]
  /** Whether the second copy is from before a reduction. */
  readonly hasStaleCopy: boolean
}

/** Reads and validates the manifest. Throws if the backup is missing or incomplete, has no valid manifest, or is of an unsupported version. */
export async function openBackup(repository: BackupRepository, directory: string): Promise<OpenedBackup> {
  await repository.requireComplete(directory)
  const backup = await readManifests(repository, directory)
  // A download may have been corrupted on its way.
  return repository.isRemote && backup.problems.length > 0 ? readManifests(repository, directory) : backup
}

/** Reads a backup back before it is marked as complete, and makes the checks of `myelin backup verify`. Throws if one of them fails. */
export async function verifyNewBackup(
  repository: BackupRepository,
  directory: string,
  pause: ThrottleHook
): Promise<void> {
  const backup = await readManifests(repository, directory)
  const all = [...backup.problems]
  for (const context of backup.manifest.contexts) all.push(...(await verifyContext(backup, context, pause)))
  if (all.length > 0) throw new Error(`Verification failed: ${all[0]}. Check the backup volume`)
}

async function readManifests(repository: BackupRepository, directory: string): Promise<OpenedBackup> {
  const intact: { readonly bytes: Buffer; readonly manifest: Manifest }[] = []
  const problems: string[] = []
  for (const name of MANIFEST_FILES) {
    const bytes = await repository.readManifest(directory, name, MANIFEST_BYTES_MAX + 1).catch(fileProblem)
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
  return {
    repository,
    directory,
    manifest,
    problems,
    hasStaleCopy: copy !== undefined && isReductionOf(manifest, copy)
  }
}

/** The copies of a manifest differ in this way while pruning reduces the backup, or after it was interrupted. */
function isReductionOf(manifest: Manifest, copy: Manifest): boolean {
  return (
    manifest.owner === copy.owner &&
    manifest.takenAtMs === copy.takenAtMs &&
    (manifest.removedContexts?.length ?? 0) > (copy.removedContexts?.length ?? 0)
  )
}

/** Returns a message for each file of a context that is corrupt, missing or unreadable, or that a node could not open. */
export async function verifyContext(
  backup: Backup,
  context: ContextManifest,
  pause?: ThrottleHook
): Promise<string[]> {
  const problems: string[] = []
  const report = (file: BackupFile) => (error: unknown) => problems.push(`${file.path} ${fileProblem(error)}`)
  for (const file of context.segments)
    await verifyEvents(file, throttleChunks(readBackupFile(backup, file), pause)).catch(report(file))
  for (const file of context.keys) {
    await readKeys(backup, file).catch(report(file))
    await pause?.()
  }
  return problems
}

/** Reads a file of a backup; see `BackupRepository.read`. */
export function readBackupFile(
  { repository, directory, manifest }: Backup,
  file: BackupFile
): AsyncIterable<Buffer> {
  return repository.read(directory, manifest.owner, file)
}

/** Verifies every event in the content of a file. Throws a BackupFileError. */
export async function verifyEvents(
  { path, summary }: SegmentFile,
  chunks: AsyncIterable<Buffer>
): Promise<void> {
  await verifySegmentChunks(path, chunks, summary).catch((error: unknown) => {
    if (!(error instanceof StorageCorruptionError)) throw error
    throw new BackupFileError(`does not contain the events that the manifest describes (${reasonOf(error)})`)
  })
}

/** Returns the content of a key file. Throws a BackupFileError unless it is intact, and has the keys of a context. */
export async function readKeys(backup: Backup, file: BackupFile): Promise<Buffer> {
  const items = await concat(readBackupFile(backup, file))
  const problem = findInvalidKeys(items, builtInSchema().keyKinds)
  if (problem !== undefined) throw new BackupFileError(problem)
  return items
}
