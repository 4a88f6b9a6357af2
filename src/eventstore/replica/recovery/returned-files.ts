import { join } from 'node:path'
import {
  parseSegmentFileName,
  removeSegments,
  type SegmentSummary,
  type TokenRange,
  VirtualSegments
} from '../../../storage/index.js'
import {
  type QuarantineOptions,
  quarantineFiles,
  quarantineForReplica
} from '../detached/detached-replicas.js'
import { PRESERVED_DIRECTORY, PreservedState } from '../directory/preserved-state.js'
import { REUSABLE_DIRECTORY } from '../transfer/segment-install.js'

export interface ReusableFiles {
  readonly directory: string
  readonly segments: readonly SegmentSummary[]
  readonly offloaded: ReadonlySet<number>
}

/**
 * *Reusable files* are the verified event files of a preserved store whose node is rejoining the context. Their history matches the
 * leader's. The node starts with no data, like any new member, and its first state transfer reuses these files. The files are kept intact
 * until the transferred state is installed, because they may be the last copy of old events.
 */
export class ReusableSegments {
  readonly #state: PreservedState

  constructor(private readonly location: QuarantineOptions) {
    this.#state = new PreservedState(location, REUSABLE_DIRECTORY)
  }

  /** Atomically turns the preserved store into reusable files. `moveEventFiles` must be called next. */
  async begin(): Promise<void> {
    await this.release()
    await this.#rename(PRESERVED_DIRECTORY, REUSABLE_DIRECTORY)
  }

  /** Moves the event files into `returned`, so that the new context starts empty. Idempotent. Has no effect until `begin` has run. */
  async moveEventFiles(): Promise<void> {
    if (await this.#state.isComplete()) await this.#move(this.location.directory, this.#state.path)
  }

  /** Turns the files back into a preserved store. Used when the member is removed before it has received any data. */
  async undo(): Promise<void> {
    if (!(await this.#state.isComplete())) return
    await this.#move(this.#state.path, this.location.directory)
    await this.#rename(REUSABLE_DIRECTORY, PRESERVED_DIRECTORY)
  }

  async find(): Promise<ReusableFiles | undefined> {
    if (!(await this.#state.isComplete())) return undefined
    const { segments } = await this.#state.manifest()
    const offloaded = new Set(segments.filter(({ isDropped }) => isDropped).map(({ segment }) => segment))
    return { directory: this.#state.path, segments, offloaded }
  }

  /**
   * Returns the summary of a file that would hold exactly this token range. Returns undefined if any file in the range has a version below
   * `versionMin`, which can happen if a transformation was in progress when the store was preserved.
   */
  async describeRewritten([from, to]: TokenRange, versionMin: number): Promise<SegmentSummary | undefined> {
    const { directory, segments = [] } = (await this.find()) ?? {}
    const holding = segments.filter(({ segment, nextToken }) => segment < to && from < nextToken)
    if (holding.length === 0 || holding.some(({ version = 0 }) => version < versionMin)) return undefined
    return VirtualSegments.inDirectory(this.location.fs, directory!, [this.location.suffix]).describe(
      from,
      to
    )
  }

  /** Quarantines the files that no transfer has reused. They are not deleted, because the leader may have only stubs for them. */
  async release(): Promise<void> {
    const files = await quarantineForReplica(this.location).eventFiles(this.#state.path)
    await quarantineFiles(this.location, 'replaced', files)
    await this.#state.remove()
  }

  /** Permanently deletes the files, because an operator has deleted the context. */
  async erase(): Promise<void> {
    await removeSegments({ ...this.location, directory: this.#state.path }, { kind: 'ordered' })
    await this.#state.remove()
  }

  async #rename(from: string, to: string): Promise<void> {
    const { fs, directory } = this.location
    await fs.rename(join(directory, from), join(directory, to))
    await fs.syncDirectory(directory)
  }

  async #move(from: string, to: string): Promise<void> {
    const { fs, suffix } = this.location
    for (const name of await fs.list(from))
      if (parseSegmentFileName(name, suffix) !== undefined) await fs.rename(join(from, name), join(to, name))
    await fs.syncDirectory(to)
    await fs.syncDirectory(from)
  }
}
