import { join } from 'node:path'
import type { CommittedEntry, GroupPosition, StateMachine } from '../../consensus/index.js'
import { sleep } from '../../kernel/index.js'
import {
  StorageCorruptionError,
  StorageFullError,
  StorageIoError,
  UnreadableSegmentError
} from '../../storage/index.js'
import { type Checkpointer, LOG_START } from '../core/checkpointer.js'
import { ContextCheckpointer } from '../core/context-checkpointer.js'
import { ContextState } from '../core/context-state.js'
import { ContextStore } from '../core/context-store.js'
import type { ContextDefinition, ContextOptions } from '../core/event-store-options.js'
import type { BackgroundServices, LeaderTask } from '../core/feature.js'
import type { FeatureSet } from '../core/feature-set.js'
import { alternateKeySpace } from '../core/state/keys.js'
import type { ContextCheckpoint } from '../core/state-schema.js'
import { shouldTransferLeadership } from '../core/write-checks.js'
import { detachedBeside, NOTE_FILE, quarantineFiles } from './detached/detached-replicas.js'
import { SET_ASIDE_SUFFIX } from './directory/context-directories.js'
import { PreservedState } from './directory/preserved-state.js'
import type { IntegrityManager } from './integrity/integrity-manager.js'
import { OnlineReplicaFiles } from './integrity/online-replica-files.js'
import { recoverUncheckpointedEvents } from './recovery/event-recovery.js'
import { ContextTransfer } from './transfer/context-transfer.js'
import { finishInstall, removeStagingDirectories } from './transfer/segment-install.js'

export interface RunningContextOptions extends Pick<BackgroundServices, 'isCopying'> {
  readonly features: FeatureSet
  readonly integrity: IntegrityManager
  readonly definition: ContextDefinition
  /** Whether the directory holds anything other than segments and a label. */
  readonly hasOtherFiles: boolean
  readonly checkpointer: Checkpointer
  /** Deletes the keys of a previous state. Purges are batched across contexts, so that startup opens few iterators. */
  readonly purge: (keySpace: number) => Promise<void>
}

const REPAIR_POLL_MS = 1000

/** The state machine of an open context. It connects the replicated state to the log, checkpoints, state transfers and clients. */
export class RunningContext implements StateMachine {
  readonly featureVersionMax: number
  readonly store: ContextStore
  readonly transfer: ContextTransfer
  readonly files: OnlineReplicaFiles
  readonly #participant: ContextCheckpointer
  #phase: 'opening' | 'running' | 'stopped' = 'opening'
  #isLeader = false
  /** Whether the next entry is blocked on a corrupt event that was not repaired in time. */
  #awaitsRepair = false
  #leaderWork: readonly LeaderTask[] = []
  /** The log index of the last state received from a peer. The effects of all entries up to this index are already in that state. */
  #containedIndex = 0
  #purging: Promise<void> = Promise.resolve()

  private constructor(
    private readonly options: RunningContextOptions,
    state: ContextState,
    restored: GroupPosition | undefined
  ) {
    const { definition, checkpointer, features } = options
    this.featureVersionMax = features.featureVersionMax
    this.transfer = new ContextTransfer(this, options)
    this.#participant = new ContextCheckpointer(definition.group, state, restored)
    this.store = new ContextStore(state)
    this.files = new OnlineReplicaFiles(definition, this.store, checkpointer)
  }

  /** Opens the state as of the last checkpoint, and replays the log entries after it. */
  static async open(config: ContextOptions, options: RunningContextOptions): Promise<RunningContext> {
    const { definition, hasOtherFiles, checkpointer, features } = options
    const restored = checkpointer.newest(definition.group)
    const received = restored?.payload as ContextCheckpoint | undefined
    if (received?.installed !== undefined) await finishInstall(config, received)
    else if (hasOtherFiles) await removeStagingDirectories(config)
    const resumed = definition.resumeAt && { position: definition.resumeAt, payload: received }
    const checkpoint =
      resumed ?? (await recoverUncheckpointedEvents({ ...config, checkpointer, features }, restored))
    const payload = checkpoint?.payload as ContextCheckpoint | undefined
    const state = await openState(config, features, payload)
    const context = new RunningContext(options, state, checkpoint?.position)
    try {
      if (resumed !== undefined) {
        // Opening has truncated the event files to the checkpoint. If a power loss undid that, the files would be ahead of the new log,
        // and the next start would refuse the context.
        await state.syncEvents()
        await checkpointer.put(definition.group, resumed)
      }
      if (hasOtherFiles) {
        // The directory may have been a detached replica until now.
        await config.fs.remove(join(config.directory, NOTE_FILE))
        await new PreservedState(config).remove()
      }
      context.#purge(alternateKeySpace(state.keySpace))
      const position = checkpoint?.position ?? (await persistMembership(options, state))
      await config.sequencer.start(definition.group, context, position)
    } catch (error) {
      await context.close()
      const { cause } = error as Error
      if (!(cause instanceof UnreadableSegmentError)) throw error
      config.sequencer.halt?.(definition.group)
      throw cause
    }
    checkpointer.add(context.#participant)
    context.transfer.enable()
    context.#phase = 'running'
    context.#startWork()
    return context
  }

  get group(): number {
    return this.options.definition.group
  }

  get state(): ContextState {
    return this.store.state
  }

  /**
   * True while the disk is nearly full, corruption blocks the next entry, a plugin is missing, or the replica has an outdated name. A leader
   * then transfers its leadership.
   */
  get cannotWrite(): boolean {
    const { options } = this.state
    if (this.store.hasGivenUpName) return true
    return shouldTransferLeadership(this.store) || this.#awaitsRepair || options.manager.lacksPlugins(options)
  }

  useFeatureVersion(version: number): void {
    this.state.featureVersion = version
  }

  prepare(data: Buffer): Promise<void> | undefined {
    const { applyThrottle } = this.state
    if (applyThrottle.isPauseDue)
      return applyThrottle.pause(() => this.#checkpoint()).then(() => this.prepare(data))
    return this.state.prepare(data)?.catch((error: unknown) => this.#recoverFromFailedPrepare(data, error))
  }

  apply(entry: CommittedEntry): unknown {
    return entry.index <= this.#containedIndex ? undefined : this.state.apply(entry)
  }

  stateDigest(): number {
    return this.state.stateDigest()
  }

  endBatch(): Promise<void> | undefined {
    return this.state.endBatch(this.#phase === 'running' && !this.#isLeader)
  }

  leaderChanged(isLeader: boolean): void {
    this.#isLeader = isLeader
    this.#restartLeaderWork()
  }

  purged(): Promise<void> {
    return this.#purging
  }

  /**
   * Replaces the state with a state received from a peer. A single fsynced batch commits the switch, so a restart finds either the old or
   * the new state. Client calls wait in the meantime, and streams then resume where they paused.
   */
  async install(position: GroupPosition, checkpoint: ContextCheckpoint): Promise<void> {
    await this.#commitInstall(position, checkpoint)
    const old = this.state
    const replaced = this.store.beginReplacement()
    try {
      const state = await this.#swapState(old, checkpoint)
      state.featureVersion = old.featureVersion
      this.#containedIndex = position.index
      this.#participant.replaced(state, position)
      replaced(state)
    } catch (error) {
      this.#participant.hold()
      replaced(old)
      // The old state is closed, so it cannot take the committed entries that are still queued.
      old.options.sequencer.halt?.(this.group)
      // Have the context reopened. That completes the install once there is free space, and triggers the repair of corrupt files.
      if ([StorageCorruptionError, StorageIoError, StorageFullError].some(kind => error instanceof kind))
        this.state.options.onStorageFailure(error)
      else this.state.options.onFatal(error)
      throw error
    }
    this.#startWork()
    this.options.integrity.changed()
    this.#purge(old.keySpace)
  }

  /** Ends all event streams, and stops the features' leader-only work. */
  stop(): void {
    this.store.endStreams()
    this.#phase = 'stopped'
    this.#restartLeaderWork()
  }

  /** Like `stop`, but also rejects in-flight and later calls with `reason`. */
  fail(reason: string): void {
    this.store.closeStreams(reason)
    this.stop()
  }

  async close(): Promise<void> {
    this.store.closeStreams()
    this.stop()
    await this.transfer.close()
    await this.state.close()
    await this.#purging
  }

  /** Writes a checkpoint, unless the context is still replaying its log and is not yet part of checkpoints. */
  #checkpoint(): Promise<void> | undefined {
    if (this.#phase !== 'running') return undefined
    return this.options.checkpointer.run().catch(this.state.options.onFatal)
  }

  /**
   * Handles a failed `prepare`, which would otherwise stop the group on this node until a restart. If an event is corrupt, waits for the
   * repair and retries. After an I/O error, reports the failure so that the replica is reopened.
   */
  async #recoverFromFailedPrepare(data: Buffer, error: unknown): Promise<void> {
    const isRunning = () => this.#phase === 'running'
    if (error instanceof StorageIoError && isRunning()) this.state.options.onStorageFailure(error)
    if (!(error instanceof StorageCorruptionError) || !isRunning() || this.files.corrupt.length === 0)
      throw error
    const { clock, log } = this.state.options
    log.warn(
      { context: this.store.name, error },
      'replica cannot apply log entries until a corrupt event is repaired'
    )
    const describeCorruption = () => JSON.stringify(this.files.corrupt)
    const before = describeCorruption()
    this.#awaitsRepair = true
    while (isRunning() && describeCorruption() === before) await sleep(clock, REPAIR_POLL_MS)
    this.#awaitsRepair = false
    if (!isRunning()) throw error
    await this.prepare(data)
  }

  #startWork(): void {
    const { checkpointer, isCopying, integrity, definition } = this.options
    const config = this.state.options
    const repairSources = () => integrity.repairSources(definition)
    this.state.segments.integrity.repairs = integrity.repairCoordinator(this.files)
    this.state.startWork({
      store: this.store,
      discardReceived: () => this.transfer.discardReceived(),
      hasQuarantinedFiles: async () =>
        (await config.fs.isDirectory(config.directory + SET_ASIDE_SUFFIX)) ||
        (await detachedBeside(config).listQuarantinedOf(config)).length > 0,
      checkpointer,
      isCopying,
      repairsEnded: () => integrity.repairer.idle(),
      repairSources
    })
    this.#restartLeaderWork()
  }

  #restartLeaderWork(): void {
    for (const work of this.#leaderWork) work.stop()
    const { store, state } = this
    const mayLead = this.#isLeader && this.#phase === 'running'
    this.#leaderWork = mayLead
      ? state.features.all.flatMap(
          feature =>
            feature.lead?.({ store, state: state.stateOf(feature), api: store.feature(feature) }) ?? []
        )
      : []
  }

  async #commitInstall(position: GroupPosition, checkpoint: ContextCheckpoint): Promise<void> {
    const { segments } = this.state
    this.#participant.hold()
    try {
      // The new state reuses this node's sealed segments, which may not have been fsynced yet.
      await this.state.syncEvents()
      await this.options.checkpointer.replace(this.group, { position, payload: checkpoint })
    } catch (error) {
      this.#participant.release()
      if (!(error instanceof StorageFullError) && error !== segments.failure)
        this.state.options.onFatal(error)
      throw error
    }
  }

  async #swapState(old: ContextState, checkpoint: ContextCheckpoint): Promise<ContextState> {
    await old.close()
    await finishInstall(old.options, checkpoint)
    return openState(old.options, old.features, checkpoint)
  }

  #purge(keySpace: number): void {
    this.#purging = this.options
      .purge(keySpace)
      .catch((error: unknown) =>
        this.state.options.log.warn(
          { context: this.store.name, error },
          'failed to delete the keys of a previous state; will retry at the next startup'
        )
      )
  }
}

function openState(config: ContextOptions, features: FeatureSet, checkpoint: ContextCheckpoint | undefined) {
  return ContextState.open(config, features, checkpoint, path => quarantineFiles(config, 'unclaimed', [path]))
}

/**
 * Persists the membership before this node participates in the group. The log may not contain the membership, because the log may be empty
 * or may end before this member was added. Without this step, a node that crashed would assume that it had bootstrapped the group. It would
 * then become leader and replicate its empty state to all other members.
 */
async function persistMembership(
  { definition, checkpointer }: RunningContextOptions,
  state: ContextState
): Promise<GroupPosition> {
  const { group, membership } = definition
  if (membership === undefined) return LOG_START
  const position = { ...LOG_START, membership }
  await checkpointer.put(group, { position, payload: state.save() })
  return position
}
