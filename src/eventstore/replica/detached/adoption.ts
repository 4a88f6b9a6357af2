import { dirname, join } from 'node:path'
import type { GroupPosition } from '../../../consensus/index.js'
import {
  findUncheckpointedTransactions,
  OfflineSegments,
  StorageCorruptionError
} from '../../../storage/index.js'
import { hasClassicEvents } from '../../core/append/transaction-scan.js'
import { type Checkpointer, LOG_START } from '../../core/checkpointer.js'
import { decodeEntryHeader, encodeEntry, entryBody } from '../../core/entry.js'
import type { ContextDefinition, CoreDeps } from '../../core/event-store-options.js'
import { importKeys } from '../../core/state/key-values.js'
import { initialKeySpace } from '../../core/state/keys.js'
import { SegmentManifest } from '../../core/state/segment-manifest.js'
import type { PortableCheckpoint } from '../../core/state-schema.js'
import {
  type ContextDirectories,
  parseEventFileName,
  RESTORED_DIRECTORY,
  restoreTarget
} from '../directory/context-directories.js'
import { BACKUP_CONTEXT_ID, PreservedState } from '../directory/preserved-state.js'
import { labelNewReplica, removeLabel } from '../directory/replica-label.js'
import type { DetachedReader } from './detached-reader.js'
import {
  type DetachedReplica,
  type DetachedReplicas,
  type StorageLocation,
  UNFINISHED_NOTE_FILE
} from './detached-replicas.js'

export interface AdoptionOptions extends CoreDeps, StorageLocation {
  readonly directories: ContextDirectories
  readonly checkpointer: Checkpointer
  readonly detached: DetachedReplicas
  readonly reader: DetachedReader
}

const START = { segment: 0, length: 0, nextToken: 0 }

/** Gives detached replicas, or single files of them, to a context. */
export class Adoption {
  constructor(private readonly options: AdoptionOptions) {}

  /** Makes a verified replica the initial state of a context, at `position`. The context must be opened next. */
  async adopt(
    { directory }: DetachedReplica,
    definition: ContextDefinition,
    position: GroupPosition
  ): Promise<void> {
    const { fs, store, checkpointer, sequencer } = this.options
    const state = new PreservedState({ fs, directory: await this.#moveTo(definition, directory) })
    const { checkpoint, segments } = await state.manifest()
    await sequencer.recoveredLog?.reuse?.(definition.group)
    for await (const items of state.read('keys')) await importKeys(store, definition.contextId, items)
    const sealed = segments
      .filter(({ segment }) => segment < checkpoint.segments.segment)
      .map(({ isDropped: _, ...summary }) => summary)
    await SegmentManifest.create(store, initialKeySpace(definition.contextId), sealed)
    await checkpointer.put(definition.group, { position, payload: checkpoint })
    sequencer.checkpointed(definition.group, position)
  }

  /** Completes `adopt` by appending the preserved log to the group's log. Idempotent. Must run before the context opens. */
  async restoreLog(directory: string, { group, contextId }: ContextDefinition): Promise<void> {
    const { fs, checkpointer, sequencer } = this.options
    const state = new PreservedState({ fs, directory })
    if (checkpointer.newest(group) === undefined || !(await state.isComplete())) return
    // A matching id means that a crash interrupted the removal of this same context. Its log still exists, so nothing needs restoring.
    if ((await state.manifest()).contextId === contextId) return
    const recoveredLog = sequencer.recoveredLog!
    for await (const entries of state.entries()) {
      const missing = entries
        .filter(({ index }) => index > recoveredLog.lastIndex(group))
        .map(({ data, ...at }) => ({
          ...at,
          data: encodeEntry({ ...decodeEntryHeader(data), contextId }, entryBody(data))
        }))
      if (missing.length > 0) await recoveredLog.restore(group, missing)
    }
  }

  /**
   * Verifies a replica and takes it out of the quarantine, so that the next context named `name` adopts it. Throws a
   * StorageCorruptionError, and leaves the replica in the quarantine, if a file is corrupt or missing. `rename` adapts its checkpoint.
   */
  async restore(
    replica: DetachedReplica,
    name: string,
    rename = (checkpoint: PortableCheckpoint) => checkpoint
  ): Promise<{ readonly dcb: boolean; readonly nextToken: number; readonly hasState: boolean }> {
    const { fs, suffix } = this.options
    const target = restoreTarget(this.options, name)
    const location = { fs, directory: replica.directory, suffix }
    const state = new PreservedState(location)
    if (!(await state.isComplete())) await this.#describeBareFiles(replica)
    const { segments, checkpoint, dcb, logEnd } = await state.manifest()
    await state.verify()
    await new OfflineSegments(location).verify(segments, checkpoint.segments)
    await state.reassign(BACKUP_CONTEXT_ID, rename(checkpoint))
    await fs.removeIfEmpty(target)
    await fs.rename(replica.directory, target)
    await fs.syncDirectory(dirname(target))
    await fs.syncDirectory(dirname(replica.directory))
    await fs.remove(join(target, UNFINISHED_NOTE_FILE))
    await removeLabel({ fs, directory: target })
    return { dcb, nextToken: segments.at(-1)!.nextToken, hasState: logEnd.index > 0 }
  }

  /**
   * Lists the files that a running replica can rename over its stubs, which needs no free space. They come from its `restored` subdirectory
   * and from the quarantine. Any other detached replica must stay whole. `segment` is parsed from the file name, and is not verified.
   */
  async listAdoptableFiles(context: string, directory: string): Promise<{ segment: number; path: string }[]> {
    const { fs, suffix, detached } = this.options
    const quarantined = (await detached.listQuarantined())
      .filter(replica => replica.context === context && replica.isComplete)
      .map(replica => replica.directory)
    const files = []
    for (const parent of [join(directory, RESTORED_DIRECTORY), ...quarantined]) {
      for (const file of await fs.list(parent)) {
        const segment = parseEventFileName(file, suffix)
        if (segment !== undefined) files.push({ segment, path: join(parent, file) })
      }
    }
    return files
  }

  /**
   * Moves a replica into a context's directory, and writes the replica label before any state is written. If the context is later deleted,
   * only the label links the directory to it.
   */
  async #moveTo(definition: ContextDefinition, directory: string): Promise<string> {
    const { fs, directories } = this.options
    const own = await directories.resolve(definition.directory)
    if (own !== directory) {
      // Remove the old labels. Otherwise, the tombstone of the deleted context would apply to these files too.
      await removeLabel({ fs, directory })
      await removeLabel({ fs, directory: own })
      await fs.rename(directory, own)
    }
    // Always fsync, because an earlier attempt may have crashed between its rename and this fsync.
    await fs.syncDirectory(dirname(own))
    await labelNewReplica({ fs, directory: own }, definition)
    return own
  }

  /** Writes an empty checkpoint for event files that have no state. Opening the store then recovers all events from the files. */
  async #describeBareFiles(replica: DetachedReplica): Promise<void> {
    const location = { ...this.options, directory: replica.directory }
    let dcb = false
    const found = await findUncheckpointedTransactions(location, START, ({ events }) => {
      dcb ||= !hasClassicEvents(events)
    })
    const { ranges } = await this.options.reader.findEvents(replica)
    if (found === undefined || found.gap !== undefined || found.end.nextToken !== ranges.at(-1)?.to)
      throw new StorageCorruptionError(
        `${replica.directory} has no intact event with token ${found?.end.nextToken ?? 0}, and a context cannot be restored with a gap in its events`
      )
    const segments = await new OfflineSegments(location).describe(START)
    const empty = { position: LOG_START, logEnd: LOG_START, checkpoint: { segments: START } }
    await new PreservedState(location).write({ contextId: BACKUP_CONTEXT_ID, dcb, ...empty, segments }, {})
  }
}
