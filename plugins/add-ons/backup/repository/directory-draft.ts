import { createHash } from 'node:crypto'
import { dirname, join } from 'node:path'
import { type FileSystem, StorageCorruptionError, withFile } from '../../../../src/storage/index.js'
import {
  drain,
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
  type BackupRepository,
  type DraftOptions,
  type EarlierFile,
  fileProblem,
  type NewFile
} from './backup-repository.js'

/** A backup that is being written to a directory, which has the `incomplete` marker. */
export class DirectoryDraft implements BackupDraft {
  readonly #subdirectories = new Set<string>()

  constructor(
    private readonly fs: FileSystem,
    private readonly repository: BackupRepository,
    private readonly options: DraftOptions
  ) {}

  /** Creates a hard link. The file is verified first, because corruption would otherwise spread to all later backups. */
  async share({ directory, file }: EarlierFile): Promise<boolean> {
    const { fs, repository } = this
    const { owner, pause, progress } = this.options
    const problem = await drain(repository.read(directory, owner, file), pause).catch(fileProblem)
    const source = join(directory, file.path)
    if (problem !== undefined || fs.link === undefined || (await hasSymbolicLink(fs, source))) return false
    const target = await this.#prepare(file.path)
    try {
      await fs.link(source, target)
    } catch {
      // The file system has no hard links, or an interrupted run already wrote the file.
      return false
    }
    progress.reusedBytes += file.bytes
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
    this.options.progress.reusedBytes += bytes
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
    const hash = createHash('sha256')
    await writeFile(fs, target, chunks, hash)
    progress.writtenBytes += bytes
    await check?.(readChunks(fs, target, await sizeOf(fs, target)))
    return { path, bytes, sha256: hash.digest('hex') }
  }

  async commit(manifest: Manifest): Promise<void> {
    const { fs } = this
    const { directory, isVerified, pause } = this.options
    const subdirectories = contextDirectoriesOf(manifest).map(name => `${CONTEXTS_DIRECTORY}/${name}`)
    const expected = new Set([
      ...subdirectories,
      ...manifest.contexts.flatMap(contextFiles).map(({ path }) => path)
    ])
    for (const subdirectory of [...subdirectories, CONTEXTS_DIRECTORY])
      await this.#keepOnly(subdirectory, expected)
    await writeManifest(fs, directory, manifest)
    await fs.syncDirectory(directory)
    if (isVerified) await verifyNewBackup(this.repository, directory, pause)
    await fs.remove(join(directory, INCOMPLETE_FILE))
    await fs.syncDirectory(directory)
  }

  /** Creates the parent of a file, and returns the file's absolute path. */
  async #prepare(path: string): Promise<string> {
    const target = join(this.options.directory, path)
    if (!this.#subdirectories.has(dirname(target))) await this.fs.createDirectory(dirname(target))
    this.#subdirectories.add(dirname(target))
    return target
  }

  /** Removes the leftovers of an interrupted run from a subdirectory, and fsyncs it. */
  async #keepOnly(subdirectory: string, expected: ReadonlySet<string>): Promise<void> {
    const { fs } = this
    const absolute = join(this.options.directory, subdirectory)
    for (const name of await fs.list(absolute))
      if (!expected.has(`${subdirectory}/${name}`)) await removeTree(fs, join(absolute, name))
    await fs.syncDirectory(absolute)
  }
}
