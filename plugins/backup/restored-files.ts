import { join } from 'node:path'
import { ContextDirectories } from '../../src/eventstore/index.js'
import { type FileSystem, segmentFileName } from '../../src/storage/index.js'
import { readChunks, readFile, sha256Of, writeFile } from './files.js'
import { type BackupFile, filesOf, type Manifest, type SavedContext } from './manifest.js'
import type { NodeDirectories } from './node-directories.js'
import { contextProblems } from './verify.js'

export interface RestoreOptions {
  readonly folder: string
  readonly manifest: Manifest
  /** The contexts to restore: their new names by those in the backup. */
  readonly names: ReadonlyMap<string, string>
  readonly fs: FileSystem
  readonly target: RestoreTarget
}

/** The settings of the node that gets the data. */
export interface RestoreTarget {
  readonly directories: NodeDirectories
  /** axoniq.axonserver.event.events-suffix */
  readonly suffix: string
  /** Absolute paths that its properties name, which no context may use. */
  readonly usedPaths: readonly string[]
  /** A restore into a running cluster leaves at least this much free space. */
  readonly freeBytesMin: number
}

/** The files of the chosen contexts of a backup, and their places on the node. */
export class RestoredFiles {
  readonly contexts: readonly SavedContext[]
  readonly places: ContextDirectories
  readonly suffix: string

  constructor(private readonly options: RestoreOptions) {
    const { fs, target, manifest, names } = options
    const { events: directory, state, journal } = target.directories
    this.suffix = target.suffix
    const usedPaths = [...target.usedPaths, state, journal]
    this.places = new ContextDirectories({ fs, directory, suffix: this.suffix, usedPaths })
    this.contexts = manifest.contexts.filter(({ name }) => names.has(name))
  }

  get bytes(): number {
    return this.contexts.flatMap(filesOf).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  async refuseDamage(): Promise<void> {
    const { fs, folder } = this.options
    for (const context of this.contexts) {
      const [problem] = await contextProblems(fs, folder, context)
      if (problem !== undefined) throw damagedBackup(folder, problem)
    }
  }

  async copyEvents({ segments }: SavedContext, directory: string): Promise<void> {
    const { fs, folder } = this.options
    await fs.createDirectory(directory)
    for (const file of segments) {
      const target = join(directory, segmentFileName(file.summary.segment, this.suffix))
      checkUnchanged(file, await writeFile(fs, target, readChunks(fs, join(folder, file.path), file.bytes)))
    }
    await fs.syncDirectory(directory)
  }

  async *keys({ keys }: SavedContext): AsyncGenerator<Buffer> {
    for (const file of keys) {
      const items = await readFile(this.options.fs, join(this.options.folder, file.path))
      checkUnchanged(file, sha256Of(items))
      yield items
    }
  }
}

export function damagedBackup(folder: string, problem: string): Error {
  return new Error(
    `The backup in ${folder} is damaged: ${problem}. Nothing was written. myelin backup verify says what can still be used`
  )
}

function checkUnchanged(file: BackupFile, sha256: string): void {
  if (sha256 !== file.sha256)
    throw new Error(
      `${file.path} has changed since it was verified. Check the disk of the backup, then restore in a new directory`
    )
}
