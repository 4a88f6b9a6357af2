import { dirname, join } from 'node:path'
import { ContextDirectories, type MergeOptions, mergeKeyChanges } from '../../../src/eventstore/index.js'
import { type FileSystem, StorageCorruptionError, segmentFileName } from '../../../src/storage/index.js'
import { drain, fileProblem, mapAhead, writeThrough } from './files.js'
import { type BackupFile, bytesOf, type ContextManifest, essentialFiles, type KeyFile } from './manifest.js'
import type { NodeDirectories } from './node-directories.js'
import type { Backup } from './repository/backup-repository.js'
import { isSealed, readKeys, verifyContext, verifyEvents } from './verify.js'

export interface RestoreOptions extends Backup {
  /** The contexts to restore, as a map from the name in the backup to the new name. */
  readonly names: ReadonlyMap<string, string>
  readonly fs: FileSystem
  readonly target: RestoreTarget
  /** Called with the number of bytes that have been copied, and their total. */
  readonly onProgress?: (bytes: number, totalBytes: number) => void
  readonly warn?: (text: string) => void
}

/** The settings of the node that a backup is restored to. */
export interface RestoreTarget {
  readonly directories: NodeDirectories
  /** File name suffix of segments (`axoniq.axonserver.event.events-suffix`). */
  readonly suffix: string
  /** Absolute paths named in the node's properties. Context directories must not collide with these paths. */
  readonly usedPaths: readonly string[]
  /** A restore into a running cluster leaves at least this much free space. */
  readonly freeBytesMin: number
}

/** A key file has one block. The next one is downloaded while it is imported. */
const KEY_FILES_AHEAD = 2

/** Verifies the backup files of the selected contexts and copies them to the node. */
export class BackupFileRestorer {
  readonly contexts: readonly ContextManifest[]
  readonly contextDirectories: ContextDirectories
  /** The size of all that a restore copies. */
  readonly bytes: number
  #copiedBytes = 0
  #isCancelled = false

  constructor(private readonly options: RestoreOptions) {
    const { fs, target, manifest, names } = options
    const { events, state, journal } = target.directories
    const usedPaths = [...target.usedPaths, state, journal]
    this.contextDirectories = new ContextDirectories({
      fs,
      directory: events,
      suffix: target.suffix,
      usedPaths
    })
    this.contexts = manifest.contexts.filter(({ name }) => names.has(name))
    this.bytes = bytesOf(
      this.contexts.flatMap(context => [...essentialFiles(context), ...(context.indexes ?? [])])
    )
  }

  /**
   * Verifies the checksum and the content of every file that a restore needs, and throws if one is corrupt or missing. The files in a bucket
   * are instead verified as they are copied, so that they are downloaded only once.
   */
  async verify(): Promise<void> {
    if (this.options.repository.isRemote) return
    for (const context of this.contexts) {
      const essential = new Set(essentialFiles(context))
      const [problem] = await verifyContext(this.options, context, undefined, file => essential.has(file))
      if (problem !== undefined) throw corruptBackupError(this.options.directory, problem)
    }
  }

  /** Runs copies at the same time. If one fails, it stops the others, and waits for them, so that nothing is written after a cleanup. */
  async overlap(...copies: (() => Promise<void>)[]): Promise<void> {
    const failures: unknown[] = []
    const cancel = (error: unknown) => {
      failures.push(error)
      this.#isCancelled = true
    }
    await Promise.all(copies.map(copy => copy().catch(cancel)))
    if (failures.length > 0) throw failures[0]
  }

  /** Copies and fsyncs the segments of a context. Throws if a file is corrupt or missing. */
  async copyEvents(
    { segments }: ContextManifest,
    destination: string,
    suffix = this.options.target.suffix
  ): Promise<void> {
    const { fs, repository } = this.options
    await fs.createDirectory(destination)
    for (const file of segments) {
      const chunks = this.#copy(file, join(destination, segmentFileName(file.summary.segment, suffix)))
      const needsCheck = repository.isRemote && !isSealed(this.options)
      await (needsCheck ? verifyEvents(file, chunks) : drain(chunks)).catch(error => this.#fail(file, error))
    }
    await fs.syncDirectory(destination)
  }

  /** Copies and fsyncs the index files of a context. Leaves out one that is corrupt or missing, because the node can rebuild it. */
  async copyIndexes({ indexes = [] }: ContextManifest, destination: string): Promise<void> {
    const { fs, warn } = this.options
    for (const [directory, files] of Map.groupBy(indexes, ({ name }) => join(destination, dirname(name)))) {
      await fs.createDirectory(directory)
      for (const file of files) {
        const problem = await drain(this.#copy(file, join(destination, file.name))).catch(fileProblem)
        if (problem === undefined) continue
        await fs.remove(join(destination, file.name))
        warn?.(`Warning: ${file.path} ${problem}. Reads by tag will be slow until the node has rebuilt it`)
      }
      await fs.syncDirectory(directory)
    }
  }

  /** Yields the dumps of a context's keys, and then the changes to them. */
  async *keys({ keys }: ContextManifest): AsyncGenerator<Buffer> {
    yield* this.#readKeys(keys.filter(({ kind }) => kind === undefined))
    yield* this.#readKeys(keys.filter(({ kind }) => kind === 'changes'))
  }

  /** Like `keys`, but with the changes applied. The keys of each kind are in order. */
  async *mergedKeys({ keys }: ContextManifest, options: MergeOptions): AsyncGenerator<Buffer> {
    for (const [set, files] of Map.groupBy(keys, ({ set }) => set)) {
      const read = (kind: KeyFile['kind']) => this.#readKeys(files.filter(file => file.kind === kind))
      yield* mergeKeyChanges(read(undefined), read('changes'), {
        ...options,
        pathPrefix: `${options.pathPrefix}-${set}`
      })
    }
  }

  async *#readKeys(files: readonly KeyFile[]): AsyncGenerator<Buffer> {
    const read = (file: KeyFile) => readKeys(this.options, file).catch(error => this.#fail(file, error))
    for await (const items of mapAhead(files, this.options.repository.isRemote ? KEY_FILES_AHEAD : 1, read)) {
      yield items
      this.#count(items.length)
    }
  }

  async *#copy(file: BackupFile, target: string): AsyncGenerator<Buffer> {
    const { fs, repository } = this.options
    for await (const chunk of writeThrough(fs, target, repository.read(this.options, file))) {
      yield chunk
      this.#count(chunk.length)
    }
  }

  #count(bytes: number): void {
    if (this.#isCancelled) throw new Error('Another part of the restore has failed')
    this.#copiedBytes += bytes
    this.options.onProgress?.(this.#copiedBytes, this.bytes)
  }

  #fail({ path }: BackupFile, error: unknown): never {
    throw new Error(
      `The restore from ${this.options.directory} has failed: ${path} ${fileProblem(error)}. Run myelin backup verify to see what can still be restored`
    )
  }
}

/** Returns the error for a restore that was rejected because the backup is corrupt. */
export function corruptBackupError(directory: string, problem: string): Error {
  return new StorageCorruptionError(
    `The backup in ${directory} is corrupt: ${problem}. Nothing was written. Run myelin backup verify to see what can still be restored`
  )
}
