import { BackgroundTask, reasonOf } from '../../../../kernel/index.js'
import type { StateServices } from '../../../core/feature.js'
import { listIndexVersions, removeTables } from './sstable-files.js'
import { TagIndex } from './tag-index.js'

/** What the tag index needs to know about transformations. */
export interface AppliedTransformations {
  /** The number of applied transformations that may have renamed events. */
  readonly renamingCount: number
  /** No transformation has changed an event at or after this token. */
  readonly transformedBefore: number
}

/**
 * Rebuilds the tag index after each applied transformation that has changed the names of events. Tags never change this way, so the old
 * index still serves lookups by tag until the new index has caught up. Meanwhile, searches read names from the events.
 */
export class VersionedTagIndex {
  /** The index that searches use. */
  current: TagIndex
  /** The index that is being built. */
  next: TagIndex | undefined
  #opening: Promise<void> | undefined
  #rebuild: BackgroundTask | undefined

  constructor(
    private readonly context: Pick<StateServices, 'options' | 'segments'>,
    private readonly transformations: AppliedTransformations
  ) {
    this.current = this.#create(this.#desiredVersion)
  }

  /** Starts indexing. Calling this again has no effect. Before the first call, the index is empty and uses no resources. */
  open(): Promise<void> {
    this.#opening ??= this.#open().catch((error: unknown) => {
      this.#opening = undefined
      throw error
    })
    return this.#opening
  }

  /** Schedules a rebuild, if an applied transformation has renamed events. */
  scheduleRebuild(): void {
    if (this.current.version < this.#desiredVersion)
      this.current.staleNamesBefore = this.transformations.transformedBefore
    this.#rebuild?.wake()
  }

  dropDeleted(): void {
    this.current.dropDeleted()
    this.next?.dropDeleted()
    this.#rebuild?.wake()
  }

  /** Reindexes the events from this token on. Used when their content changes without a transformation. */
  async discardFrom(token: number): Promise<void> {
    await this.current.discardFrom(token)
    await this.next?.discardFrom(token)
  }

  async close(): Promise<void> {
    await this.#opening?.catch(() => {})
    await this.#rebuild?.stop()
    await this.next?.close()
    await this.current.close()
  }

  get #desiredVersion(): number {
    return this.transformations.renamingCount
  }

  #create(version: number): TagIndex {
    const onCaughtUp = () => this.#rebuild?.wake()
    return new TagIndex(this.context.options, this.context.segments, { version, onCaughtUp })
  }

  async #open(): Promise<void> {
    const { options } = this.context
    const oldest = Math.min(this.#desiredVersion, ...(await listIndexVersions(options)))
    await removeTables(options, [oldest, this.#desiredVersion])
    this.current = this.#create(oldest)
    this.scheduleRebuild()
    await this.current.open()
    this.#rebuild = new BackgroundTask({
      clock: options.clock,
      step: () => this.#nextStep(),
      onError: error =>
        options.log.warn(
          { context: options.name, reason: reasonOf(error) },
          'failed to rebuild the tag index after a transformation; searches by name will be slow until a retry succeeds'
        )
    })
    this.#rebuild.wake()
  }

  #nextStep(): Promise<void> | undefined {
    if (this.current.version === this.#desiredVersion) return undefined
    if (this.next?.version !== this.#desiredVersion) return this.#startNext()
    return this.next.stats.unindexedEvents === 0 ? this.#switchTo(this.next) : undefined
  }

  async #startNext(): Promise<void> {
    const superseded = this.next
    this.next = undefined
    await superseded?.close()
    const next = this.#create(this.#desiredVersion)
    await removeTables(this.context.options, [this.current.version, next.version])
    await next.open()
    this.next = next
    next.dropDeleted()
  }

  async #switchTo(next: TagIndex): Promise<void> {
    const old = this.current
    this.current = next
    this.next = undefined
    await old.close()
    await removeTables(this.context.options, [next.version])
  }
}
