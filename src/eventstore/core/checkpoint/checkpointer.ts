import assert from 'node:assert'
import type { GroupPosition } from '../../../consensus/index.js'
import {
  batched,
  type Clock,
  type Logger,
  Mutex,
  SingleFlight,
  type Timer,
  yieldToEventLoop
} from '../../../kernel/index.js'
import {
  type CheckpointChain,
  type KeyValueBatch,
  type KeyValueStore,
  StorageFullError,
  StorageIoError
} from '../../../storage/index.js'
import type { Sequencer } from '../ports.js'

/** A group's state at one moment, taken between two applies. */
export interface CheckpointCut {
  /** The last entry that the state contains. */
  readonly position: GroupPosition
  /** Stored as JSON and returned by `restore`; all other data is in `changes`. */
  readonly payload: unknown
  /** Syncs the files that the payload refers to. A participant that rejects with `StorageIoError` reports that itself. */
  sync(): Promise<void>
  changes(): Iterable<(batch: KeyValueBatch) => void>
  /** Called when the checkpoint is durable. */
  done(): void
}

export interface CheckpointParticipant {
  readonly group: number
  /** Undefined when nothing changed since the last checkpoint. */
  cut(): CheckpointCut | undefined
}

export interface GroupCheckpoint {
  readonly position: GroupPosition
  readonly payload: unknown
}

/** A checkpoint of one group that does not come from a cut. */
interface Replacement {
  readonly group: number
  readonly checkpoint: GroupCheckpoint
  readonly changes: Iterable<(batch: KeyValueBatch) => void>
  /** Asked right before the write. */
  readonly isWanted?: () => boolean
}

interface RemovalPayload {
  readonly isBeingRemoved: true
}

export interface CheckpointerOptions {
  readonly store: KeyValueStore
  readonly chain: CheckpointChain
  readonly sequencer: Sequencer
  readonly clock: Clock
  readonly log: Logger
  readonly intervalMs: number
  /** After this many log bytes since the last checkpoint, the next one is written early. This bounds the time of a start after a crash. */
  readonly replayBytesMax: number
  readonly onFatal: (error: unknown) => void
}

export interface CheckpointStats {
  checkpoints: number
  failures: number
  lastDurationMs: number
  lastChanges: number
}

const SLICE_MS = 2
/** A running checkpoint may have begun before the wanted entry was applied, so that a second one is needed. */
const REACH_RUNS_MAX = 3

/**
 * Writes the state of the node to disk. First the files of the participants are synced. Then one batch stores all changes, the positions in
 * the log, and the link to the previous checkpoint. Only after that may the log delete the entries up to these positions. Appends do not
 * wait for a checkpoint.
 */
export class Checkpointer {
  readonly stats: CheckpointStats = { checkpoints: 0, failures: 0, lastDurationMs: 0, lastChanges: 0 }
  readonly #participants = new Map<number, CheckpointParticipant>()
  /** The newest checkpoint of each group. For groups that do not run, the next checkpoint repeats the last one. */
  readonly #groups = new Map<number, GroupCheckpoint>()
  #timer: Timer | undefined
  readonly #checkpointing = new SingleFlight()
  /** The last run left out a group, or all of them, because a disk was full. */
  #isDiskFull = false
  /** Log bytes that the last run did not free, such as those of a group that has stopped. */
  #keptBytes = 0
  /** Checkpoints are written and opened for transfers one after another. */
  readonly #mutex = new Mutex()
  /** Each batch repeats the checkpoints of all groups, so groups that wait at the same time share one. */
  readonly #replace = batched<Replacement>(this.#mutex, all => this.#replaceAll(all))

  constructor(private readonly options: CheckpointerOptions) {}

  /** Reads the newest checkpoint and verifies that it follows the ones before it. */
  async restore(): Promise<ReadonlyMap<number, GroupCheckpoint>> {
    const newest = await this.options.chain.open(this.options.store)
    if (newest !== undefined) {
      const stored = JSON.parse(newest.payload.toString('utf8')) as Record<string, GroupCheckpoint>
      for (const [group, checkpoint] of Object.entries(stored)) this.#groups.set(Number(group), checkpoint)
    }
    return this.#groups
  }

  add(participant: CheckpointParticipant): void {
    this.#participants.set(participant.group, participant)
  }

  /** The newest durable checkpoint of a group. */
  newest(group: number): GroupCheckpoint | undefined {
    return this.#groups.get(group)
  }

  /** Log positions of the newest durable checkpoint, by group. */
  positions(): ReadonlyMap<number, GroupPosition> {
    return new Map([...this.#groups].map(([group, { position }]) => [group, position]))
  }

  /** From now on, the newest checkpoint of the group and its keys stay as they are. */
  async freeze(group: number): Promise<void> {
    await this.between(() => this.#participants.delete(group))
  }

  /** Stores durably that the group is being removed. After a crash before `remove`, the next start finishes the removal. */
  async beginRemoval(group: number): Promise<void> {
    this.#participants.delete(group)
    const position = this.newest(group)?.position ?? { index: 0, term: 0 }
    const payload: RemovalPayload = { isBeingRemoved: true }
    await this.put(group, { position, payload }, []).catch((error: unknown) => {
      // When the disk is full, the removal continues without this mark, because it frees space.
      if (!(error instanceof StorageFullError)) throw error
    })
  }

  isBeingRemoved(group: number): boolean {
    return (this.newest(group)?.payload as Partial<RemovalPayload> | undefined)?.isBeingRemoved === true
  }

  remove(group: number): void {
    this.#participants.delete(group)
    this.#groups.delete(group)
  }

  /** Checkpoints are taken regularly, which means that the start of the node is over. */
  get isStarted(): boolean {
    return this.#timer !== undefined
  }

  startTimer(): void {
    const checkEveryMs = Math.min(this.options.intervalMs, 250)
    let dueMs = this.options.clock.monotonicMs() + this.options.intervalMs
    this.#timer = this.options.clock.every(checkEveryMs, () => {
      const isDue = this.options.clock.monotonicMs() >= dueMs
      if (!isDue && (!this.#isLogLong() || this.#isDiskFull)) return
      dueMs = this.options.clock.monotonicMs() + this.options.intervalMs
      this.run().catch(this.options.onFatal)
    })
  }

  async stop(): Promise<void> {
    this.#timer?.cancel()
    await this.#mutex.idle()
  }

  /**
   * Writes a checkpoint, or waits for the one that is being written. A full disk is no error: the next run writes the same changes again.
   */
  run(): Promise<void> {
    return this.#checkpointing.run(() =>
      this.between(() => this.#run()).finally(() => {
        this.#keptBytes = this.options.sequencer.replayBytes
      })
    )
  }

  /** Takes checkpoints until the newest of a group contains the log index, but only a limited number. */
  async reach(group: number, index: number): Promise<void> {
    for (let i = 0; i < REACH_RUNS_MAX; i++) {
      if ((this.newest(group)?.position.index ?? 0) >= index) return
      await this.run()
    }
  }

  /** Takes a checkpoint, and lets the log drop all that it can: also entries of idle groups that it has kept for a transfer. */
  async releaseLog(): Promise<void> {
    await this.run()
    await this.between(() => {
      for (const [group, { position }] of this.#groups)
        if (position.index > 0 && position.index === this.options.sequencer.applied(group).index)
          this.options.sequencer.checkpointed(group, position)
    })
  }

  /** Runs the task while no checkpoint is being written, so that the content of the store matches `newest`. */
  between<T>(task: () => T | Promise<T>): Promise<T> {
    return this.#mutex.run(task)
  }

  /**
   * Replaces a group's checkpoint with a state received from a peer, in one synced batch. The keys of this state are already in the store,
   * but they are not read before this batch.
   */
  async replace(group: number, checkpoint: GroupCheckpoint): Promise<void> {
    let isThere = false
    const isWanted = () => (isThere = this.#participants.has(group))
    await this.#replace({ group, checkpoint, changes: [], isWanted })
    assert(isThere, `group ${group} was removed`)
  }

  /** Like `replace`, for a group that does not run, and with these changes in the same batch. */
  put(
    group: number,
    checkpoint: GroupCheckpoint,
    changes: Iterable<(batch: KeyValueBatch) => void>
  ): Promise<void> {
    return this.#replace({ group, checkpoint, changes })
  }

  /** The log of a group that cannot be checkpointed must not cause one early checkpoint after the other. */
  #isLogLong(): boolean {
    const { sequencer, replayBytesMax } = this.options
    const { replayBytes } = sequencer
    this.#keptBytes = Math.min(this.#keptBytes, replayBytes)
    return replayBytes >= replayBytesMax && replayBytes - this.#keptBytes >= replayBytesMax / 2
  }

  async #replaceAll(all: readonly Replacement[]): Promise<void> {
    const wanted = all.filter(({ isWanted }) => isWanted?.() ?? true)
    const batch = this.options.store.batch()
    const groups = new Map(this.#groups)
    for (const { group, checkpoint, changes } of wanted) {
      for (const change of changes) change(batch)
      groups.set(group, checkpoint)
    }
    await this.#writeBatch(batch, groups)
    for (const { group, checkpoint } of wanted) this.#groups.set(group, checkpoint)
  }

  async #run(): Promise<void> {
    const startedMs = this.options.clock.monotonicMs()
    const cuts = this.#cutAll()
    if (cuts.length === 0) return
    try {
      const { synced, full } = await syncAll(cuts)
      if (synced.length > 0) await this.#write(synced)
      if (full !== undefined) throw full
      if (this.#isDiskFull) this.options.log.info('checkpoints are written again')
      this.#isDiskFull = false
      this.stats.checkpoints++
      this.stats.lastDurationMs = this.options.clock.monotonicMs() - startedMs
    } catch (error) {
      this.stats.failures++
      if (!(error instanceof StorageFullError)) throw error
      if (!this.#isDiskFull)
        this.options.log.warn(
          { reason: error.message },
          'checkpoints are postponed, and the journal grows: the disk is full'
        )
      this.#isDiskFull = true
    }
  }

  #cutAll(): [group: number, cut: CheckpointCut][] {
    const cuts: [number, CheckpointCut][] = []
    for (const participant of this.#participants.values()) {
      const cut = participant.cut()
      if (cut !== undefined) cuts.push([participant.group, cut])
    }
    return cuts
  }

  async #write(cuts: readonly [group: number, cut: CheckpointCut][]): Promise<void> {
    const batch = this.options.store.batch()
    try {
      this.stats.lastChanges = await this.#collect(cuts, batch)
    } catch (error) {
      batch.discard()
      throw error
    }
    const groups = new Map(this.#groups)
    for (const [group, cut] of cuts) {
      // A group that was removed meanwhile must not come back.
      if (this.#participants.has(group)) groups.set(group, { position: cut.position, payload: cut.payload })
    }
    await this.#writeBatch(batch, groups)
    for (const [group, cut] of cuts) {
      cut.done()
      if (!this.#participants.has(group)) continue
      this.#groups.set(group, { position: cut.position, payload: cut.payload })
      this.options.sequencer.checkpointed(group, cut.position)
    }
  }

  async #writeBatch(batch: KeyValueBatch, groups: ReadonlyMap<number, GroupCheckpoint>): Promise<void> {
    const { chain } = this.options
    try {
      chain.append(batch, encodeCheckpoints(groups))
      await batch.write({ sync: true })
      chain.markWritten()
    } catch (error) {
      batch.discard()
      throw error
    }
  }

  /**
   * Works in short slices: a full segment brings hundreds of thousands of index entries, and client calls must not wait for all of them.
   */
  async #collect(cuts: readonly [number, CheckpointCut][], batch: KeyValueBatch): Promise<number> {
    let changes = 0
    let sliceEndsMs = this.options.clock.monotonicMs() + SLICE_MS
    for (const [, cut] of cuts) {
      for (const change of cut.changes()) {
        change(batch)
        if ((++changes & 63) === 0 && this.options.clock.monotonicMs() >= sliceEndsMs) {
          await yieldToEventLoop(this.options.clock)
          sliceEndsMs = this.options.clock.monotonicMs() + SLICE_MS
        }
      }
    }
    return changes
  }
}

/**
 * A group whose disk is full or has failed is left out, and keeps its last checkpoint and its log. The others may be on other disks, or have
 * nothing to write.
 */
async function syncAll(cuts: readonly [group: number, cut: CheckpointCut][]) {
  const synced: [group: number, cut: CheckpointCut][] = []
  let full: StorageFullError | undefined
  for (const [group, cut] of cuts) {
    try {
      await cut.sync()
      synced.push([group, cut])
    } catch (error) {
      if (error instanceof StorageFullError) full ??= error
      else if (!(error instanceof StorageIoError)) throw error
    }
  }
  return { synced, full }
}

/** Most checkpoints of a node repeat those of idle groups, which are encoded only once. */
const texts = new WeakMap<GroupCheckpoint, string>()

/** The payload of a node's checkpoint in the `CheckpointChain`. */
export function encodeCheckpoints(groups: ReadonlyMap<number, GroupCheckpoint>): Buffer {
  const fields = Array.from(groups, ([group, checkpoint]) => {
    if (!texts.has(checkpoint)) texts.set(checkpoint, JSON.stringify(checkpoint))
    return `"${group}":${texts.get(checkpoint)}`
  })
  return Buffer.from(`{${fields.join()}}`, 'utf8')
}
