import { join } from 'node:path'
import {
  parseSegmentFileName,
  removeSegments,
  type SegmentSummary,
  SegmentViews,
  type TokenRange
} from '../../../storage/index.js'
import { quarantineBeside, quarantineFiles, type ReplicaDirectory } from '../removal/quarantine.js'
import { RETURNED } from '../transfer/segment-install.js'
import { PRESERVED, PreservedFolder } from './preserved-folder.js'

/**
 * The verified event files of a preserved store that a rejoining member has brought back, and whose history matches the leader's. The
 * member starts empty, like any new member, and its first state transfer reuses these files. They are kept intact until that state is
 * installed, because they may be the last copy of old events.
 */
export class ReturnedSegments {
  readonly #folder: PreservedFolder

  constructor(private readonly place: ReplicaDirectory) {
    this.#folder = new PreservedFolder(place, RETURNED)
  }

  /** Atomically turns the preserved store into returned files. `setAside` must be called next. */
  async begin(): Promise<void> {
    await this.release()
    await this.#rename(PRESERVED, RETURNED)
  }

  /** Moves the event files into the subdirectory, to clear the way for the new context. Idempotent, and does nothing without `begin`. */
  async setAside(): Promise<void> {
    if (await this.#folder.isComplete()) await this.#move(this.place.directory, this.#folder.path)
  }

  /** Turns the files back into a preserved store, because the member is being removed before it has received anything. */
  async undo(): Promise<void> {
    if (!(await this.#folder.isComplete())) return
    await this.#move(this.#folder.path, this.place.directory)
    await this.#rename(RETURNED, PRESERVED)
  }

  /** Returns the directory and the segments of the returned files, or undefined if the context has none. */
  async find(): Promise<
    { directory: string; segments: readonly SegmentSummary[]; dropped: ReadonlySet<number> } | undefined
  > {
    if (!(await this.#folder.isComplete())) return undefined
    const { segments } = await this.#folder.manifest()
    const dropped = new Set(segments.filter(({ isDropped }) => isDropped).map(({ segment }) => segment))
    return { directory: this.#folder.path, segments, dropped }
  }

  /**
   * Returns the summary of the file that this token range would form. Returns undefined unless all files that overlap it have at least
   * version `versionMin`, because a transformation may have been in progress when the store was preserved.
   */
  async describeRewritten([from, to]: TokenRange, versionMin: number): Promise<SegmentSummary | undefined> {
    const { directory, segments = [] } = (await this.find()) ?? {}
    const holding = segments.filter(({ segment, nextToken }) => segment < to && from < nextToken)
    if (holding.length === 0 || holding.some(({ version = 0 }) => version < versionMin)) return undefined
    return SegmentViews.inDirectory(this.place.fs, directory!, [this.place.suffix]).describe(from, to)
  }

  /** Quarantines the files that no transfer has reused. They are not deleted, because the leader may have only stubs for them. */
  async release(): Promise<void> {
    const files = await quarantineBeside(this.place).eventFiles(this.#folder.path)
    await quarantineFiles(this.place, 'replaced', files)
    await this.#folder.remove()
  }

  /** Permanently deletes the files, because an operator has deleted the context. */
  async erase(): Promise<void> {
    await removeSegments({ ...this.place, directory: this.#folder.path }, { kind: 'ordered' })
    await this.#folder.remove()
  }

  async #rename(from: string, to: string): Promise<void> {
    const { fs, directory } = this.place
    await fs.rename(join(directory, from), join(directory, to))
    await fs.syncDirectory(directory)
  }

  async #move(from: string, to: string): Promise<void> {
    const { fs, suffix } = this.place
    for (const name of await fs.list(from))
      if (parseSegmentFileName(name, suffix) !== undefined) await fs.rename(join(from, name), join(to, name))
    await fs.syncDirectory(to)
    await fs.syncDirectory(from)
  }
}
