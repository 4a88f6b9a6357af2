import { createHash } from 'node:crypto'
import { dirname, join } from 'node:path'
import { type FileSystem, StorageCorruptionError, withFile } from '../../../../src/storage/index.js'
import {
  drain,
  fileProblem,
  hasSymbolicLink,
  readChunks,
  removeTree,
  sha256OfChunks,
  sizeOf,
  throttleChunks,
  writeFile
} from '../files.js'
import {
  type BackupFile,
  CONTEXTS_DIRECTORY,
  contextDirectoriesOf,
  contextFiles,
  INCOMPLETE_FILE,
  type Manifest,
  writeManifest
} from '../manifest.js'
import { verifyNewBackup } from '../verify.js'
import {
  type BackupDraft,
  type BackupRef,
  type BackupRepository,
  type DraftOptions,
  isDue,
  LostDataError,
  type NewFile
} from './backup-repository.js'

/** Reading a disk costs no money, so only frequent scheduled backups take turns in verifying the files. */
const VERIFY_INTERVAL_MS_MAX = 12 * 3_600_000

/** A backup that is being written to a directory, which has the `incomplete` marker. */
export class DirectoryDraft implements BackupDraft {
  readonly #subdirectories = new Set<string>()
  /** The paths of the files that were linked without being read. */
  readonly #unread = new Set<string>()

  constructor(
    private readonly fs: FileSystem,
    private readonly repository: BackupRepository,
    private readonly options: DraftOptions
  ) {}

  canShare(): boolean {
    return true
  }

  /** Creates a hard link. The file is verified first if it is its turn, because corruption would otherwise spread to all later backups. */
  async share(earlier: BackupRef, file: BackupFile): Promise<boolean> {
    const { fs, repository } = this
    const { takenAtMs, verifyIntervalMs, isScheduled, pause } = this.options
    const source = join(earlier.directory, file.path)
    const intervalMs = isScheduled ? Math.min(verifyIntervalMs, VERIFY_INTERVAL_MS_MAX) : 0
    if (fs.link === undefined || (await hasSymbolicLink(fs, source))) return false
    const needsCheck =
      isDue(file.sha256, earlier.manifest.takenAtMs, takenAtMs, intervalMs) ||
      (await fs.isRegularFile?.(source)) === false ||
      (await sizeOf(fs, source).catch(() => -1)) !== file.bytes
    const problem = needsCheck
      ? await drain(repository.read(earlier, file), pause).catch(fileProblem)
      : undefined
    if (problem !== undefined) return false
    const target = await this.#prepare(file.path)
    try {
      await fs.link(source, target)
    } catch {
      // The file system has no hard links, or an interrupted run already wrote the file.
      return false
    }
    if (!needsCheck) this.#unread.add(file.path)
    return true
  }

  async resume({ path, bytes, check }: NewFile): Promise<BackupFile | undefined> {
    const { fs } = this
    const target = join(this.options.directory, path)
    if (!(await fs.exists(target)) || (await sizeOf(fs, target)) !== bytes) return undefined
    try {
      await check?.(readChunks(fs, target, bytes))
    } catch (error) {
      if (error instanceof StorageCorruptionError) return undefined
      throw error
    }
    await withFile(fs, target, 'write', file => file.sync())
    const sha256 = await sha256OfChunks(throttleChunks(readChunks(fs, target, bytes), this.options.pause))
    return { path, bytes, sha256 }
  }

  async write(
    { path, bytes, check }: NewFile,
    chunks: AsyncIterable<Buffer> | readonly Buffer[]
  ): Promise<BackupFile> {
    const { fs } = this
    const { directory, freeBytesMin, progress } = this.options
    const free = await fs.freeBytes(directory)
    if (free - bytes < freeBytesMin)
      throw new Error(
        `Not enough disk space for ${directory}: ${free} bytes are free, the next file needs ${bytes}, and ${freeBytesMin} must stay free. Free up some space`
      )
    const target = await this.#prepare(path)
    this.#unread.delete(path)
    const hash = createHash('sha256')
    await writeFile(fs, target, chunks, hash)
    progress.writtenBytes += bytes
    await check?.(readChunks(fs, target, await sizeOf(fs, target)))
    return { path, bytes, sha256: hash.digest('hex') }
  }

  async commit(manifest: Manifest): Promise<Manifest> {
    const { fs } = this
    const { directory, isScheduled, pause } = this.options
    const subdirectories = contextDirectoriesOf(manifest).map(name => `${CONTEXTS_DIRECTORY}/${name}`)
    const expected = new Set([
      ...subdirectories,
      ...manifest.contexts.flatMap(contextFiles).map(({ path }) => path)
    ])
    for (const subdirectory of [...subdirectories, CONTEXTS_DIRECTORY])
      await this.#keepOnly(subdirectory, expected)
    const [lost] = expected
    if (lost !== undefined) throw new LostDataError(`${join(directory, lost)} disappeared during the backup`)
    await writeManifest(fs, directory, manifest)
    await fs.syncDirectory(directory)
    if (isScheduled)
      await verifyNewBackup(this.repository, directory, pause, ({ path }) => !this.#unread.has(path))
    await fs.remove(join(directory, INCOMPLETE_FILE))
    await fs.syncDirectory(directory)
    return manifest
  }

  /** Creates the parent of a file, and returns the file's absolute path. */
  async #prepare(path: string): Promise<string> {
    const target = join(this.options.directory, path)
    if (!this.#subdirectories.has(dirname(target))) await this.fs.createDirectory(dirname(target))
    this.#subdirectories.add(dirname(target))
    return target
  }

  /** Removes the leftovers of an interrupted run from a subdirectory, and fsyncs it. Takes what it finds out of `expected`. */
  async #keepOnly(subdirectory: string, expected: Set<string>): Promise<void> {
    const { fs } = this
    const absolute = join(this.options.directory, subdirectory)
    for (const name of await fs.list(absolute))
      if (!expected.delete(`${subdirectory}/${name}`)) await removeTree(fs, join(absolute, name))
    await fs.syncDirectory(absolute)
  }
}
