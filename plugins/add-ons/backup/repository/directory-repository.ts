import { createHash } from 'node:crypto'
import { join, resolve } from 'node:path'
import { reasonOf } from '../../../../src/kernel/index.js'
import { type FileSystem, readFile } from '../../../../src/storage/index.js'
import {
  BackupFileError,
  concat,
  fileProblem,
  hasSymbolicLink,
  readChunks,
  removeSymbolicLinks,
  removeTree,
  replaceFile,
  sizeOf,
  TEMPORARY_SUFFIX
} from '../files.js'
import { type BackupHeader, headerOf } from '../header.js'
import {
  type BackupFile,
  CHECKSUM_LINE_BYTES,
  CONTEXTS_DIRECTORY,
  encodeManifest,
  hasManifest,
  INCOMPLETE_FILE,
  MANIFEST_BYTES_MAX,
  MANIFEST_FILES,
  type Manifest,
  parseManifestFile
} from '../manifest.js'
import { openBackup } from '../verify.js'
import { BackupCache } from './backup-cache.js'
import type { BackupDraft, BackupRef, BackupRepository, DraftOptions } from './backup-repository.js'
import { DirectoryDraft } from './directory-draft.js'

/** Stores each backup as a self-contained directory (ADR 15). */
export class DirectoryRepository implements BackupRepository {
  readonly isRemote = false

  constructor(
    private readonly fs: FileSystem,
    private readonly cache = new BackupCache()
  ) {}

  list(directory: string): Promise<string[]> {
    return this.fs.list(directory)
  }

  hasLink(path: string): Promise<boolean> {
    return hasSymbolicLink(this.fs, path)
  }

  async requireComplete(directory: string): Promise<void> {
    if (!(await this.fs.exists(directory)))
      throw new Error(
        `The directory ${resolve(directory)} does not exist on this machine. Specify the full path, as printed by myelin backup create`
      )
    if (await this.fs.exists(join(directory, INCOMPLETE_FILE)))
      throw new Error(
        `The backup in ${directory} is incomplete. Run myelin backup create again to resume it, or use another backup`
      )
  }

  incompleteOwner(directory: string): Promise<string> {
    return readFile(this.fs, join(directory, INCOMPLETE_FILE)).then(String, () => '')
  }

  async header(directory: string): Promise<BackupHeader | undefined> {
    const names = await this.list(directory)
    if (!hasManifest(names) || names.includes(INCOMPLETE_FILE)) return undefined
    const checksum = await this.readManifest(directory, MANIFEST_FILES[0], CHECKSUM_LINE_BYTES).catch(
      fileProblem
    )
    return this.cache.headerFor(String(checksum), async () =>
      headerOf((await openBackup(this, directory)).manifest)
    )
  }

  readManifest(directory: string, name: string, bytesMax = MANIFEST_BYTES_MAX + 1): Promise<Buffer> {
    return concat(this.#readFile(directory, name, size => Math.min(size, bytesMax)))
  }

  async parseManifest(_directory: string, content: Buffer): Promise<unknown> {
    return parseManifestFile(content)
  }

  async *read({ directory }: BackupRef, file: BackupFile): AsyncGenerator<Buffer> {
    const hash = createHash('sha256')
    const requireSize = (size: number) => {
      if (size !== file.bytes) throw new BackupFileError(`has ${size} bytes instead of ${file.bytes}`)
      return size
    }
    for await (const chunk of this.#readFile(directory, file.path, requireSize)) {
      hash.update(chunk)
      yield chunk
    }
    if (hash.digest('hex') !== file.sha256)
      throw new BackupFileError('does not match its checksum: it was modified or replaced')
  }

  async begin(options: DraftOptions): Promise<BackupDraft> {
    const { fs } = this
    const { directory, owner } = options
    if (!['', owner].includes(await this.incompleteOwner(directory)))
      throw new Error(`Another node has started a backup in ${directory}: choose a new directory`)
    await fs.createDirectory(directory)
    await removeSymbolicLinks(fs, directory)
    await this.#markIncomplete(directory, owner)
    await fs.createDirectory(join(directory, CONTEXTS_DIRECTORY))
    return new DirectoryDraft(fs, this, options)
  }

  async replaceManifest(directory: string, manifest: Manifest): Promise<void> {
    const content = encodeManifest(manifest)
    for (const name of MANIFEST_FILES) await replaceFile(this.fs, join(directory, name), content)
  }

  /** The marker is deleted last, so that a later run can finish an interrupted removal. Unrelated files in the directory are left alone. */
  async remove(directory: string, owner: string): Promise<void> {
    const { fs } = this
    await this.#markIncomplete(directory, owner)
    const temporary = [...MANIFEST_FILES, INCOMPLETE_FILE].map(name => name + TEMPORARY_SUFFIX)
    for (const name of [...MANIFEST_FILES, CONTEXTS_DIRECTORY, ...temporary])
      await removeTree(fs, join(directory, name))
    await fs.syncDirectory(directory)
    await fs.remove(join(directory, INCOMPLETE_FILE))
    await fs.syncDirectory(directory)
    await fs.removeIfEmpty(directory)
  }

  async removeContexts(directory: string, names: readonly string[]): Promise<void> {
    const { fs } = this
    const parent = join(directory, CONTEXTS_DIRECTORY)
    if (await hasSymbolicLink(fs, parent)) throw new Error(`${parent} is missing, or is a symbolic link`)
    for (const name of names) await removeTree(fs, join(parent, name))
    await fs.syncDirectory(parent)
  }

  /** The marker is created atomically, so a crash cannot leave one without an owner. */
  async #markIncomplete(directory: string, owner: string): Promise<void> {
    if ((await this.incompleteOwner(directory)) === owner) await this.fs.syncDirectory(directory)
    else await replaceFile(this.fs, join(directory, INCOMPLETE_FILE), owner)
  }

  /** Reads only a regular file inside the backup. A link could expose any file, and reading a pipe could block. */
  async *#readFile(
    directory: string,
    name: string,
    bytesToRead: (size: number) => number
  ): AsyncGenerator<Buffer> {
    const { fs } = this
    try {
      const path = join((await fs.realPath?.(directory)) ?? directory, name)
      if (!(await fs.exists(path))) throw new BackupFileError('is missing')
      if (await hasSymbolicLink(fs, path))
        throw new BackupFileError('is reached through a symbolic link: replace the link with a copy')
      if ((await fs.isRegularFile?.(path)) === false) throw new BackupFileError('is not a regular file')
      yield* readChunks(fs, path, bytesToRead(await sizeOf(fs, path)))
    } catch (error) {
      throw error instanceof BackupFileError
        ? error
        : new BackupFileError(`cannot be read (${reasonOf(error)})`)
    }
  }
}
