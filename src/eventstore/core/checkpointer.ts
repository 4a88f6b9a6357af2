import assert from 'node:assert'
import type { GroupPosition } from '../../consensus/index.js'
import { batched, Mutex, SingleFlight, type Timer, TimeSlice } from '../../kernel/index.js'
import {
  type CheckpointChain,
  type KeyValueBatch,
  StorageFullError,
  StorageIoError
} from '../../storage/index.js'
import type { CoreDeps } from './event-store-options.js'
import type { KeyChange } from './state/keys.js'

/** The position of a group that has applied nothing. */
export const LOG_START: GroupPosition = { index: 0, term: 0 }

/** A consistent cut of a group's state, taken between two log entries. */
export interface CheckpointCut {
  /** The last log entry that the state includes. */
  readonly position: GroupPosition
  /** A small value that is stored as JSON and returned by `restore`. All other data goes through `changes`. */
  readonly payload: unknown
  /** Fsyncs the files that the payload refers to. If this fails with a `StorageIoError`, the participant must report the error. */
  sync(): Promise<void>
  changes(): Iterable<KeyChange>
  /** Called once the checkpoint is durable. */
  done(): void
}

/** A state machine whose state is included in checkpoints. */
export interface CheckpointParticipant {
  readonly group: number
  /** Captures the current state. Returns undefined if nothing has changed since the last checkpoint. */
  cut(): CheckpointCut | undefined
}

/** One group's entry in a checkpoint. Stored as JSON. */
export interface GroupCheckpoint {
  readonly position: GroupPosition
  readonly payload: unknown
}

/** A group checkpoint that is passed to `replace` or `put`, instead of being captured from a running participant. */
interface Replacement {
  readonly group: number
  readonly checkpoint: GroupCheckpoint
  readonly changes: Iterable<KeyChange>
  /** Evaluated just before the write. If it returns false, the replacement is skipped. */
  readonly shouldWrite?: () => boolean
}

const REMOVAL_PAYLOAD = { isBeingRemoved: true }

export interface CheckpointerOptions
  extends Pick<CoreDeps, 'store' | 'sequencer' | 'clock' | 'log' | 'onFatal'> {
  readonly chain: CheckpointChain
  readonly intervalMs: number
  /** Log growth, in bytes, that triggers an early checkpoint. This bounds the recovery time after a crash. */
  readonly replayBytesMax: number
}

const SLICE_MS_MAX = 2
/** A checkpoint in progress may have started before the requested entry was applied, so one run is not always enough. */
const ADVANCE_RUNS_MAX = 3

/**
 * Writes the node's state to disk. A checkpoint first fsyncs the participants' files. It then writes one batch with all changes, the log
 * positions, and the link to the previous checkpoint. Only then may the log discard the entries up to those positions. Appends wait for
 * a checkpoint only if their context has too many changed keys in memory (see `ApplyThrottle`).
 */
export class Checkpointer {
  readonly stats = { checkpoints: 0, failures: 0 }
  readonly #participants = new Map<number, CheckpointParticipant>()
  /** The latest checkpoint of each group. If a group is not running, its entry is copied unchanged into the next checkpoint. */
  readonly #groups = new Map<number, GroupCheckpoint>()
  #timer: Timer | undefined
  readonly #checkpointing = new SingleFlight()
  /** Whether the last run skipped any group because a disk was full. */
  #isDiskFull = false
  /** Log bytes that the last run could not release, for example because they belong to a stopped group. */
  #unreleasedBytes = 0
  /** Serializes checkpoint writes, and blocks them while a checkpoint is being pinned for a transfer. */
  readonly #mutex = new Mutex()
  /** Combines concurrent replacements into one batch, because every batch has to rewrite the checkpoints of all groups. */
  readonly #replace = batched<Replacement>(this.#mutex, all => this.#replaceAll(all))

  constructor(private readonly options: CheckpointerOptions) {}

  /** Loads the latest checkpoint, verifies the checkpoint chain, and returns the checkpoint of each group. */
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

  /** Returns a group's latest durable checkpoint. */
  newest(group: number): GroupCheckpoint | undefined {
    return this.#groups.get(group)
  }

  /** Returns each group's log position in the latest durable checkpoint. */
  positions(): ReadonlyMap<number, GroupPosition> {
    return new Map([...this.#groups].map(([group, { position }]) => [group, position]))
  }

  /** Stops checkpointing a group. Its latest checkpoint and its keys remain unchanged from then on. */
  async freeze(group: number): Promise<void> {
    await this.runExclusive(() => this.#participants.delete(group))
  }

  /** Durably marks a group as being removed. If the node crashes before `remove`, the removal is completed at the next startup. */
  async beginRemoval(group: number): Promise<void> {
    this.#participants.delete(group)
    const position = this.newest(group)?.position ?? LOG_START
    await this.put(group, { position, payload: REMOVAL_PAYLOAD }).catch((error: unknown) => {
      // On a full disk, continue without the marker, because the removal frees space.
      if (!(error instanceof StorageFullError)) throw error
    })
  }

  isBeingRemoved(group: number): boolean {
    return (
      (this.newest(group)?.payload as Partial<typeof REMOVAL_PAYLOAD> | undefined)?.isBeingRemoved === true
    )
  }

  /** Forgets a group, so that the next checkpoint omits it. */
  remove(group: number): void {
    this.#participants.delete(group)
    this.#groups.delete(group)
  }

  /** Whether periodic checkpoints have started, which means that the node has finished starting up. */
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

  /** Stops the timer and waits for any checkpoint in progress. The next `run` therefore starts a new checkpoint. */
  async stop(): Promise<void> {
    this.#timer?.cancel()
    await Promise.allSettled([this.#mutex.idle(), this.#checkpointing.current])
  }

  /** Writes a checkpoint, or joins the one in progress. A full disk is not an error: the next run retries the same changes. */
  run(): Promise<void> {
    return this.#checkpointing.run(() =>
      this.runExclusive(() =>
        this.#run().finally(() => {
          this.#unreleasedBytes = this.options.sequencer.replayBytes
        })
      )
    )
  }

  /** Writes checkpoints until the group's latest checkpoint includes log index `index`. Gives up silently after three attempts. */
  async advanceTo(group: number, index: number): Promise<void> {
    for (let i = 0; i < ADVANCE_RUNS_MAX; i++) {
      if ((this.newest(group)?.position.index ?? 0) >= index) return
      await this.run()
    }
  }

  /** Writes a checkpoint and lets the log discard as much as possible. This includes the entries that groups keep for members to catch up. */
  async releaseLog(): Promise<void> {
    await this.run()
    this.options.sequencer.releaseLog?.()
  }

  /** Runs `task` while no checkpoint is being written, so that the contents of the store match `newest`. */
  runExclusive<T>(task: () => T | Promise<T>): Promise<T> {
    return this.#mutex.run(task)
  }

  /**
   * Replaces a group's checkpoint with a state received from a peer, in one fsynced batch. The keys of the received state must already be
   * in the store, where they remain unused until this batch has been written.
   */
  async replace(group: number, checkpoint: GroupCheckpoint): Promise<void> {
    let isPresent = false
    const shouldWrite = () => (isPresent = this.#participants.has(group))
    await this.#replace({ group, checkpoint, changes: [], shouldWrite })
    assert(isPresent, `group ${group} was removed before its state could be replaced`)
  }

  /** Like `replace`, but for a group that is not running. Writes `changes` in the same batch. */
  put(group: number, checkpoint: GroupCheckpoint, changes: Iterable<KeyChange> = []): Promise<void> {
    return this.#replace({ group, checkpoint, changes })
  }

  /** Ignores log bytes that the last run could not release, so that a stuck group does not trigger back-to-back checkpoints. */
  #isLogLong(): boolean {
    const { sequencer, replayBytesMax } = this.options
    const { replayBytes } = sequencer
    this.#unreleasedBytes = Math.min(this.#unreleasedBytes, replayBytes)
    return replayBytes >= replayBytesMax && replayBytes - this.#unreleasedBytes >= replayBytesMax / 2
  }

  async #replaceAll(all: readonly Replacement[]): Promise<void> {
    const accepted = all.filter(({ shouldWrite }) => shouldWrite?.() ?? true)
    const batch = this.options.store.batch()
    const groups = new Map(this.#groups)
    for (const { group, checkpoint, changes } of accepted) {
      for (const change of changes) change(batch)
      groups.set(group, checkpoint)
    }
    await this.#writeBatch(batch, groups)
    for (const { group, checkpoint } of accepted) this.#groups.set(group, checkpoint)
  }

  async #run(): Promise<void> {
    const cuts = this.#cutAll()
    if (cuts.length === 0) return
    try {
      const { synced, full } = await syncAll(cuts)
      if (synced.length > 0) await this.#write(synced)
      if (full !== undefined) throw full
      if (this.#isDiskFull) this.options.log.info('checkpoints have resumed')
      this.#isDiskFull = false
      this.stats.checkpoints++
    } catch (error) {
      this.stats.failures++
      if (!(error instanceof StorageFullError)) throw error
      if (!this.#isDiskFull)
        this.options.log.warn(
          { reason: error.message },
          'checkpoints are postponed because the disk is full; the journal keeps growing'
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
      await this.#collect(cuts, batch)
    } catch (error) {
      batch.discard()
      throw error
    }
    const groups = new Map(this.#groups)
    for (const [group, cut] of cuts) {
      // Do not resurrect a group that was removed in the meantime.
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
   * Adds the changes to the batch in short time slices. A full segment produces hundreds of thousands of index entries, and adding them all
   * at once would stall client calls.
   */
  async #collect(cuts: readonly [number, CheckpointCut][], batch: KeyValueBatch): Promise<void> {
    let changes = 0
    const slice = new TimeSlice(this.options.clock, SLICE_MS_MAX)
    for (const [, cut] of cuts) {
      for (const change of cut.changes()) {
        change(batch)
        if ((++changes & 15) === 0 && slice.isOver) await slice.next()
      }
    }
  }
}

/**
 * Fsyncs the files of each cut, and skips any group whose disk is full or has failed. A skipped group keeps its last checkpoint and its
 * log. The other groups can proceed, because they may be on other disks or have nothing to write.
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

/** Caches the JSON of each group checkpoint. Every write includes all groups, and the JSON of an idle group does not change. */
const encodedCheckpoints = new WeakMap<GroupCheckpoint, string>()

/** Encodes the checkpoints of all groups as the payload of one `CheckpointChain` record. */
export function encodeCheckpoints(groups: ReadonlyMap<number, GroupCheckpoint>): Buffer {
  const fields = Array.from(groups, ([group, checkpoint]) => {
    if (!encodedCheckpoints.has(checkpoint)) encodedCheckpoints.set(checkpoint, JSON.stringify(checkpoint))
    return `"${group}":${encodedCheckpoints.get(checkpoint)}`
  })
  return Buffer.from(`{${fields.join()}}`, 'utf8')
}
