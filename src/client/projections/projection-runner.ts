import type { BatchHandler } from '../api.js'
import { Backoff, EndlessRetry, retrying } from '../calls/retry.js'
import { onAbort, sleep } from '../calls/waiting.js'
import { hasCode, MyelinError, reasonOf } from '../errors.js'
import { blame, causesOf } from '../events/blame.js'
import { encodePolicy, StoppedAfter } from '../events/subscription.js'
import type { StoredEvent } from '../types.js'
import {
  addBatch,
  addProgress,
  type Checkpoint,
  type LinkedEvent,
  overtakenBy,
  startOf
} from './checkpoint.js'
import type { Status } from './runner.js'
import { TransactionEndedError } from './store.js'
import { SubscriptionRunner, statusOf } from './subscription-runner.js'

const RECONCILE_INTERVAL_MS = 5000

/** Runs a projection whose database decides where each segment continues, and which events are still to be applied (ADR 65). */
export class ProjectionRunner extends SubscriptionRunner {
  readonly #store = this.definition.options.store!
  readonly #selection = [
    this.filter,
    ...Object.values(encodePolicy(this.definition.options.policy) ?? {})
  ].join(' ')
  /** The id of the checkpoint with which the stream was opened. Empty until it has been. */
  #storeId = ''
  /** Closes the stream. */
  #close = new AbortController()
  #reconciling: Promise<void> | undefined

  get #key(): string {
    return `${this.context}/${this.definition.name}`
  }

  /** Once it has started, it never gives up, because opening the stream again is always safe. */
  protected override async run(signal: AbortSignal, onStarted: () => void): Promise<void> {
    const backoff = new Backoff(this.session, signal)
    let hasStarted = false
    const onOpen = () => {
      hasStarted = true
      onStarted()
    }
    for (; ; await backoff.wait()) {
      this.#close = new AbortController()
      const stopListening = onAbort([signal], () => this.#close.abort())
      try {
        await this.#consume(this.#close.signal, onOpen)
      } catch (error) {
        if (!hasStarted || signal.aborted) throw error
        this.session.report(error)
      } finally {
        stopListening()
        this.#close.abort()
        // The application may close its database once the projection has stopped.
        if (signal.aborted) await this.#reconciling
      }
    }
  }

  protected override async status(marker?: number): Promise<Status> {
    const { progress, checkpoint, history } = await this.#inspect(undefined, marker)
    if (checkpoint === undefined)
      return {
        marker: -1,
        reason: this.#storeId ? this.#vanished : 'No instance has set it up in this database'
      }
    addProgress(checkpoint, progress, history)
    return statusOf(progress, segment => startOf(checkpoint, segment, progress))
  }

  protected override async revision(): Promise<string | undefined> {
    const checkpoint = this.#parse(await this.#store.read(this.#key))
    return checkpoint && `${checkpoint.storeId} ${checkpoint.commits}`
  }

  async #consume(signal: AbortSignal, onOpen: () => void): Promise<void> {
    const found = await this.#inspect(signal)
    const { storeId } = found.checkpoint ?? (await this.#setUp(found.history, found.progress.formerNames))
    this.#storeId = storeId
    const seek = async (segment: number) => {
      const { progress, checkpoint } = await this.#inspect(signal)
      return startOf(this.#own(checkpoint), segment, progress)
    }
    const seen = { history: found.history }
    const apply: BatchHandler = (batch, { signal }) => this.#apply(batch, seen.history, signal)
    const subscribed = this.subscribe(apply, { signal }, { onOpen, storeId, seek, seen })
    this.#reconciling = this.#keepReconciling(signal)
    await subscribed
  }

  async #setUp(history: string, formerNames: readonly string[]): Promise<Checkpoint> {
    for (const source of formerNames) if (source !== this.context) await this.#refuseTablesOf(source)
    if (this.#storeId !== '') await this.#proveTablesNew()
    return this.#store.transaction(async transaction => {
      await this.#store.prepare(transaction)
      const existing = this.#parse(await this.#store.lock(transaction, this.#key))
      if (existing !== undefined) return existing
      await this.definition.options.setup?.(transaction, { context: this.context })
      this.#check(transaction)
      const storeId = this.session.options.randomId()
      const checkpoint = { storeId, history, markers: [[0]], skipped: {} }
      await this.#store.write(transaction, this.#key, JSON.stringify(checkpoint))
      return checkpoint
    })
  }

  /** A copy starts with the events of its source, which would be applied a second time. */
  async #refuseTablesOf(source: string): Promise<void> {
    const { name } = this.definition
    if ((await this.#store.read(`${source}/${name}`)) === undefined) return
    throw new MyelinError(
      'AXONIQ-2311',
      `${this.#key} cannot start, because this database has ${name} for context ${source}, whose events ${this.context} shares. Raise its version, or use another database or schema. To replace a context with its copy, run "myelin switch-context", and keep the name in the application`
    )
  }

  /**
   * Throws unless the tables have vanished together with the checkpoint. The proof is a `setup` that succeeds once but not twice, because it
   * would also have failed on the old tables. Both runs are rolled back.
   */
  async #proveTablesNew(): Promise<void> {
    const store = this.#store
    const proven = new Error('The trial of setup has ended')
    const trial = store.transaction(async transaction => {
      const succeeds = async () => {
        try {
          await this.definition.options.setup?.(transaction, { context: this.context })
          return true
        } catch (error) {
          if (blame(error, { store }) !== 'event') throw error
          return false
        }
      }
      await store.prepare(transaction)
      const isBack = (await store.lock(transaction, this.#key)) !== undefined
      if (isBack || ((await succeeds()) && !(await succeeds()))) throw proven
      throw new MyelinError('AXONIQ-2311', this.#vanished)
    })
    await trial.catch(error => error === proven || Promise.reject(error))
  }

  get #vanished(): string {
    return `${this.#key} has stopped, because its checkpoint has vanished, and its tables may still have rows. Restore both from a backup, or empty the tables and only then restart the application. Keep migration tools from dropping myelin_checkpoints`
  }

  /** Applies a batch or, if the signal is aborted meanwhile, its start. The checkpoint is locked last, so that segments work in parallel. */
  async #apply(batch: readonly StoredEvent[], history: string, signal: AbortSignal): Promise<void> {
    const store = this.#store
    let events = batch
    const add = (checkpoint: Checkpoint) =>
      addBatch(checkpoint, events as (StoredEvent & LinkedEvent)[], history) ?? this.#rewind()
    const before = this.#own(this.#parse(await store.read(this.#key)))
    const due: StoredEvent[] = add(before)
    await this.#checkSkipped(overtakenBy(before, due as (StoredEvent & LinkedEvent)[]), signal)
    const fence = (checkpoint: Checkpoint) => {
      const stillDue = add(checkpoint)
      if (stillDue.length !== due.length || stillDue.some((event, i) => event !== due[i]))
        throw new Error(
          `Another instance has applied a batch of ${this.#key} first. This one was rolled back`
        )
      if (due.length > 0) checkpoint.commits = (checkpoint.commits ?? 0) + 1
    }
    try {
      await store.transaction(async transaction => {
        for (const [i, event] of due.entries()) {
          await this.handle(event, signal, { transaction })
          this.#check(transaction)
          if (!signal.aborted) continue
          // This also ends the loop.
          due.length = i + 1
          events = batch.slice(0, batch.indexOf(event) + 1)
        }
        await this.#update(transaction, fence)
      })
    } catch (thrown) {
      if (causesOf(thrown).some(cause => cause instanceof TransactionEndedError))
        await this.#stopInDoubt(batch[0]!.position)
      const error = due.length > 0 && store.blame?.(thrown) === 'event' ? this.failure(due, thrown) : thrown
      const party = this.blame(error)
      // The event is to blame only if the store works, and if the handler did not collide with another instance.
      if (party === 'event' && !signal.aborted)
        await store.transaction(transaction =>
          this.#update(transaction, stored => fence(structuredClone(stored)))
        )
      if (party !== 'contention') throw error
      const message = `${reasonOf(error)}. ${this.#key} competes for locks, and applies one event at a time for a while. If its segments change the same rows, choose a policy that keeps those in one segment`
      throw new Error(message, { cause: error })
    }
    if (events.length < batch.length) throw new StoppedAfter(events.at(-1)!.position)
  }

  /** A retry moves no marker. So if the database has lost one, that shows only in a skipped event that the server no longer has. */
  async #checkSkipped(positions: readonly number[], signal: AbortSignal): Promise<void> {
    if (positions.length === 0) return
    const known = new Set((await this.progress(signal)).skipped.map(({ token }) => token))
    if (!positions.every(position => known.has(position))) this.#rewind()
  }

  #check(transaction: unknown): void {
    try {
      this.#store.check?.(transaction)
    } catch (cause) {
      throw new TransactionEndedError({ cause })
    }
  }

  /** Stops all instances, also after a restart, by a note in the checkpoint. This one holds on to the segment until that is written. */
  async #stopInDoubt(position: number): Promise<void> {
    const store = this.#store
    const { signal } = this.#close
    const note = () =>
      store.transaction(async transaction => {
        const checkpoint: Checkpoint | undefined = JSON.parse(
          (await store.lock(transaction, this.#key)) ?? '{}'
        )
        if (checkpoint?.storeId !== this.#storeId) return
        await store.write(transaction, this.#key, JSON.stringify({ inDoubtFrom: position, ...checkpoint }))
      })
    await retrying(new EndlessRetry(this.session, signal, () => true), note)
    this.#close.abort()
  }

  /** Notices a restored database even if no event arrives, and spares the next owner of an idle segment from reading the same events. */
  async #keepReconciling(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await sleep(this.session.options.clock, RECONCILE_INTERVAL_MS, [signal])
        const { progress, checkpoint, history } = await this.#inspect(signal)
        signal.throwIfAborted()
        const add = (stored: Checkpoint) => addProgress(stored, progress, history) || this.#rewind()
        const before = JSON.stringify(checkpoint)
        add(this.#own(checkpoint))
        if (JSON.stringify(checkpoint) !== before)
          await this.#store.transaction(transaction => this.#update(transaction, add))
      } catch (error) {
        if (!signal.aborted) this.session.report(error)
      }
    }
  }

  /** Reads the checkpoint after the progress, so it must contain whatever the server knows to be acknowledged. */
  async #inspect(signal?: AbortSignal, marker?: number) {
    const progress = await this.progress(signal, marker)
    const checkpoint = this.#parse(await this.#store.read(this.#key))
    const history = await this.reader.history(checkpoint?.history ?? '', signal).catch(cause => {
      if (!hasCode(cause, 'AXONIQ-2020')) throw cause
      const message = `${this.#key} was built from events that the context no longer has. Raise its version, or drop its tables and delete its checkpoint`
      throw new MyelinError(cause.code, message, { cause })
    })
    return { progress, checkpoint, history }
  }

  async #update(transaction: unknown, change: (checkpoint: Checkpoint) => void): Promise<void> {
    const checkpoint = this.#own(this.#parse(await this.#store.lock(transaction, this.#key)))
    change(checkpoint)
    checkpoint.selection = this.#selection
    await this.#store.write(transaction, this.#key, JSON.stringify(checkpoint))
  }

  #parse(text: string | undefined): Checkpoint | undefined {
    const checkpoint: Checkpoint | undefined = text && JSON.parse(text)
    if (checkpoint?.inDoubtFrom !== undefined)
      throw new MyelinError(
        'AXONIQ-2311',
        `${this.#key} has stopped, because a handler or an SQL error has ended the transaction. Writes for the events from position ${checkpoint.inDoubtFrom} on may have been committed. Fix the handler, and raise the version or drop the tables and delete the checkpoint`
      )
    if (checkpoint?.selection === undefined || checkpoint.selection === this.#selection) return checkpoint
    throw new MyelinError(
      'AXONIQ-2311',
      `The event types or the policy of ${this.#key} have changed (${differences(checkpoint.selection, this.#selection)}). Raise its version`
    )
  }

  /** Returns the checkpoint, unless the database has been emptied or replaced since the stream was opened. */
  #own(checkpoint: Checkpoint | undefined): Checkpoint {
    return checkpoint?.storeId === this.#storeId ? checkpoint : this.#rewind()
  }

  /** Fails the current operation, and has the stream opened again at the positions that the database has. */
  #rewind(): never {
    const error = new Error(
      `The database of ${this.#key} lacks events that were applied. If it was not emptied or restored, check that all instances use the same database`
    )
    if (!this.#close.signal.aborted) this.session.report(error)
    this.#close.abort()
    throw error
  }
}

/** Returns the event types, which are quoted, and the policy that only one of two selections has. */
function differences(before: string, after: string): string {
  const itemsOf = (selection: string): string[] => selection.match(/"(?:\\"|[^"])*"|(?<=\] ).+/g) ?? []
  const onlyIn = (one: string, other: string) => itemsOf(one).filter(item => !itemsOf(other).includes(item))
  return [
    ...onlyIn(after, before).map(item => `added ${item}`),
    ...onlyIn(before, after).map(item => `removed ${item}`)
  ].join(', ')
}
