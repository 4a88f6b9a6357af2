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
 * The verified event files of a preserved store whose history the leader has too. The member begins empty, like any new one, and its first
 * transfer takes these files for its own. They stay complete until that state is installed, because they may be the last copy of old events.
 */
export class ReturnedSegments {
  readonly #folder: PreservedFolder

  constructor(private readonly place: ReplicaDirectory) {
    this.#folder = new PreservedFolder(place, RETURNED)
  }

  /** In one step, the store ceases to be a preserved one. `setAside` must follow. */
  async begin(): Promise<void> {
    await this.release()
    await this.#rename(PRESERVED, RETURNED)
  }

  /** Clears the directory for a context that is about to be created. Can be repeated, and does nothing without `begin`. */
  async setAside(): Promise<void> {
    if (await this.#folder.isComplete()) await this.#move(this.place.directory, this.#folder.path)
  }

  /** Makes it a preserved store again, because the member is removed before it has received anything. */
  async undo(): Promise<void> {
    if (!(await this.#folder.isComplete())) return
    await this.#move(this.#folder.path, this.place.directory)
    await this.#rename(RETURNED, PRESERVED)
  }

  /** Undefined: the context has no such files. */
  async find(): Promise<
    { directory: string; segments: readonly SegmentSummary[]; dropped: ReadonlySet<number> } | undefined
  > {
    if (!(await this.#folder.isComplete())) return undefined
    const { segments } = await this.#folder.manifest()
    const dropped = new Set(segments.filter(({ isDropped }) => isDropped).map(({ segment }) => segment))
    return { directory: this.#folder.path, segments, dropped }
  }

  /**
   * The file that these tokens would make. Undefined unless all files that hold them have at least this version, because a transformation
   * may have been under way when the store was preserved.
   */
  async describeRewritten([from, to]: TokenRange, versionMin: number): Promise<SegmentSummary | undefined> {
    const { directory, segments = [] } = (await this.find()) ?? {}
    const holding = segments.filter(({ segment, nextToken }) => segment < to && from < nextToken)
    if (holding.length === 0 || holding.some(({ version = 0 }) => version < versionMin)) return undefined
    return SegmentViews.inDirectory(this.place.fs, directory!, [this.place.suffix]).describe(from, to)
  }

  /** Gives up the files that no transfer has taken. They go to quarantine, because the leader may have only stubs of them. */
  async release(): Promise<void> {
    const files = await quarantineBeside(this.place).eventFiles(this.#folder.path)
    await quarantineFiles(this.place, 'replaced', files)
    await this.#folder.remove()
  }

  /** Destroys the files, because an operator has deleted the context. */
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
