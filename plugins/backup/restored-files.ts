import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ContextDirectories } from '../../src/eventstore/index.js'
import type { Settings } from '../../src/kernel/index.js'
import { segmentFileName } from '../../src/storage/index.js'
import { disk, piecesOf, sha256Of, writeAnew } from './files.js'
import { type BackupFile, filesOf, type Manifest, type SavedContext } from './manifest.js'
import { nodeDirectories } from './node-directories.js'
import { contextProblems } from './verify.js'

export interface RestoreOptions {
  readonly folder: string
  readonly manifest: Manifest
  /** The contexts to restore: their new names by those in the backup. */
  readonly names: ReadonlyMap<string, string>
  /** Of the node that gets the data. */
  readonly settings: Settings
}

/** The files of the chosen contexts of a backup, and their places on the node. */
export class RestoredFiles {
  readonly contexts: readonly SavedContext[]
  readonly places: ContextDirectories
  readonly suffix: string

  constructor(private readonly options: RestoreOptions) {
    const { settings, manifest, names } = options
    const { events: directory, state, journal } = nodeDirectories(settings)
    this.suffix = settings.string('axoniq.axonserver.event.events-suffix')!
    const usedPaths = [...settings.paths(), state, journal]
    this.places = new ContextDirectories({ fs: disk, directory, suffix: this.suffix, usedPaths })
    this.contexts = manifest.contexts.filter(({ name }) => names.has(name))
  }

  get bytes(): number {
    return this.contexts.flatMap(filesOf).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  async refuseDamage(): Promise<void> {
    const { folder } = this.options
    for (const context of this.contexts) {
      const [problem] = await contextProblems(folder, context)
      if (problem !== undefined) throw damagedBackup(folder, problem)
    }
  }

  async copyEvents({ segments }: SavedContext, directory: string): Promise<void> {
    await disk.createDirectory(directory)
    for (const file of segments) {
      const target = join(directory, segmentFileName(file.summary.segment, this.suffix))
      checkUnchanged(
        file,
        await writeAnew(target, piecesOf(join(this.options.folder, file.path), file.bytes))
      )
    }
    await disk.syncDirectory(directory)
  }

  async *keys({ keys }: SavedContext): AsyncGenerator<Buffer> {
    for (const file of keys) {
      const items = await readFile(join(this.options.folder, file.path))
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
