import { StorageCorruptionError, StorageFullError } from '../../storage/index.js'
import type { Checkpointer } from '../core/checkpointer.js'
import type { ContextDefinition, CoreDeps } from '../core/event-store-options.js'
import type { RecoveredLog, Sequencer } from '../core/ports.js'
import type { KeySpacePurger } from '../core/state/purge.js'
import { mayHoldUniqueData } from './detached/detached-replicas.js'
import { readLabel } from './directory/replica-label.js'
import { hasReceivedData } from './recovery/directory-checks.js'
import { convertReturnedFiles } from './recovery/returned-files.js'
import { writePreservedStore } from './removal/preserve.js'
import type { ReplicaEraser } from './removal/replica-eraser.js'
import type { RemovalDetails, ReplicaFiles } from './removal/replica-files.js'
import type { RunningContext } from './running-context.js'
import type { UnavailableContexts } from './unavailable-contexts.js'

export interface ContextRemovalDeps {
  readonly core: CoreDeps
  readonly checkpointer: Checkpointer
  readonly files: ReplicaFiles
  readonly erasure: ReplicaEraser
  readonly unavailable: UnavailableContexts
  readonly purger: KeySpacePurger
  running(definition: ContextDefinition): RunningContext | undefined
  hasState(group: number): boolean
  /** Opens a context with the given dependencies, without serving it to clients. */
  openContext(definition: ContextDefinition, deps: CoreDeps): Promise<RunningContext>
  closeContext(definition: ContextDefinition, stopGroup: () => Promise<void>): Promise<void>
}

/** Removes a context's replica from this node. The methods differ in what happens to its data (ADR 25). */
export class ContextRemoval {
  constructor(private readonly deps: ContextRemovalDeps) {}

  /**
   * Deletes a context at an operator's request. Destroys its files, log and keys, and then erases their residue in the background. A
   * preserved store is kept, and event files whose ownership is uncertain are quarantined. Like the other removal methods, this is safe to retry after a
   * failure or a crash.
   */
  async eraseContext(definition: ContextDefinition): Promise<void> {
    const isCertain = await this.#ownsFiles(definition)
    const { files, checkpointer } = this.deps
    const replica = await files.locate(definition)
    // A store in the `returned` subdirectory is still a preserved one. An open replica has converted it already.
    if (isCertain && !checkpointer.isBeingRemoved(definition.group) && !hasReceivedData(replica, definition))
      await convertReturnedFiles(replica, definition)
    await this.#remove(definition, () => files.erase(definition, isCertain))
  }

  /** Removes a context, and leaves all of its data in its directory as a preserved store. */
  async preserveContext(definition: ContextDefinition): Promise<void> {
    await this.#halt(definition)
    await this.deps.files.requireMounted(definition)
    if (this.deps.unavailable.is('failed', definition)) await this.#writeOutLog(definition, 0)
    const { files } = this.deps
    await writePreservedStore(definition, await files.locate(definition))
    await this.#remove(definition, () => files.removeIfNothingPreserved(definition))
  }

  /** Removes a context, and moves its data to quarantine. */
  async quarantineContext(definition: ContextDefinition, removal: RemovalDetails): Promise<void> {
    const isCertain = await this.#ownsFiles(definition)
    await this.#halt(definition)
    if (mayHoldUniqueData(removal.reason)) await this.deps.files.requireMounted(definition)
    await this.#writeOutLog(definition).catch((error: unknown) => {
      // A full disk is tolerated, because the group has every committed entry. The exception is a replica that may hold entries that
      // the group lacks.
      if (!(error instanceof StorageFullError) || mayHoldUniqueData(removal.reason)) throw error
    })
    const moveFiles = await this.deps.files.prepareQuarantine(definition, { ...removal, isCertain })
    await this.#remove(definition, moveFiles)
  }

  /** Deletes the log and keys of a context that is not open and whose directory is unknown. */
  async discardState(contextId: number): Promise<void> {
    await this.deps.erasure.eraseAfter(contextId, `with id ${contextId}`, () =>
      this.#removeState({ contextId, group: contextId }, async () => {})
    )
  }

  /**
   * Replays the log into the event files. The files are first truncated to the checkpoint, which also discards anything that a failed fsync
   * left behind. Does nothing if the files are corrupt.
   */
  async #writeOutLog(definition: ContextDefinition, upTo?: number): Promise<void> {
    const { group } = definition
    const { core, unavailable, checkpointer } = this.deps
    const { recoveredLog } = core.sequencer
    if (recoveredLog === undefined) return
    if (unavailable.is('corrupt', definition) || checkpointer.isBeingRemoved(group)) return
    if (recoveredLog.lastIndex(group) <= (checkpointer.newest(group)?.position.index ?? 0)) return
    try {
      const sequencer = replayOnlySequencer(recoveredLog, upTo)
      const open = await this.deps.openContext(definition, { ...core, sequencer })
      await open.state.syncEvents().finally(() => open.close())
    } catch (error) {
      if (!(error instanceof StorageCorruptionError)) throw error
    }
  }

  /** Returns whether a context definitely owns the event files in its directory: the context is running, or the label matches. */
  async #ownsFiles(definition: ContextDefinition): Promise<boolean> {
    if (this.deps.running(definition) !== undefined) return true
    const { group, contextId, name, uid = name, cluster } = definition
    const label = await readLabel(await this.deps.files.locate(definition))
    // A context that had no uid gets its former name as one in a switch-over.
    const isLabelled =
      label?.contextId === contextId && (label.uid ?? label.name) === uid && label.cluster === cluster
    return isLabelled && (this.deps.hasState(group) || !this.deps.unavailable.is('corrupt', definition))
  }

  /** Stops a context permanently. It is checkpointed first, so that its log does not pin journal files if the removal fails. */
  async #halt(definition: ContextDefinition): Promise<void> {
    const { group } = definition
    const { sequencer } = this.deps.core
    const open = this.deps.running(definition)
    open?.store.closeStreams()
    if (open !== undefined) await this.deps.checkpointer.advanceTo(group, sequencer.applied(group).index)
    await this.deps.closeContext(definition, async () => sequencer.halt?.(group))
    const newest = this.deps.checkpointer.newest(group)
    if (open !== undefined && newest !== undefined) sequencer.checkpointed(group, newest.position)
    await convertReturnedFiles(await this.deps.files.locate(definition), definition)
  }

  async #remove(definition: ContextDefinition, disposeOfFiles: () => Promise<void>): Promise<void> {
    const { sequencer } = this.deps.core
    // Erase the residue even if the context still exists on other nodes. If the context is deleted later, this node may have left the
    // cluster by then, and would never be notified.
    await this.deps.erasure.eraseAfter(definition.contextId, definition.name, async () => {
      this.deps.running(definition)?.store.closeStreams()
      await this.deps.closeContext(definition, async () => sequencer.halt?.(definition.group))
      await this.deps.files.quarantineReplacedStore(definition)
      await this.#removeState(definition, disposeOfFiles)
    })
    this.deps.unavailable.clear(definition)
  }

  async #removeState(
    { group, contextId }: Pick<ContextDefinition, 'group' | 'contextId'>,
    disposeOfFiles: () => Promise<void>
  ): Promise<void> {
    const { sequencer } = this.deps.core
    // Without this marker, a restart after a crash would find a state whose log is missing.
    if (this.deps.hasState(group)) await this.deps.checkpointer.beginRemoval(group)
    sequencer.remove(group)
    await disposeOfFiles()
    await this.deps.purger.purgeContext(contextId)
    this.deps.checkpointer.remove(group)
  }
}

/**
 * Creates a sequencer that writes a replica's log to its event files before the replica is removed. `start` applies every log entry,
 * committed or not, up to index `upTo` (by default, the end of the log). The sequencer never contacts other nodes. It reports an applied
 * index of -1, which prevents checkpoints.
 */
function replayOnlySequencer(recoveredLog: RecoveredLog, upTo?: number): Sequencer {
  return {
    recoveredLog,
    async start(group, machine, applied) {
      machine.useFeatureVersion?.(machine.featureVersionMax ?? 1)
      const lastIndex = upTo ?? recoveredLog.lastIndex(group)
      for await (const entry of recoveredLog.entries(group, applied.index + 1, lastIndex)) {
        await machine.prepare(entry.data)
        machine.apply(entry)
        await machine.endBatch()
      }
    },
    applied: () => ({ index: -1, term: 0 }),
    propose: () => Promise.reject(new Error('this replica is being removed')),
    replayBytes: 0,
    open: async () => [],
    remove: () => {},
    checkpointed: () => {},
    close: async () => {}
  }
}
