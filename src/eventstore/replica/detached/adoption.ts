import { dirname } from 'node:path'
import type { GroupPosition } from '../../../consensus/index.js'
import { OfflineSegments, type RecordSource, type TransactionHeader } from '../../../storage/index.js'
import type { Checkpointer } from '../../core/checkpointer.js'
import { decodeEntryHeader, encodeEntry, entryBody } from '../../core/entry.js'
import type { ContextDefinition, CoreDeps } from '../../core/event-store-options.js'
import { importKeys } from '../../core/state/key-values.js'
import { initialKeySpace } from '../../core/state/keys.js'
import { SegmentManifest } from '../../core/state/segment-manifest.js'
import type { ContextDirectories } from '../directory/context-directories.js'
import { type PreservedManifest, PreservedState } from '../directory/preserved-state.js'
import { labelReplica, removeLabel } from '../directory/replica-label.js'
import { ReusableSegments } from '../recovery/returned-files.js'
import { type QuarantineOptions, quarantineFiles } from './detached-replicas.js'

export interface PreservedStoresOptions extends CoreDeps {
  readonly directories: ContextDirectories
  readonly checkpointer: Checkpointer
  readonly suffix: string
}

export interface LastEvent {
  /** Token of the last event, or -1 if the store is empty or all of its events have been deleted. */
  readonly token: number
  /** The transaction that holds the last event, if it is still in the files. */
  readonly last: TransactionHeader | undefined
}

/** Manages the event stores on this node that do not belong to any context. Each is identified by the path of its directory. */
export class PreservedStores {
  constructor(private readonly options: PreservedStoresOptions) {}

  /** Returns the newest preserved store for a context name. If `isFromBackup` is set, a store restored from a backup takes precedence. */
  async find(name: string, isFromBackup: boolean): Promise<string | undefined> {
    const restored = isFromBackup ? await this.findRestored(name) : undefined
    return restored ?? this.#findFirst(await this.options.directories.listGenerations(name))
  }

  /** Returns the store that was restored from a backup for a context name, if there is one. */
  findRestored(name: string): Promise<string | undefined> {
    return this.#findFirst([this.options.directories.restoreTarget(name)])
  }

  /** Returns the preserved store in this context's own directory, if there is one. */
  async findInOwnDirectory({ directory }: ContextDefinition): Promise<string | undefined> {
    return this.#findFirst([await this.options.directories.resolve(directory)])
  }

  /** Reads a store's manifest. Throws a StorageCorruptionError if it is missing or corrupt. */
  manifest(directory: string): Promise<PreservedManifest> {
    return this.#state(directory).manifest()
  }

  /** Verifies a store's keys and log. Throws a StorageCorruptionError if they are corrupt. */
  verifyState(directory: string): Promise<void> {
    return this.#state(directory).verify()
  }

  /** Verifies a store's event files, and returns its last event. Throws a StorageCorruptionError if they are corrupt. */
  async verifyEvents(directory: string): Promise<LastEvent> {
    const { segments, checkpoint } = await this.manifest(directory)
    const files = new OfflineSegments(this.#location(directory))
    await files.verify(segments, checkpoint.segments)
    const token = (segments.findLast(({ dataLength }) => dataLength > 0)?.nextToken ?? 0) - 1
    return { token, last: await files.lastStamp(segments) }
  }

  /** Repairs a store's event files to match its manifest. Throws a StorageCorruptionError if the sources lack an event. */
  async repair(directory: string, sources: readonly RecordSource[]): Promise<void> {
    const location = this.#location(directory)
    await new OfflineSegments(location).repair((await this.manifest(directory)).segments, {
      sources,
      quarantineFile: path => quarantineFiles(location, 'unclaimed', [path])
    })
  }

  /** Makes a verified store the initial state of a context, at `position`. The context must be opened next. */
  async adopt(directory: string, definition: ContextDefinition, position: GroupPosition): Promise<void> {
    const { store, checkpointer, sequencer } = this.options
    const state = new PreservedState(await this.#moveTo(definition, directory))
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

  /** Keeps a compatible store's event files, so that the context's first state transfer can reuse them. Create the context afterwards. */
  async offerForReuse(directory: string, definition: ContextDefinition): Promise<void> {
    const location = await this.#moveTo(definition, directory)
    await this.options.schema.removeFiles(location)
    await new ReusableSegments(location).begin()
  }

  /** Completes `adopt` by appending the preserved log to the group's log. Idempotent. Must run before the context opens. */
  async restoreLog(directory: string, { group, contextId }: ContextDefinition): Promise<void> {
    const { checkpointer, sequencer } = this.options
    const state = this.#state(directory)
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

  /** Reverts `offerForReuse` for a stopped member, so that its files form a preserved store again. Does nothing if they have been used. */
  async undoOffer(directory: string, { group }: ContextDefinition): Promise<void> {
    const { checkpointer, sequencer } = this.options
    const isEmpty = !checkpointer.newest(group)?.position.index && !sequencer.recoveredLog?.lastIndex(group)
    if (isEmpty) await new ReusableSegments(this.#location(directory)).undo()
  }

  async #findFirst(directories: readonly string[]): Promise<string | undefined> {
    for (const directory of directories) if (await this.#state(directory).isComplete()) return directory
    return undefined
  }

  /**
   * Moves a store into a context's directory, and writes the replica label before any state is written. If the context is later deleted,
   * only the label links the directory to it.
   */
  async #moveTo(definition: ContextDefinition, directory: string): Promise<QuarantineOptions> {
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
    await labelReplica({ fs, directory: own }, definition, definition.membership?.self)
    return this.#location(own)
  }

  #state(directory: string): PreservedState {
    return new PreservedState(this.#location(directory))
  }

  #location(directory: string): QuarantineOptions {
    return { ...this.options, directory }
  }
}
