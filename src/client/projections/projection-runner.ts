import type { BatchHandler } from '../api.js'
import { Backoff } from '../calls/retry.js'
import { onAbort, sleep } from '../calls/waiting.js'
import { hasCode, MyelinError } from '../errors.js'
import { encodePolicy } from '../events/subscription.js'
import type { StoredEvent } from '../types.js'
import { addBatch, addProgress, type Checkpoint, type LinkedEvent, startOf } from './checkpoint.js'
import { EventFailure, type Status } from './runner.js'
import { SubscriptionRunner, statusOf } from './subscription-runner.js'

const RECONCILE_INTERVAL_MS = 5000

/** Runs a projection whose database decides where each segment continues, and which events are still to be applied (ADR 65). */
export class ProjectionRunner extends SubscriptionRunner {
  readonly #store = this.definition.options.store!
  readonly #selection = [
    this.filter,
    ...Object.values(encodePolicy(this.definition.options.policy) ?? {})
  ].join(' ')
  /** The key of the checkpoint. It includes the context, which only the server knows for sure. */
  #key = ''
  /** The id of the checkpoint with which the stream was opened. */
  #storeId = ''
  /** Closes the stream. */
  #close = new AbortController()
  #reconciling: Promise<void> | undefined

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
    if (checkpoint === undefined) return { marker: -1, reason: 'No instance has set it up in this database' }
    addProgress(checkpoint, progress, history)
    return statusOf(progress, segment => startOf(checkpoint, segment, progress))
  }

  async #consume(signal: AbortSignal, onOpen: () => void): Promise<void> {
    const found = await this.#inspect(signal)
    const { storeId } = found.checkpoint ?? (await this.#setUp(found.history))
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

  #setUp(history: string): Promise<Checkpoint> {
    return this.#store.transaction(async transaction => {
      await this.#store.prepare(transaction)
      const existing = this.#parse(await this.#store.lock(transaction, this.#key))
      if (existing !== undefined) return existing
      await this.definition.options.setup?.(transaction)
      const storeId = this.session.options.randomId()
      const checkpoint = { storeId, history, markers: [[0]], skipped: {} }
      await this.#store.write(transaction, this.#key, JSON.stringify(checkpoint))
      return checkpoint
    })
  }

  /** The checkpoint is locked only after the handlers have run, so that segments work in parallel. */
  async #apply(batch: readonly StoredEvent[], history: string, signal: AbortSignal): Promise<void> {
    const store = this.#store
    const add = (checkpoint: Checkpoint) =>
      addBatch(checkpoint, batch as (StoredEvent & LinkedEvent)[], history) ?? this.#rewind()
    const due = add(this.#own(this.#parse(await store.read(this.#key))))
    const fence = (checkpoint: Checkpoint) => {
      const stillDue = add(checkpoint)
      if (stillDue.length !== due.length || stillDue.some((event, i) => event !== due[i]))
        throw new Error(
          `Another instance has applied a batch of ${this.#key} first. This one was rolled back`
        )
    }
    try {
      await store.transaction(async transaction => {
        for (const event of due) {
          await this.handle(event, signal, { transaction })
          store.check?.(transaction)
        }
        await this.#update(transaction, fence)
      })
    } catch (error) {
      // The event is to blame only if the store works, and if the handler did not collide with another instance.
      if (error instanceof EventFailure)
        await store.transaction(transaction =>
          this.#update(transaction, stored => fence(structuredClone(stored)))
        )
      throw error
    }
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
    this.#key = `${progress.context}/${this.definition.name}`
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
    if (checkpoint?.selection === undefined || checkpoint.selection === this.#selection) return checkpoint
    throw new MyelinError(
      'AXONIQ-2311',
      `The event types or the policy of ${this.#key} have changed from (${checkpoint.selection}) to (${this.#selection}). Raise its version`
    )
  }

  /** Returns the checkpoint, unless the database has been emptied or replaced since the stream was opened. */
  #own(checkpoint: Checkpoint | undefined): Checkpoint {
    return checkpoint?.storeId === this.#storeId ? checkpoint : this.#rewind()
  }

  /** Fails the current operation, and has the stream opened again at the positions that the database has. */
  #rewind(): never {
    const error = new Error(
      `The database of ${this.#key} lacks events that were applied, and will now catch up. If it was not emptied or restored, check that all instances use the same database`
    )
    if (!this.#close.signal.aborted) this.session.report(error)
    this.#close.abort()
    throw error
  }
}
