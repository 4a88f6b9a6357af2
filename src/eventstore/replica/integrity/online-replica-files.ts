import { join } from 'node:path'
import { REPAIR_FILE, type SegmentSummary, type TokenRange, verifySegment } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { Checkpointer } from '../../core/checkpointer.js'
import type { ContextStore } from '../../core/context-store.js'
import type { ContextDefinition } from '../../core/event-store-options.js'
import { findPlaceholderTokens } from '../../core/placeholders.js'
import type { RepairSources } from '../../core/ports.js'
import type { ContextCheckpoint } from '../../core/state-schema.js'
import { planPlaceholders } from './lost-events.js'
import type { PlaceholderRebuildOptions, RepairableFiles } from './repairable-files.js'

/** The event files of a running replica. */
export class OnlineReplicaFiles implements RepairableFiles {
  readonly isClosed = false

  constructor(
    readonly definition: ContextDefinition,
    readonly store: ContextStore,
    private readonly checkpointer: Checkpointer
  ) {}

  get corrupt() {
    return this.store.state.segments.integrity.corrupt
  }

  get source() {
    return this.store.state.segments.integrity.source
  }

  get firstToken(): number {
    return this.store.state.segments.firstToken
  }

  expected(segment: number): SegmentSummary | undefined {
    return this.store.state.segments.summaries().find(summary => summary.segment === segment)
  }

  async repair(segment: number, { records, summaries }: RepairSources): Promise<void> {
    const { segments, manifest } = this.store.state
    await this.#requireSpace(segment)
    await segments.integrity.repair(segment, records, () => summaries(segment))
    await manifest.update(segments)
  }

  async rebuildWithPlaceholders(
    segment: number,
    { sources: others, scope, stubs = [] }: PlaceholderRebuildOptions
  ): Promise<TokenRange[]> {
    const { state } = this.store
    const { segments, manifest, options, keySpace } = state
    if (scope === 'deleted') await this.#requireSpace(segment)
    const deletedBefore = await this.#makeSealed(segment)
    const expected = this.expected(segment)
    if (expected === undefined)
      throw new ServerError(
        'AXONIQ-9000',
        `The expected content of event segment ${segment} of ${options.name} is unknown, because its footer was already corrupt when this release first opened it. Repair the segment from a backup`
      )
    const path = join(options.directory, REPAIR_FILE)
    const sources = [...segments.integrity.localSources(segment), ...others]
    const rebuilding = { expected, path, sources, deletedBefore, stubs }
    try {
      const { lost, fill } = await planPlaceholders({ ...options, keySpace, scope }, rebuilding)
      const { summary, replace } = await segments.versions.rebuild({ ...rebuilding, fill })
      // Scan the new file, because it may also contain placeholders that were copied from other members. Placeholders for deleted events
      // are ignored, since they do not justify a full reindex.
      let hasLostTags = false
      await verifySegment(options.fs, path, summary, record => {
        hasLostTags ||= findPlaceholderTokens(record).some(token => token >= deletedBefore)
      })
      if (hasLostTags) await state.eventsLost(segment)
      await segments.retention.runExclusive(() => manifest.replaceSegment(segments, summary, replace))
      return lost
    } finally {
      await options.fs.remove(path)
    }
  }

  async #requireSpace(segment: number): Promise<void> {
    const { segments, options } = this.store.state
    const { fs, directory, freeBytesMin } = options
    const { fileLength } = segments.segmentOf(segment)
    if ((await fs.freeBytes(directory)) - fileLength < freeBytesMin)
      throw new Error(
        `the repair needs ${fileLength} bytes on the disk that holds ${directory}; free up disk space`
      )
  }

  /**
   * Seals and checkpoints a segment so that its content can be replaced. The active segment cannot be replaced, because every checkpoint
   * includes its checksum. Returns the first retained token as of the latest checkpoint.
   */
  async #makeSealed(segment: number): Promise<number> {
    const { state } = this.store
    const { group } = this.definition
    if (state.segments.activeSegment === segment) state.sealSegment()
    const { firstToken } = state.segments
    // A checkpoint in progress may have started before the seal, so two runs may be needed.
    for (let runs = 0; ; runs++) {
      const newest = this.checkpointer.newest(group)?.payload as ContextCheckpoint | undefined
      const deletedBefore = state.features.firstToken(newest)
      if ((newest?.segments.segment ?? 0) > segment && deletedBefore >= firstToken) return deletedBefore
      if (runs === 2)
        throw new ServerError('AXONIQ-9100', 'Cannot write a checkpoint. Free up disk space and try again')
      await this.checkpointer.run()
    }
  }
}
