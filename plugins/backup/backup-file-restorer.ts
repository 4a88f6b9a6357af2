import { join } from 'node:path'
import { ContextDirectories } from '../../src/eventstore/index.js'
import { type FileSystem, readFile, segmentFileName } from '../../src/storage/index.js'
import { readChunks, sha256Of, writeFile } from './files.js'
import { type BackupFile, type ContextManifest, contextFiles, type Manifest } from './manifest.js'
import type { NodeDirectories } from './node-directories.js'
import { verifyContextContent } from './verify.js'

export interface RestoreOptions {
  readonly directory: string
  readonly manifest: Manifest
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

  /** Verifies the checksum and the content of every file, and throws if any file is corrupt or missing. */
  async verify(): Promise<void> {
    const { fs, directory } = this.options
    for (const context of this.contexts) {
      const [problem] = await verifyContextContent(fs, directory, context)
      if (problem !== undefined) throw corruptBackupError(directory, problem)
    }
  }

  /** Copies and fsyncs the segments of a context. Throws if a file no longer matches its checksum. */
  async copyEvents({ segments }: ContextManifest, destination: string): Promise<void> {
    const { fs, directory } = this.options
    await fs.createDirectory(destination)
    for (const file of segments) {
      const target = join(destination, segmentFileName(file.summary.segment, this.options.target.suffix))
      const chunks = readChunks(fs, join(directory, file.path), file.bytes)
      checkUnchanged(file, await writeFile(fs, target, chunks))
    }
    await fs.syncDirectory(destination)
  }

  async *keys({ keys }: ContextManifest): AsyncGenerator<Buffer> {
    for (const file of keys) {
      const items = await readFile(this.options.fs, join(this.options.directory, file.path))
      checkUnchanged(file, sha256Of(items))
      yield items
    }
  }
}

/** Returns the error for a restore that was rejected because the backup is corrupt. */
export function corruptBackupError(directory: string, problem: string): Error {
  return new Error(
    `The backup in ${directory} is corrupt: ${problem}. Nothing was written. Run myelin backup verify to see what can still be restored`
  )
}

function checkUnchanged(file: BackupFile, sha256: string): void {
  if (sha256 !== file.sha256)
    throw new Error(
      `${file.path} has changed since it was verified. Check the disk that holds the backup, then restore into a new directory`
    )
}
