import { join } from 'node:path'
import { ContextDirectories } from '../../../src/eventstore/index.js'
import { type FileSystem, StorageCorruptionError, segmentFileName } from '../../../src/storage/index.js'
import { drain, writeThrough } from './files.js'
import { type BackupFile, type ContextManifest, contextFiles } from './manifest.js'
import type { NodeDirectories } from './node-directories.js'
import { type Backup, fileProblem } from './repository/backup-repository.js'
import { readBackupFile, readKeys, verifyContext, verifyEvents } from './verify.js'

export interface RestoreOptions extends Backup {
  /** The contexts to restore, as a map from the name in the backup to the new name. */
  readonly names: ReadonlyMap<string, string>
  readonly fs: FileSystem
  readonly target: RestoreTarget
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

/** Verifies the backup files of the selected contexts and copies them to the node. */
export class BackupFileRestorer {
  readonly contexts: readonly ContextManifest[]
  readonly contextDirectories: ContextDirectories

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
  }

  get bytes(): number {
    return this.contexts.flatMap(contextFiles).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /**
   * Verifies the checksum and the content of every file, and throws if any file is corrupt or missing. The files in a bucket are instead
   * verified as they are copied, so that they are downloaded only once.
   */
  async verify(): Promise<void> {
    if (this.options.repository.isRemote) return
    for (const context of this.contexts) {
      const [problem] = await verifyContext(this.options, context)
      if (problem !== undefined) throw corruptBackupError(this.options.directory, problem)
    }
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
      const target = join(destination, segmentFileName(file.summary.segment, suffix))
      const chunks = writeThrough(fs, target, readBackupFile(this.options, file))
      await (repository.isRemote ? verifyEvents(file, chunks) : drain(chunks)).catch(error =>
        this.#fail(file, error)
      )
    }
    await fs.syncDirectory(destination)
  }

  async *keys({ keys }: ContextManifest): AsyncGenerator<Buffer> {
    for (const file of keys) yield await readKeys(this.options, file).catch(error => this.#fail(file, error))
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
