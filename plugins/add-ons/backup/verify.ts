import { isDeepStrictEqual } from 'node:util'
import { builtInSchema, findInvalidKeys } from '../../../src/eventstore/index.js'
import { reasonOf } from '../../../src/kernel/index.js'
import { StorageCorruptionError, verifySegmentChunks } from '../../../src/storage/index.js'
import { BackupFileError, concat, drain, fileProblem, type ThrottleHook, throttleChunks } from './files.js'
import {
  type BackupFile,
  type ContextManifest,
  type KeyFile,
  MANIFEST_FILES,
  type Manifest,
  type SegmentFile
} from './manifest.js'
import type { Backup, BackupRepository } from './repository/backup-repository.js'
import { UnsealedBackupError } from './repository/manifest-object.js'
import type { Keyring } from './repository/sealing.js'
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

/** Reads the new files of a backup back before it is marked as complete, and makes the checks of `myelin backup verify`. Throws if one of them fails. */
export async function verifyNewBackup(
  repository: BackupRepository,
  directory: string,
  pause: ThrottleHook,
  isNew: (file: BackupFile) => boolean
): Promise<void> {
  const backup = await readManifests(repository, directory)
  const all = [...backup.problems]
  for (const context of backup.manifest.contexts)
    all.push(...(await verifyContext(backup, context, pause, isNew)))
  if (all.length > 0) throw new Error(`Verification failed: ${all[0]}. Check the backup volume`)
}

async function readManifests(repository: BackupRepository, directory: string): Promise<OpenedBackup> {
  const intact: { readonly bytes: Buffer; readonly manifest: Manifest }[] = []
  const problems: string[] = []
  for (const name of MANIFEST_FILES) {
    const bytes = await repository.readManifest(directory, name).catch(fileProblem)
    if (typeof bytes === 'string') problems.push(`${name} ${bytes}`)
    // Skip a copy that is identical to the first, because a large manifest is expensive to parse.
    else if (!intact[0]?.bytes.equals(bytes)) {
      await repository.parseManifest(directory, bytes).then(
        async json => intact.push({ bytes, manifest: await validateManifest(json, directory) }),
        error => problems.push(`${name} ${fileProblem(error)}`)
      )
    }
  }
  const [manifest, copy] = intact.map(file => file.manifest)
  if (manifest === undefined) throw unusableBackupError(directory, problems)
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

/** `problems` are those of the two copies of the manifest, and start with their names. */
export function unusableBackupError(directory: string, problems: readonly string[]): Error {
  const [first, second] = problems.map(problem => problem.replace(/^\S+/, ''))
  const distinct = first === second ? problems.slice(0, 1) : problems
  return new Error(`${directory} is not a usable backup: ${distinct.join(', and ')}`)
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
  pause?: ThrottleHook,
  isIncluded: (file: BackupFile) => boolean = () => true
): Promise<string[]> {
  const problems: string[] = []
  const report = (file: BackupFile) => (error: unknown) => problems.push(`${file.path} ${fileProblem(error)}`)
  const read = (file: BackupFile) => throttleChunks(backup.repository.read(backup, file), pause)
  for (const file of context.segments.filter(isIncluded))
    await verifyEvents(file, read(file)).catch(report(file))
  for (const file of context.keys.filter(isIncluded)) {
    await readKeys(backup, file).catch(report(file))
    await pause?.()
  }
  for (const file of context.indexes?.filter(isIncluded) ?? []) await drain(read(file)).catch(report(file))
  return problems
}

/** Returns whether a backup's manifest is authentic. Its files are then as they were when the node verified them. */
export function isSealed({ repository, manifest }: Backup): boolean {
  return repository.isRemote && manifest.dataKeys !== undefined
}

/** Throws if a backup in a bucket is not sealed, unless the operator accepts that. Call it before any of its content takes effect. */
export function requireTrust(backup: Backup, keyring: Keyring | undefined): void {
  if (backup.repository.isRemote && !isSealed(backup) && !keyring?.allowsUnsealed)
    throw new UnsealedBackupError(backup.directory)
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
export async function readKeys(backup: Backup, file: KeyFile): Promise<Buffer> {
  const items = await concat(backup.repository.read(backup, file))
  if (isSealed(backup)) return items
  const problem = findInvalidKeys(items, builtInSchema().keyKinds, file.kind !== 'changes')
  if (problem !== undefined) throw new BackupFileError(problem)
  return items
}
