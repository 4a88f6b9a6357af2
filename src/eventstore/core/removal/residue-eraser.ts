import { type Clock, DelayedTask, type Logger, reasonOf } from '../../../kernel/index.js'
import { type KeyValueStore, StorageFullError } from '../../../storage/index.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'
import type { Sequencer } from '../ports.js'
import { contextBucket, firstKeySpace, KeyKind, otherKeySpace, prefixEnd } from '../state/keys.js'
import type { StateSchema } from '../state-schema.js'

export interface ResidueEraserOptions {
  readonly store: KeyValueStore
  readonly schema: StateSchema
  readonly sequencer: Sequencer
  readonly checkpointer: Checkpointer
  /** A backup or a transfer is reading the state store. Its iterators keep deleted values from being compacted away. */
  readonly isCopying: () => boolean
  readonly clock: Clock
  readonly log: Logger
}

interface Task {
  readonly name: string
  /** The keys and the log of the context are deleted, so that only their remains are left. */
  isReady: boolean
  /** Only the reopening of the engine is left, which all such tasks share. */
  isCompacted?: boolean
}

/** The tasks that are done together. */
interface Pass {
  readonly tasks: ReadonlyMap<number, Task>
  readonly isJournalErased: (() => Promise<boolean>) | undefined
}

const PREFIX = Buffer.of(KeyKind.erasure)
const POLL_MS = 500
/** Each pass begins a new journal file, so contexts that are deleted in quick succession share one. */
const PAUSE_MS = 5000
const REPORT_AFTER_MS = 30_000

/**
 * Removes what removed replicas leave behind in files that all contexts share: their entries in the journal, and their deleted values in
 * the state store. The list of these contexts is in the state store, so a start goes on where a crash has interrupted it.
 */
export class ResidueEraser {
  readonly #tasks = new Map<number, Task>()
  readonly #nextRun: DelayedTask
  #running: Promise<void> | undefined
  #pass: Pass | undefined
  #nextPassAtMs = Number.NEGATIVE_INFINITY
  #waitingSinceMs: number | undefined
  #obstacle: string | undefined

  constructor(private readonly options: ResidueEraserOptions) {
    this.#nextRun = new DelayedTask(options.clock, () => {
      this.#running = this.#run()
    })
  }

  /** The number of removed replicas of which this node may still have bytes. */
  get pendingCount(): number {
    return this.#tasks.size
  }

  /** Those contexts, if their erasure has been waiting for unusually long. */
  get overdue(): { readonly context: string; readonly reason: string }[] {
    if (this.#obstacle === undefined) return []
    const reason = `its replica is removed, but not completely erased yet, because ${this.#obstacle}`
    return [...this.#tasks.values()].map(({ name }) => ({ context: name, reason }))
  }

  /** Reads the list. Nothing is erased before `resume`. */
  async open(): Promise<void> {
    for await (const [key, name] of this.options.store.iterate({ gte: PREFIX, lt: prefixEnd(PREFIX) }))
      this.#tasks.set(key.readUInt32BE(1), { name: name.toString('utf8'), isReady: true })
  }

  resume(): void {
    if ([...this.#tasks.values()].some(({ isReady }) => isReady))
      this.#schedule(Math.max(0, this.#nextPassAtMs - this.options.clock.monotonicMs()))
  }

  /** Lists a context, runs `remove`, which must delete its keys and its log, and then erases their remains in the background. */
  async after(contextId: number, name: string, remove: () => Promise<void>): Promise<void> {
    const task = { name, isReady: false }
    this.#tasks.set(contextId, task)
    const batch = this.options.store.batch()
    batch.put(contextBucket(KeyKind.erasure, contextId), Buffer.from(name, 'utf8'))
    // The next checkpoint syncs it. Until then, a start finds the removal in the log of _admin.
    await batch.write({ sync: false }).catch((error: unknown) => {
      // On a full disk the removal goes on, because it frees space.
      if (!(error instanceof StorageFullError)) throw error
    })
    await remove()
    task.isReady = true
    this.resume()
  }

  async stop(): Promise<void> {
    this.#nextRun.stop()
    await this.#running
  }

  #schedule(delayMs: number): void {
    if (this.#running === undefined) this.#nextRun.schedule(delayMs)
  }

  async #run(): Promise<void> {
    const { clock, log } = this.options
    const obstacle = await this.#advance().catch(reasonOf)
    this.#waitingSinceMs = obstacle === undefined ? undefined : (this.#waitingSinceMs ?? clock.monotonicMs())
    const isLate = clock.monotonicMs() - (this.#waitingSinceMs ?? Infinity) >= REPORT_AFTER_MS
    if (isLate && obstacle !== this.#obstacle)
      log.warn({ reason: obstacle }, 'removed replicas are not completely erased yet')
    this.#obstacle = isLate ? obstacle : undefined
    this.#running = undefined
    if (obstacle !== undefined) this.#schedule(POLL_MS)
    else this.resume()
  }

  /** Goes on with the current pass, or begins one. Returns what it has to wait for. */
  async #advance(): Promise<string | undefined> {
    const { store, sequencer, checkpointer, isCopying, clock } = this.options
    const tasks = new Map([...this.#tasks].filter(([, task]) => task.isReady && !task.isCompacted))
    if (this.#pass === undefined && tasks.size > 0) {
      this.#nextPassAtMs = clock.monotonicMs() + PAUSE_MS
      this.#pass = { tasks, isJournalErased: await sequencer.beginErasure?.() }
    }
    const pass = this.#pass
    if (pass !== undefined) {
      await checkpointer.releaseLog()
      if ((await pass.isJournalErased?.()) === false)
        return 'the entries of other contexts are not yet copied out of old journal files. If this lasts, the log of the node says why'
      if (isCopying()) return 'a backup or a state transfer is reading the state store'
      for (const [contextId, task] of pass.tasks) {
        if (this.#isDue(contextId, task)) await this.#compact(contextId)
        task.isCompacted = true
      }
      // End the pass before reopening the engine. Reopening needs free disk space, which a later pass may have to reclaim first.
      this.#pass = undefined
    }
    if (!this.#nextRun.isStopped && (await store.eraseKeyTraces?.()) === false)
      return 'the state store is busy, or its disk is nearly full, so that its engine cannot be reopened'
    for (const [contextId, task] of [...this.#tasks])
      if (task.isCompacted && this.#isDue(contextId, task)) await this.#finish(contextId, task)
    return undefined
  }

  /** A replica that was added and removed again during the pass has a new task. */
  #isDue(contextId: number, task: Task): boolean {
    return !this.#nextRun.isStopped && this.#tasks.get(contextId) === task
  }

  async #compact(contextId: number): Promise<void> {
    const keySpace = firstKeySpace(contextId)
    for (const kind of this.options.schema.keyKinds) {
      for (const space of [keySpace, otherKeySpace(keySpace)]) {
        const gte = contextBucket(kind, space)
        await this.options.store.compact({ gte, lt: prefixEnd(gte) })
      }
    }
  }

  async #finish(contextId: number, task: Task): Promise<void> {
    const { store, log } = this.options
    this.#tasks.delete(contextId)
    const batch = store.batch()
    batch.delete(contextBucket(KeyKind.erasure, contextId))
    await batch.write({ sync: false })
    log.info(
      { context: task.name },
      'nothing of the removed replica is left in the journal and the state store'
    )
  }
}
