import assert from 'node:assert'
import type { GroupFoundInLog } from '../../consensus/index.js'
import { token } from '../../kernel/index.js'
import {
  CachePartition,
  CheckpointChain,
  checkDirectoryWritable,
  createReadResources,
  protectEventFiles,
  type ReadResources,
  StorageCorruptionError,
  StorageIoError,
  UnreadableSegmentError
} from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'
import { Checkpointer, type GroupCheckpoint } from '../core/checkpointer.js'
import type { ContextStore } from '../core/context-store.js'
import type {
  ContextDefinition,
  ContextOptions,
  ContextRef,
  CoreDeps,
  CoreOptions,
  EventStoreDeps
} from '../core/event-store-options.js'
import type { FeatureSet } from '../core/feature-set.js'
import { IndexMemory } from '../core/index/index-memory.js'
import { TailNotifier } from '../core/read/tail-notifier.js'
import { ChangeLog } from '../core/state/change-log.js'
import { initialKeySpace, KeyKind } from '../core/state/keys.js'
import { hasKeys, KeySpacePurger } from '../core/state/purge.js'
import type { ContextCheckpoint } from '../core/state-schema.js'
import { type FindEarlierKeys, PinnedState } from './backup/pinned-state.js'
import { ContextRemoval } from './context-removal.js'
import { Adoption } from './detached/adoption.js'
import { DetachedReader } from './detached/detached-reader.js'
import { DetachedReplicas, quarantineFiles } from './detached/detached-replicas.js'
import { ContextDirectories } from './directory/context-directories.js'
import { DiskGuard } from './disk-guard.js'
import { IntegrityManager } from './integrity/integrity-manager.js'
import {
  adoptOrphanedDirectory,
  missingDirectoryMessage,
  requireEmptyCheckpoint
} from './recovery/directory-checks.js'
import { checkLogIdentity } from './recovery/log-identity.js'
import { convertReturnedFiles } from './recovery/returned-files.js'
import { ReplicaEraser } from './removal/replica-eraser.js'
import { ReplicaFiles } from './removal/replica-files.js'
import { RunningContext } from './running-context.js'
import { UnavailableContexts } from './unavailable-contexts.js'

/** All contexts share one memory budget for their newest events. It is this many times the per-context limit `tailBytesMax`. */
const FULL_TAILS_MAX = 16

/** Opens, closes and looks up the contexts that store events on this node. */
export class EventStore {
  readonly checkpointer: Checkpointer
  readonly readResources: ReadResources
  readonly indexMemory: IndexMemory
  readonly directories: ContextDirectories
  readonly integrity: IntegrityManager
  readonly detached: DetachedReplicas
  readonly detachedReader: DetachedReader
  readonly adoption: Adoption
  /** Manages the files of replicas that are not running. */
  readonly files: ReplicaFiles
  readonly removal: ContextRemoval
  readonly erasure: ReplicaEraser
  readonly unavailable: UnavailableContexts
  private readonly deps: CoreDeps
  readonly #open = new Map<string, RunningContext>()
  readonly #pinned = new Set<PinnedState>()
  readonly #guard: DiskGuard
  readonly #purger: KeySpacePurger

  constructor(
    private readonly options: CoreOptions,
    unprotected: EventStoreDeps,
    private readonly features: FeatureSet
  ) {
    const changeLog = new ChangeLog(unprotected.store, features)
    const fs = protectEventFiles(unprotected.fs, options.suffix)
    const deps = { ...unprotected, schema: features, fs, store: changeLog.store, changeLog }
    this.deps = deps
    this.unavailable = new UnavailableContexts(deps.log)
    this.#purger = new KeySpacePurger(changeLog, features.keyKinds)
    this.readResources = createReadResources({
      clock: deps.clock,
      cacheBytesMax: options.readCacheBytesMax,
      cacheInitialBytes: options.readCacheInitialBytes,
      tailsBytesMax: FULL_TAILS_MAX * options.tailBytesMax,
      workers: deps.readWorkers
    })
    this.indexMemory = new IndexMemory(options.index, deps.clock)
    this.checkpointer = new Checkpointer({
      ...deps,
      chain: new CheckpointChain(Buffer.from([KeyKind.checkpoint])),
      intervalMs: options.checkpointIntervalMs,
      replayBytesMax: options.replayBytesMax
    })
    this.#guard = new DiskGuard({
      ...deps,
      directories: [options.directory, ...Object.values(options.otherDirectories)],
      freeBytesMin: options.freeBytesMin
    })
    this.directories = new ContextDirectories({ usedPaths: [], ...options, fs: deps.fs })
    const storage = { ...deps, directory: options.directory, suffix: options.suffix }
    this.detached = new DetachedReplicas(
      storage,
      context => this.#open.get(context)?.state.options.directory,
      () => deps.getManager().renamedDirectories()
    )
    const { checkpointer, directories, detached } = this
    const shared = { ...storage, checkpointer, directories, detached }
    this.detachedReader = new DetachedReader(shared)
    this.adoption = new Adoption({ ...shared, reader: this.detachedReader })
    this.files = new ReplicaFiles(shared)
    this.integrity = new IntegrityManager({
      ...options,
      deps,
      checkpointer,
      open: () => this.#serving.map(({ files }) => files),
      detachedReader: this.detachedReader
    })
    this.erasure = new ReplicaEraser({ ...deps, checkpointer, isCopying: () => this.#isCopying })
    this.removal = new ContextRemoval({
      core: deps,
      checkpointer,
      files: this.files,
      erasure: this.erasure,
      unavailable: this.unavailable,
      purger: this.#purger,
      running: definition => this.#running(definition),
      hasState: group => this.#hasState(group),
      openContext: (definition, replaying) => this.#openContext(definition, replaying),
      closeContext: (definition, stopGroup) => this.closeContext(definition, stopGroup)
    })
  }

  /** Opens the state store as of the last checkpoint, and returns the checkpoint of each group. */
  async open(): Promise<ReadonlyMap<number, GroupCheckpoint>> {
    await this.deps.fs.createDirectory(this.options.directory)
    await this.deps.store.open()
    await this.deps.changeLog.open()
    const restored = new Map(await this.checkpointer.restore())
    await this.erasure.open()
    await this.#guard.start()
    return restored
  }

  /** Opens the log, and verifies that it belongs to the state store. */
  async openLog(): Promise<readonly GroupFoundInLog[]> {
    const { sequencer } = this.deps
    const opened = await sequencer.open(this.checkpointer.positions())
    const { recoveredLog } = sequencer
    if (recoveredLog !== undefined)
      await checkLogIdentity(recoveredLog, this.deps, this.options.otherDirectories)
    return opened
  }

  /**
   * Opens a context and replays its log. If the context is corrupt, or the caller passes `corruption`, all calls to the context fail with a
   * description of the corruption. Other contexts are unaffected. After an I/O error, the events since the last checkpoint are rewritten
   * from the log and fsynced before the context is served again.
   */
  async openContext(definition: ContextDefinition, corruption?: string): Promise<void> {
    assert(
      !this.checkpointer.isBeingRemoved(definition.group),
      'a context cannot be opened while its removal is unfinished'
    )
    assert(!this.#open.has(definition.name), 'an earlier context with the same name must be closed first')
    if (corruption !== undefined) return this.unavailable.markCorrupt(definition, corruption)
    try {
      const { checkpointer, directories } = this
      await adoptOrphanedDirectory(definition, { ...this.options, ...this.deps, checkpointer, directories })
      const isNew = !this.#hasState(definition.group)
      if (isNew) await this.files.labelIfEmpty(definition)
      const context = await this.#openContext(definition)
      // An I/O error is reported through `failure` below, and a full disk should not keep the context closed.
      if (this.hasFailed(definition)) await context.state.syncEvents().catch(() => {})
      this.#open.set(definition.name, context)
      if (context.state.segments.failure) return this.#fail(definition, context.state.segments.failure)
      this.unavailable.clear(definition)
      this.integrity.scrubber.opened(context.store)
      if (context.files.corrupt.length > 0) this.integrity.changed()
      const label = () => this.files.label(definition, context.state.options.directory)
      if (isNew || definition.resumeAt !== undefined || definition.nameRevision) await label()
      else this.files.labelQueue.add(definition.group, label)
    } catch (error) {
      await this.#handleOpenFailure(definition, error)
    }
  }

  /** Returns whether the context was stopped by an I/O error and has not been reopened successfully since. */
  hasFailed(context: ContextRef): boolean {
    return this.unavailable.is('failed', context)
  }

  /**
   * Opens a context for which this node has no state. A joining member quarantines any existing event files, and receives its events from
   * the leader.
   */
  async createContext(definition: ContextDefinition): Promise<void> {
    const replica = await this.files.locate(definition)
    await convertReturnedFiles(replica, definition)
    if (definition.membership?.members.length === 0)
      await quarantineFiles(replica, 'unclaimed', await this.detached.eventFiles(replica.directory))
    await this.openContext(definition)
  }

  /** Converts an open context to a DCB context. Its tag index is built in the background. Idempotent. */
  async convertContext(definition: ContextDefinition): Promise<void> {
    const store = this.#running(definition)?.store
    if (store === undefined) return
    if (!store.options.dcb)
      this.deps.log.info(
        { context: store.name, events: store.lastToken() + 1 },
        'converting context to DCB; the conversion completes once its events are indexed by tag'
      )
    store.options.dcb = true
    await store.read(state => state.contextConverted())
  }

  /** Writes a checkpoint and returns its log index, provided that the context is empty at that index (no events and no keys). */
  async checkpointIndexIfEmpty(definition: ContextDefinition): Promise<number | undefined> {
    const { group, contextId } = definition
    await this.checkpointer.advanceTo(group, this.deps.sequencer.applied(group).index)
    return this.checkpointer.runExclusive(async () => {
      const isUsed =
        this.durableRange(group).nextToken > 0 ||
        (await hasKeys(this.deps.store, this.features.keyKinds, initialKeySpace(contextId)))
      return isUsed ? undefined : this.checkpointer.newest(group)?.position.index
    })
  }

  /** Closes a context but keeps its data, so that it can be reopened. `stopGroup` must stop entries from being applied. */
  async closeContext(definition: ContextDefinition, stopGroup: () => Promise<void>): Promise<void> {
    await this.files.labelQueue.finish(definition.group)
    await this.integrity.release(definition.group)
    const open = this.#running(definition)
    open?.stop()
    await open?.transfer.close()
    await this.checkpointer.freeze(definition.group)
    await stopGroup()
    if (open !== undefined) this.#open.delete(definition.name)
    await open?.close()
  }

  /**
   * Pins the latest checkpoint of each context, which stays readable until the returned `PinnedState` is closed. Must run inside
   * `Checkpointer.runExclusive`. A context that is closed, corrupt or not ready on this node is skipped and reported to `onSkipped`.
   */
  pin(
    definitions: readonly ContextDefinition[],
    onSkipped?: (definition: ContextDefinition, reason: string) => void,
    findEarlier?: FindEarlierKeys
  ): PinnedState {
    const contexts = definitions.flatMap(definition => {
      try {
        const open = this.hasFailed(definition) ? undefined : this.#running(definition)
        if (open?.store.hasGivenUpName === false) return open.transfer.pin()
        const reason = this.unavailable.clientError(definition.name)?.message ?? open?.store.closedReason
        onSkipped?.(definition, reason ?? 'The replica is not open')
      } catch (error) {
        if (!(error instanceof ServerError)) throw error
        onSkipped?.(definition, error.message)
      }
      return []
    })
    const pinned: PinnedState = new PinnedState(this.deps, contexts, findEarlier, () =>
      this.#pinned.delete(pinned)
    )
    this.#pinned.add(pinned)
    return pinned
  }

  /** Returns the token range of a group's latest checkpoint. The segments before `fullBefore` are sealed and fsynced. */
  durableRange(group: number): { firstToken: number; fullBefore: number; nextToken: number } {
    const checkpoint = this.checkpointer.newest(group)?.payload as ContextCheckpoint | undefined
    const { segment = 0, nextToken = 0 } = checkpoint?.segments ?? {}
    return { firstToken: this.features.firstToken(checkpoint), fullBefore: segment, nextToken }
  }

  /** Returns the store of a context, or undefined if the context is not open or has failed on this node. */
  find(context: ContextRef): ContextStore | undefined {
    return this.hasFailed(context) ? undefined : this.#running(context)?.store
  }

  /** Returns whether this node has the context, either open or unavailable. */
  has(name: string): boolean {
    return this.#open.has(name) || this.unavailable.clientError(name) !== undefined
  }

  /**
   * Returns the store of a context. Throws AXONIQ-9000 if the context is corrupt, AXONIQ-9100 if it has failed, and AXONIQ-6000 if this
   * node does not have it, or has it under this name no longer.
   */
  get(name: string): ContextStore {
    const open = this.#open.get(name)
    if (open?.store.hasGivenUpName) throw new ServerError('AXONIQ-6000', open.store.closedReason!)
    if (open !== undefined && !this.hasFailed(open.store.options)) return open.store
    const error = this.unavailable.clientError(name)
    throw error ?? new ServerError('AXONIQ-6000', `Context ${name} has no event store on this node`)
  }

  /** Returns a lower bound for the context's next token: the next token of the local replica, or 0 if no replica is open. */
  knownHead(name: string): number {
    return this.#open.get(name)?.state.segments.nextToken ?? 0
  }

  /** Returns the store of a context if it is open on this node, without checking whether it may serve calls. */
  peek(name: string): ContextStore | undefined {
    return this.#open.get(name)?.store
  }

  /** Returns the stores of all contexts that are being served, sorted by name. */
  stores(): ContextStore[] {
    return this.#serving.map(open => open.store).sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** The contexts that are closed because their data is corrupt, each with the reason. */
  get corruptContexts(): ReadonlyMap<string, string> {
    return this.unavailable.list('corrupt')
  }

  /** Returns whether a context is closed because its directory is missing or empty, for example because its volume is not mounted. */
  async lacksDirectory(definition: ContextDefinition): Promise<boolean> {
    return this.unavailable.is('corrupt', definition) && this.files.isMissing(definition)
  }

  /** The reason why the disk guard is rejecting writes, or undefined if there is enough free space. */
  get lowDiskSpaceReason(): string | undefined {
    return this.#guard.refusal
  }

  /** Ends all event streams, so that clients reconnect to other nodes. Appends are still accepted until another node becomes leader. */
  endStreams(): void {
    for (const { store } of this.#open.values()) store.endStreams()
  }

  /** Waits for in-flight operations, writes a final checkpoint, and closes all stores. */
  async close(): Promise<void> {
    this.#guard.stop()
    await this.files.labelQueue.stop()
    await this.erasure.stop()
    await this.integrity.stop()
    for (const context of this.#open.values()) context.stop()
    for (const { transfer } of this.#open.values()) await transfer.close()
    await this.checkpointer.stop()
    await this.checkpointer.run()
    await this.deps.sequencer.close()
    for (const context of this.#open.values()) await context.close()
    await this.#purger.idle()
    await this.deps.store.close()
  }

  get #serving(): RunningContext[] {
    return [...this.#open.values()].filter(({ store }) => !this.hasFailed(store.options))
  }

  get #isCopying(): boolean {
    return this.#pinned.size > 0 || [...this.#open.values()].some(({ transfer }) => transfer.isRunning)
  }

  async #openContext(definition: ContextDefinition, deps = this.deps): Promise<RunningContext> {
    const { directory, isEmpty, hasOtherFiles } = await this.directories.inspect(definition.directory)
    if (isEmpty) requireEmptyCheckpoint(definition.name, directory, this.durableRange(definition.group))
    if (isEmpty && this.hasFailed(definition) && this.#hasState(definition.group))
      throw new StorageCorruptionError(missingDirectoryMessage(directory))
    if (this.hasFailed(definition)) await checkDirectoryWritable(deps.fs, directory)
    if (hasOtherFiles) {
      const { suffix } = this.options
      await convertReturnedFiles({ ...deps, checkpointer: this.checkpointer, directory, suffix }, definition)
      await this.adoption.restoreLog(directory, definition)
    }
    const manager = deps.getManager()
    const context: ContextOptions = {
      ...this.options,
      ...deps,
      ...definition,
      ...this.readResources,
      cache: new CachePartition(this.readResources.cache.shared),
      directory,
      indexMemory: this.indexMemory,
      manager,
      diskGuard: this.#guard,
      readOffloaded: read => manager.readOffloaded(definition, read),
      onStorageFailure: error => this.#fail(definition, error),
      tail: new TailNotifier(deps.clock)
    }
    return RunningContext.open(context, {
      definition,
      hasOtherFiles,
      features: this.features,
      checkpointer: this.checkpointer,
      integrity: this.integrity,
      isCopying: () => this.#isCopying,
      purge: this.#purger.purge
    })
  }

  /** Matches the group as well as the name, because a new context may reuse the name of a context that is still being removed. */
  #running({ name, group }: ContextRef): RunningContext | undefined {
    const open = this.#open.get(name)
    return open?.group === group ? open : undefined
  }

  #hasState(group: number): boolean {
    return (
      this.checkpointer.newest(group) !== undefined ||
      (this.deps.sequencer.recoveredLog?.lastIndex(group) ?? 1) > 0
    )
  }

  /** Fails a context's calls immediately. The cluster layer then closes the context and tries to reopen it. */
  #fail(definition: ContextDefinition, error: unknown): void {
    this.unavailable.markFailed(definition, error)
    this.deps.getManager().onContextFailed()
    this.#running(definition)?.fail(this.unavailable.clientError(definition.name)!.message)
  }

  /**
   * Records why a context failed to open. After an earlier I/O error, apparent corruption may only mean that the volume is being remounted.
   * The context therefore stays marked as failed rather than corrupt, unless a repair has been scheduled.
   */
  async #handleOpenFailure(definition: ContextDefinition, error: unknown): Promise<void> {
    let isRepairable = false
    if (error instanceof UnreadableSegmentError) {
      const files = { location: await this.files.locate(definition), expected: error.expected }
      const reopen = () => this.openContext(definition)
      isRepairable = await this.integrity.repairClosedReplica(definition, { ...files, reopen })
    }
    const hasFailed = error instanceof StorageIoError || (this.hasFailed(definition) && !isRepairable)
    if (hasFailed) this.#fail(definition, error)
    if (hasFailed || !(error instanceof StorageCorruptionError)) throw error
    this.unavailable.markCorrupt(definition, error.message)
  }
}

export const EventStoreToken = token<EventStore>('eventstore/EventStore@1')
