import { join } from 'node:path'
import { REPAIR_FILE, type TokenRange } from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'
import type { ContextCheckpoint } from '../context-state.js'
import type { ContextStore } from '../context-store.js'
import type { ContextDefinition } from '../event-store-options.js'
import { planPlaceholders } from './lost-events.js'
import type { RepairSources, ReplicaFiles } from './replica-files.js'

/** The event files of a running replica. */
export class OpenFiles implements ReplicaFiles {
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

  async repair(segment: number, { records, summaries }: RepairSources): Promise<void> {
    const { segments, manifest, options } = this.store.state
    const { fs, directory, freeBytesMin } = options
    const { fileLength } = segments.segmentOf(segment)
    if ((await fs.freeBytes(directory)) - fileLength < freeBytesMin)
      throw new Error(`the repair needs ${fileLength} bytes on the disk of ${directory}: free some space`)
    await segments.integrity.repair(segment, records, () => summaries(segment))
    await manifest.update(segments)
  }

  async acceptLoss(segment: number, { records }: RepairSources): Promise<TokenRange[]> {
    const { state } = this.store
    const { segments, manifest, options, parts, keySpace } = state
    await this.#makeSealed(segment)
    const wanted = segments.summaries().find(summary => summary.segment === segment)
    if (wanted === undefined)
      throw new ServerError(
        'AXONIQ-9000',
        `Nothing says what event segment ${segment} of ${options.name} should hold, because its footer was already corrupt when this release first saw it: repair it from a backup`
      )
    const path = join(options.directory, REPAIR_FILE)
    const sources = segments.integrity.ownSources(segment)
    // A source without the table of a rewritten segment may have its erased content.
    for (const source of records)
      if (!wanted.version || (await source.shifts(wanted)).length > 0) sources.push(source)
    const rebuilding = { wanted, path, sources }
    try {
      const { lost, fill } = await planPlaceholders({ ...options, keySpace }, rebuilding)
      const { summary, replace } = await segments.versions.rebuild({ ...rebuilding, fill })
      await parts.dcb.indexes.discardFrom(segment)
      await manifest.announce(summary)
      await segments.old.withoutChanges(replace)
      await manifest.update(segments)
      return lost
    } finally {
      await options.fs.remove(path)
    }
  }

  /** The checksum of the active segment is part of every checkpoint, so only a sealed one can get other content. */
  async #makeSealed(segment: number): Promise<void> {
    const { state } = this.store
    const { group } = this.definition
    if (state.segments.activeSegment === segment) state.sealSegment()
    // A checkpoint that is already running may have begun before the seal.
    await this.checkpointer.run()
    await this.checkpointer.run()
    const newest = this.checkpointer.newest(group)?.payload as ContextCheckpoint | undefined
    if ((newest?.segments.segment ?? 0) <= segment)
      throw new ServerError('AXONIQ-9100', 'No checkpoint can be written: free some space, and try again')
  }
}
