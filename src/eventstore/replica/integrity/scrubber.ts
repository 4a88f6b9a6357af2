import { DelayedTask, Mutex, reasonOf, Throttle } from '../../../kernel/index.js'
import { type KeyRange, StorageFullError } from '../../../storage/index.js'
import type { ContextStore } from '../../core/context-store.js'
import type { CoreDeps, ScrubOptions } from '../../core/event-store-options.js'
import { KeyKind, writeKey } from '../../core/state/keys.js'

export interface ScrubberOptions extends ScrubOptions, Pick<CoreDeps, 'store' | 'clock' | 'log'> {
  readonly stores: () => readonly ContextStore[]
}

export interface ScrubProgress {
  /** `requested` means that an operator started the current pass. */
  readonly state: 'idle' | 'background' | 'requested'
  /** Bytes of event files verified in the current pass, or in the last pass if none is running. */
  readonly bytesDone: number
  readonly bytesTotal: number
  /** When the last full pass finished, in milliseconds since the epoch. */
  readonly completedAtMs?: number | undefined
  /** Whether a full pass has been due for more than twice the configured interval, not counting the time that the node was down. */
  readonly isOverdue: boolean
  /** Describes a read failure that was not caused by corrupt events. Cleared when a full pass succeeds. */
  readonly problem?: string | undefined
}

/** The scrub progress that survives a restart. Stored as JSON. */
interface SavedProgress {
  /** The current pass has verified everything before this context and token. */
  cursor: readonly [contextId: number, token: number]
  /** Time spent in the current pass so far, measured with the monotonic clock. */
  runMs: number
  completedAtMs?: number
  /** Segments known to be corrupt. They are reverified when their replica opens. Otherwise they would appear intact until the next pass. */
  suspects: readonly (readonly [contextId: number, segment: number])[]
}

interface Pass {
  readonly isRequested: boolean
  /** The context to scrub, or undefined for all contexts and the state store. */
  readonly context: string | undefined
  /** Aborted when another pass replaces this one, or when the scrubber stops. */
  readonly cancellation: AbortController
  /** Limits the bytes read per second. Waiting on it rejects once the pass is cancelled. */
  readonly throttle: Throttle
  readonly bytesTotal: number
  bytesDone: number
  problem?: string
}

const KEY = Buffer.of(KeyKind.scrub)
const BYTES_PER_SECOND_MIN = 1024 * 1024
/** Delays the first pass, so that it does not compete with startup for the disk. */
const FIRST_PASS_AFTER_MS = 5000
const BETWEEN_PASSES_MS = 60_000
const SAVE_EVERY_MS = 10_000
/** Cost charged for opening a file, so that a scrub of many small contexts is throttled too. */
const FILE_COST_BYTES = 32 * 1024
const KEYS_PER_READ = 128
const STATE_BYTES_PER_READ = 64 * 1024
/** Iterating over one key takes about as long as verifying this many bytes of an event file. */
const KEY_COST_BYTES = 512
const SUSPECTS_MAX = 1000

/** Continuously reads and verifies all data on a node: event files, tag tables and the state store. */
export class Scrubber {
  readonly stats = { bytes: 0, passes: 0 }
  #saved: SavedProgress = { cursor: [0, 0], runMs: 0, suspects: [] }
  #savedAtMs = 0
  /** The monotonic time since which a full pass has been due. Unlike `runMs`, it does not depend on a pass that makes progress. */
  #dueSinceMs = Number.POSITIVE_INFINITY
  readonly #saves = new Mutex()
  #pass: Pass | undefined
  #last: Pass | undefined
  #problem: string | undefined
  readonly #passes = new Mutex()
  readonly #suspectChecks = new Mutex()
  /** Running replicas whose suspect segments have been reverified. Such a replica tracks its own corrupt segments. */
  readonly #checked = new WeakSet<ContextStore>()
  readonly #nextPass: DelayedTask
  #phase: 'new' | 'started' | 'stopped' = 'new'

  constructor(private readonly options: ScrubberOptions) {
    this.#nextPass = new DelayedTask(options.clock, () => void this.#startPass(false, undefined))
  }

  get progress(): ScrubProgress {
    const pass = this.#pass
    const { bytesDone = 0, bytesTotal = 0 } = pass ?? this.#last ?? {}
    return {
      state: pass === undefined ? 'idle' : pass.isRequested ? 'requested' : 'background',
      bytesDone: Math.min(bytesDone, bytesTotal),
      bytesTotal,
      completedAtMs: this.#saved.completedAtMs,
      isOverdue:
        Math.max(this.#saved.runMs, this.options.clock.monotonicMs() - this.#dueSinceMs) >
        2 * this.options.intervalMs,
      problem: this.#problem
    }
  }

  /** Starts scrubbing, and resumes the pass that the last shutdown interrupted. Call it once the replicas are open. */
  async start(): Promise<void> {
    if (this.#phase !== 'new') return
    const stored = await this.options.store.get(KEY)
    if (stored !== undefined) this.#saved = JSON.parse(stored.toString('utf8')) as SavedProgress
    if (this.#phase !== 'new') return
    this.#phase = 'started'
    for (const store of this.options.stores()) this.opened(store)
    const suspectsChecked = this.#suspectChecks.idle()
    void this.#passes.run(() => suspectsChecked)
    this.#nextPass.reschedule(FIRST_PASS_AFTER_MS)
  }

  /** Starts a pass at the maximum rate, replacing any pass in progress. Resolves when the new pass finishes or is itself replaced. */
  scrubNow(context?: string): Promise<void> {
    const other = this.#pass?.isRequested ? this.#pass : undefined
    return this.#startPass(true, other === undefined || other.context === context ? context : undefined)
  }

  /** Reverifies the suspect segments of a newly opened replica, because a replica forgets known corruption when it is closed. */
  opened(store: ContextStore): void {
    if (this.#phase !== 'started') return
    const suspects = this.#saved.suspects.filter(([contextId]) => contextId === store.options.contextId)
    if (suspects.length === 0) this.#checked.add(store)
    else void this.#checkSuspects(store, suspects)
  }

  /** Persists the set of corrupt segments. Call it whenever the set changes. Entries for closed replicas are left unchanged. */
  saveSuspects(corrupt: SavedProgress['suspects']): void {
    const stores = this.options.stores().filter(store => this.#checked.has(store))
    const checked = new Set(stores.map(({ options }) => options.contextId))
    const all = [...corrupt, ...this.#saved.suspects.filter(([contextId]) => !checked.has(contextId))]
    const distinct = new Map(all.map(suspect => [suspect.join(), suspect]))
    const suspects = [...distinct.values()].slice(0, SUSPECTS_MAX)
    if (this.#phase !== 'started' || JSON.stringify(suspects) === JSON.stringify(this.#saved.suspects)) return
    this.#saved.suspects = suspects
    this.#save(true)
  }

  /** Cancels the current pass. Resolves once the scrubber no longer uses any file or the state store. */
  async stop(): Promise<void> {
    this.#phase = 'stopped'
    this.#nextPass.stop()
    this.#pass?.cancellation.abort()
    await this.#passes.idle()
    await this.#suspectChecks.idle()
    await this.#saves.idle()
  }

  async #checkSuspects(store: ContextStore, suspects: SavedProgress['suspects']): Promise<void> {
    await this.#suspectChecks.run(async () => {
      for (const [, segment] of suspects) {
        if (this.#phase !== 'started' || store.streamsEnded.aborted) return
        // Ignore errors: the next pass will hit the same failure and report it.
        await store.state.segments.integrity.check(segment).catch(() => {})
      }
      this.#checked.add(store)
    })
  }

  async #startPass(isRequested: boolean, context: string | undefined): Promise<void> {
    const { clock, intervalMs, bytesPerSecondMax } = this.options
    if (this.#phase === 'stopped') return this.#passes.idle()
    this.#nextPass.cancel()
    this.#pass?.cancellation.abort()
    // The scrub of one context postpones the next full pass.
    this.#dueSinceMs = Math.min(
      this.#dueSinceMs,
      clock.monotonicMs() + (context === undefined ? 0 : BETWEEN_PASSES_MS)
    )
    const stores = this.options
      .stores()
      .filter(({ name }) => context === undefined || name === context)
      .sort((a, b) => a.options.contextId - b.options.contextId)
    const bytesTotal = stores.reduce((sum, { state }) => sum + state.segments.stats.bytes, 0)
    // Aim to read the events in half of the interval, leaving the other half for the indexes.
    const needed = Math.max(BYTES_PER_SECOND_MIN, (2000 * bytesTotal) / intervalMs)
    const bytesPerSecond = isRequested ? bytesPerSecondMax : Math.min(needed, bytesPerSecondMax)
    const cancellation = new AbortController()
    const costMs = (bytes: number) => (1000 * bytes) / bytesPerSecond
    const throttle = new Throttle({ clock, costMs, signal: cancellation.signal })
    const pass: Pass = { isRequested, context, cancellation, throttle, bytesTotal, bytesDone: 0 }
    this.#pass = pass
    await this.#passes.run(() => this.#run(pass, stores))
  }

  async #run(pass: Pass, stores: readonly ContextStore[]): Promise<void> {
    const { clock, log } = this.options
    const isWhole = pass.context === undefined
    const from = pass.isRequested ? ([0, 0] as const) : this.#saved.cursor
    this.#savedAtMs = clock.monotonicMs()
    for (const store of stores) await this.#scrubReplica(pass, store, from)
    if (isWhole) await this.#step(pass, 'the state store', () => this.#scrubStateStore(pass))
    if (pass.cancellation.signal.aborted)
      return isWhole && this.#phase === 'stopped' ? this.#save() : undefined
    if (isWhole) {
      this.#saved = { ...this.#saved, cursor: [0, 0], runMs: 0, completedAtMs: clock.now() }
      this.#dueSinceMs = Number.POSITIVE_INFINITY
      this.#problem = pass.problem
      this.stats.passes++
      this.#save()
    }
    log[pass.isRequested ? 'info' : 'debug'](
      { context: pass.context, bytes: pass.bytesTotal },
      'scrub finished'
    )
    pass.bytesDone = pass.bytesTotal
    this.#last = pass
    this.#pass = undefined
    this.#nextPass.reschedule(BETWEEN_PASSES_MS)
  }

  async #scrubReplica(pass: Pass, store: ContextStore, from: SavedProgress['cursor']): Promise<void> {
    const { contextId } = store.options
    const isOpen = () =>
      !store.streamsEnded.aborted && !store.isBeingReplaced && !pass.cancellation.signal.aborted
    const what = `the files of ${store.name}`
    for (let token = 0; isOpen() && token < store.state.segments.nextToken;) {
      const { state } = store
      const { segments } = state
      const segment = segments.segmentOf(Math.max(token, segments.firstToken))
      const { firstToken, nextToken, fileLength, sealed } = segment
      const bytesDone = pass.bytesDone + (segments.retention.isOffloaded(firstToken) ? 0 : fileLength)
      if (contextId > from[0] || (contextId === from[0] && nextToken > from[1])) {
        const check = async () => {
          await pass.throttle.wait(FILE_COST_BYTES)
          await segments.integrity.check(firstToken, bytes => this.#charge(pass, bytes, true))
        }
        await this.#step(pass, what, check, () => isOpen() && store.state === state)
        if (pass.context === undefined && !pass.cancellation.signal.aborted)
          this.#saved.cursor = [contextId, nextToken]
      }
      pass.bytesDone = bytesDone
      token = sealed ? nextToken : Number.POSITIVE_INFINITY
    }
    if (contextId < from[0] || !isOpen()) return
    await this.#step(pass, what, () => store.state.verifyFiles(bytes => this.#charge(pass, bytes)), isOpen)
  }

  /**
   * Reads every key, which makes the storage engine verify it. The iterator is closed before each pause, because an open iterator would
   * keep erased values on disk.
   */
  async #scrubStateStore(pass: Pass): Promise<void> {
    for (let gte: Buffer | undefined = Buffer.of(0); gte !== undefined;) {
      const range: KeyRange = { gte, lt: Buffer.of(0xff), limit: KEYS_PER_READ }
      let bytes = 0
      gte = undefined
      for await (const [key, value] of this.options.store.iterate(range)) {
        bytes += key.length + value.length + KEY_COST_BYTES
        gte = Buffer.concat([key, Buffer.of(0)])
        if (bytes >= STATE_BYTES_PER_READ) break
      }
      await this.#charge(pass, bytes)
    }
  }

  /**
   * Runs one step, and records a failure without ending the pass. A failure is ignored if `isRelevant` returns false, because a replica may
   * be closed or replaced at any time.
   */
  async #step(pass: Pass, what: string, step: () => Promise<void>, isRelevant = () => true): Promise<void> {
    try {
      if (!pass.cancellation.signal.aborted) await step()
    } catch (error) {
      // A full disk is reported separately.
      if (pass.cancellation.signal.aborted || !isRelevant() || error instanceof StorageFullError) return
      pass.problem = `${what} cannot be read: ${reasonOf(error)}`
      if (pass.problem !== this.#problem) this.options.log.error({ reason: pass.problem }, 'scrub failed')
      this.#problem = pass.problem
    }
  }

  #charge(pass: Pass, bytes: number, areEvents = false): Promise<void> {
    this.stats.bytes += bytes
    if (areEvents) pass.bytesDone += bytes
    if (pass.context === undefined) this.#saveIfDue()
    return pass.throttle.wait(bytes)
  }

  #saveIfDue(): void {
    const nowMs = this.options.clock.monotonicMs()
    if (nowMs - this.#savedAtMs < SAVE_EVERY_MS) return
    this.#saved.runMs += nowMs - this.#savedAtMs
    this.#savedAtMs = nowMs
    this.#save()
  }

  /** Persists the progress. If this fails, some work is merely repeated after a restart. */
  #save(sync = false): void {
    this.#saves
      .run(() =>
        writeKey(this.options.store, KEY, Buffer.from(JSON.stringify(this.#saved), 'utf8'), { sync })
      )
      .catch((error: unknown) => this.options.log.debug({ error }, 'failed to save scrub progress'))
  }
}
