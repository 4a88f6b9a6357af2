import { dirname } from 'node:path'
import type { GroupPosition } from '../../../consensus/index.js'
import { OfflineSegments, type RecordSource, type TransactionStamp } from '../../../storage/index.js'
import { importKeys } from '../backup/state-import.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'
import type { ContextDirectories } from '../context-directories.js'
import { decodeEntryHeader, encodeEntry, entryBody } from '../entry.js'
import type { ContextDefinition, CorePorts } from '../event-store-options.js'
import { SegmentManifest } from '../integrity/segment-manifest.js'
import { quarantineFiles, type ReplicaDirectory } from '../removal/quarantine.js'
import { labelReplica, removeLabel } from '../removal/replica-label.js'
import { firstKeySpace } from '../state/keys.js'
import { PreservedFolder, type PreservedManifest } from './preserved-folder.js'
import { ReturnedSegments } from './returned-segments.js'

export interface PreservedStoresOptions extends CorePorts {
  readonly directories: ContextDirectories
  readonly checkpointer: Checkpointer
  readonly suffix: string
}

export interface StoreEnd {
  /** Of the last event; -1 in a store that is empty, or whose events are all deleted. */
  readonly token: number
  /** Its transaction, if the files still have it. */
  readonly last: TransactionStamp | undefined
}

/** The event stores on this node that belong to no context, each known by the path of its directory. */
export class PreservedStores {
  constructor(private readonly options: PreservedStoresOptions) {}

  /** The newest store of a context with this name. One from a backup counts only if `isFromBackup`, and then comes first. */
  async find(name: string, isFromBackup: boolean): Promise<string | undefined> {
    const restored = isFromBackup ? await this.restored(name) : undefined
    return restored ?? this.#firstOf(await this.options.directories.allOf(name))
  }

  restored(name: string): Promise<string | undefined> {
    return this.#firstOf([this.options.directories.restored(name)])
  }

  /** The store in the directory of this very context. */
  async inPlace({ directory }: ContextDefinition): Promise<string | undefined> {
    return this.#firstOf([await this.options.directories.of(directory)])
  }

  /** Throws a StorageCorruptionError. */
  manifest(directory: string): Promise<PreservedManifest> {
    return this.#folder(directory).manifest()
  }

  /** Reads the keys and the log of a store. Throws a StorageCorruptionError. */
  verifyState(directory: string): Promise<void> {
    return this.#folder(directory).verify()
  }

  /** Reads the event files of a store. Throws a StorageCorruptionError. */
  async verifyEvents(directory: string): Promise<StoreEnd> {
    const { segments, checkpoint } = await this.manifest(directory)
    const files = new OfflineSegments(this.#place(directory))
    await files.verify(segments, checkpoint.segments)
    const token = (segments.findLast(({ dataLength }) => dataLength > 0)?.nextToken ?? 0) - 1
    return { token, last: await files.lastStamp(segments) }
  }

  /** Restores the event files to what the manifest of the store says. Throws a StorageCorruptionError if the sources lack an event. */
  async repair(directory: string, sources: readonly RecordSource[]): Promise<void> {
    const place = this.#place(directory)
    await new OfflineSegments(place).repair((await this.manifest(directory)).segments, {
      sources,
      quarantineFile: path => quarantineFiles(place, 'unclaimed', [path])
    })
  }

  /** Makes a store whose state is verified the first state of a context, at this position. The context must be opened next. */
  async beginWith(directory: string, definition: ContextDefinition, position: GroupPosition): Promise<void> {
    const { store, checkpointer, sequencer } = this.options
    const folder = new PreservedFolder(await this.#moveTo(definition, directory))
    const { checkpoint, segments } = await folder.manifest()
    await sequencer.recoveredLog?.reuse?.(definition.group)
    for await (const items of folder.read('keys')) await importKeys(store, definition.contextId, items)
    await SegmentManifest.create(
      store,
      firstKeySpace(definition.contextId),
      segments
        .filter(({ segment }) => segment < checkpoint.segments.segment)
        .map(({ isDropped: _, ...summary }) => summary)
    )
    await checkpointer.put(definition.group, { position, payload: checkpoint }, [])
    sequencer.checkpointed(definition.group, position)
  }

  /** Leaves the files of a store that fits to the first transfer of a context. The context must be created next. */
  async offer(directory: string, definition: ContextDefinition): Promise<void> {
    const place = await this.#moveTo(definition, directory)
    await this.options.schema.removeFiles(place)
    await new ReturnedSegments(place).begin()
  }

  /** Runs before a context is opened in this directory. Finishes `beginWith`, also after a crash: the preserved log becomes its own. */
  async restoreLog(directory: string, { group, contextId }: ContextDefinition): Promise<void> {
    const { checkpointer, sequencer } = this.options
    const folder = this.#folder(directory)
    if (checkpointer.newest(group) === undefined || !(await folder.isComplete())) return
    // A crash has interrupted the removal of this very context, which still has its log.
    if ((await folder.manifest()).contextId === contextId) return
    const found = sequencer.recoveredLog!
    for await (const entries of folder.entries()) {
      const missing = entries
        .filter(({ index }) => index > found.lastIndex(group))
        .map(({ data, ...at }) => ({
          ...at,
          data: encodeEntry({ ...decodeEntryHeader(data), contextId }, entryBody(data))
        }))
      if (missing.length > 0) await found.restore(group, missing)
    }
  }

  /** Makes the returned files of a stopped member a preserved store again, if it has not used them yet. */
  async undoOffer(directory: string, { group }: ContextDefinition): Promise<void> {
    const { checkpointer, sequencer } = this.options
    const isEmpty = !checkpointer.newest(group)?.position.index && !sequencer.recoveredLog?.lastIndex(group)
    if (isEmpty) await new ReturnedSegments(this.#place(directory)).undo()
  }

  async #firstOf(directories: readonly string[]): Promise<string | undefined> {
    for (const directory of directories) if (await this.#folder(directory).isComplete()) return directory
    return undefined
  }

  /** Moves a store into the directory of a context, and labels it before any state is written: after a deletion, only the label identifies it. */
  async #moveTo(definition: ContextDefinition, directory: string): Promise<ReplicaDirectory> {
    const { fs, directories } = this.options
    const own = await directories.of(definition.directory)
    if (own !== directory) {
      // The tombstone of the former context must not reach these files.
      await removeLabel({ fs, directory })
      await removeLabel({ fs, directory: own })
      await fs.rename(directory, own)
    }
    // Unconditional, because an earlier attempt may have crashed between its rename and this fsync.
    await fs.syncDirectory(dirname(own))
    await labelReplica({ fs, directory: own }, definition, definition.membership?.self)
    return this.#place(own)
  }

  #folder(directory: string): PreservedFolder {
    return new PreservedFolder(this.#place(directory))
  }

  #place(directory: string): ReplicaDirectory {
    return { ...this.options, directory }
  }
}
