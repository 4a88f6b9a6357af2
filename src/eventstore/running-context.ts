import { type ReadCache, StorageDamagedError, StorageFullError } from '../storage/index.js'
import type { Checkpointer, GroupCheckpoint } from './checkpoint/checkpointer.js'
import { ContextParticipant } from './checkpoint/context-participant.js'
import { ContextGroup } from './context-group.js'
import { type ContextCheckpoint, ContextState } from './context-state.js'
import { ContextStore } from './context-store.js'
import type { ContextDefinition, EventStoreOptions, EventStorePorts } from './event-store-options.js'
import type { IndexMemory } from './index/index-memory.js'
import type { LogPosition } from './ports.js'
import { takeOverEvents } from './recovery/take-over.js'
import { Scheduler } from './schedule/scheduler.js'
import { otherKeySpace } from './state/keys.js'
import { ContextTransfer } from './transfer/context-transfer.js'
import { finishInstall, removeIncoming } from './transfer/segment-install.js'

export interface RunningContextOptions {
  readonly definition: ContextDefinition
  /** Directory of its event files. */
  readonly directory: string
  readonly store: EventStoreOptions
  readonly ports: EventStorePorts
  readonly cache: ReadCache
  readonly indexMemory: IndexMemory
  readonly checkpointer: Checkpointer
  /** The reason why writes to all contexts are refused now; undefined when they are accepted. */
  readonly refuseWrites: () => string | undefined
  /** Called when a state received from a peer cannot be opened: the context must refuse all calls. */
  readonly onDamaged: (words: string) => void
  /** Removes the keys of a former state. Contexts do this one after another, so that a start does not open many iterators at once. */
  readonly purge: (keySpace: number) => Promise<void>
}

const START: LogPosition = { index: 0, term: 0 }

/** A running context: its state, the operations of clients, its part in checkpoints, and the transfer of its state. */
export class RunningContext {
  readonly store: ContextStore
  readonly transfer: ContextTransfer
  readonly #participant: ContextParticipant
  readonly #machine: ContextGroup
  readonly #scheduler: Scheduler
  #purging: Promise<void> = Promise.resolve()

  private constructor(
    private readonly options: RunningContextOptions,
    state: ContextState,
    restored: LogPosition | undefined
  ) {
    const { definition, ports, store, checkpointer, refuseWrites } = options
    this.transfer = new ContextTransfer(this, { ...ports, ...store, checkpointer })
    const refusal = () =>
      refuseWrites() ??
      (this.state.isBehind ? `The disk of ${store.directory} is full: free some space` : undefined)
    this.#machine = new ContextGroup(this.transfer, isLeader => this.#scheduler.lead(isLeader), refusal)
    this.#machine.add(state)
    this.#participant = new ContextParticipant(definition.group, state, ports.sequencer, restored)
    this.store = new ContextStore(definition.name, state, ports.sequencer, {
      ...store,
      group: definition.group,
      clock: ports.clock,
      randomId: ports.randomId,
      refuseWrites: refusal
    })
    this.#scheduler = new Scheduler(this.store, ports.clock, ports.log)
  }

  /** Opens the state of the last checkpoint and applies the log entries after it. */
  static async open(
    options: RunningContextOptions,
    restored: GroupCheckpoint | undefined
  ): Promise<RunningContext> {
    const { definition, directory, store, ports, cache, checkpointer } = options
    const { contextId, group, name } = definition
    const place = { fs: ports.fs, directory, suffix: store.suffix }
    const received = restored?.payload as ContextCheckpoint | undefined
    if (received?.installed === undefined) await removeIncoming(place)
    else await finishInstall(place, received)
    const { otherDirectories, takeOverUnknown = false } = store
    const resumed = definition.resumeAt && { position: definition.resumeAt, payload: received }
    const checkpoint =
      resumed ??
      (await takeOverEvents(
        { ...ports, definition, place, checkpointer, otherDirectories, takeOverUnknown },
        restored
      ))
    const payload = checkpoint?.payload as ContextCheckpoint | undefined
    const state = await ContextState.open(
      {
        ...store,
        ...ports,
        contextId,
        name,
        directory,
        cache,
        indexMemory: options.indexMemory,
        onScheduled: dueMs => context.#scheduler.consider(dueMs)
      },
      payload
    )
    if (resumed !== undefined) await checkpointer.put(group, resumed, [])
    const context = new RunningContext(options, state, checkpoint?.position)
    context.#purge(otherKeySpace(state.keySpace))
    const position = checkpoint?.position ?? (await beginAs(definition.membership, options, state))
    await ports.sequencer.start(group, context.#machine, position)
    checkpointer.add(context.#participant)
    context.transfer.begin()
    context.#scheduler.start()
    return context
  }

  get group(): number {
    return this.options.definition.group
  }

  get state(): ContextState {
    return this.store.state
  }

  purged(): Promise<void> {
    return this.#purging
  }

  /**
   * Replaces the state with one received from a peer. One synced batch switches: before it the old state is valid, after it the new one,
   * also after a restart. Client calls wait meanwhile, and streams continue at their token.
   */
  async install(position: LogPosition, checkpoint: ContextCheckpoint): Promise<void> {
    await this.#decide(position, checkpoint)
    const old = this.state
    const replaced = this.store.beginReplacement()
    try {
      const state = await this.#exchange(old, checkpoint)
      this.#machine.replace(state, position.index)
      this.#participant.replaced(state, position)
      replaced(state)
    } catch (error) {
      this.#participant.hold()
      replaced(old)
      if (error instanceof StorageDamagedError) this.options.onDamaged(error.message)
      else this.options.ports.onFatal(error)
      throw error
    }
    this.#scheduler.start()
    this.#purge(old.keySpace)
  }

  /** Ends event streams and the publication of scheduled events. */
  stop(): void {
    this.store.endStreams()
    this.#scheduler.stop()
  }

  async close(): Promise<void> {
    this.store.closeStreams()
    this.stop()
    await this.transfer.close()
    await this.state.close()
    await this.#purging
  }

  async #decide(position: LogPosition, checkpoint: ContextCheckpoint): Promise<void> {
    const { segments } = this.state
    this.#participant.hold()
    try {
      // The new state keeps full segments of this node, which may not be synced yet.
      await segments.sync(segments.checkpointPosition())
      await this.options.checkpointer.replace(this.group, { position, payload: checkpoint })
    } catch (error) {
      this.#participant.release()
      if (!(error instanceof StorageFullError)) this.options.ports.onFatal(error)
      throw error
    }
  }

  async #exchange(old: ContextState, checkpoint: ContextCheckpoint): Promise<ContextState> {
    await old.close()
    await finishInstall(old.options, checkpoint)
    return ContextState.open({ ...old.options, tail: old.tail }, checkpoint)
  }

  #purge(keySpace: number): void {
    this.#purging = this.options
      .purge(keySpace)
      .catch((error: unknown) =>
        this.options.ports.log.warn(
          { context: this.store.name, error },
          'the keys of a former state could not be removed; the next start removes them'
        )
      )
  }
}

/**
 * Stores the membership before this node takes part in the group. A log that is empty, or ends before this member was added, does not
 * contain it. After a crash the node would then believe that it founded the group, lead it, and give its empty state to all others.
 */
async function beginAs(
  membership: unknown,
  { definition, checkpointer }: RunningContextOptions,
  { segments, keySpace }: ContextState
): Promise<LogPosition> {
  const position = { ...START, membership }
  if (membership === undefined) return position
  const payload: ContextCheckpoint = {
    segments: segments.checkpointPosition(),
    snapshots: 0,
    schedules: 0,
    keySpace
  }
  await checkpointer.put(definition.group, { position, payload }, [])
  return position
}
