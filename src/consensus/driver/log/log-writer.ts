import { reasonOf } from '../../../kernel/index.js'
import {
  type GroupAppend,
  type LogStorage,
  StorageBusyError,
  StorageFullError
} from '../../../storage/index.js'
import type { Entry, HardState, Message } from '../../core/index.js'
import { entryMemoryBytes } from './entry-tail.js'

/** The writer's view of a group. */
export interface LogWriterClient {
  readonly id: number
  /** Called once the group's write is durable. Its responses must not be delivered any earlier. */
  stored(responses: readonly Message[], hardState: HardState): void
  /** Called when a write fails because the disk is full. The write is retried later. */
  diskFull(error: Error): void
  fail(reason: string, cause: unknown): void
}

interface Waiter {
  wake(): void
}

interface GroupWrite {
  readonly group: LogWriterClient
  entries: Entry[]
  hardState: HardState
  responses: Message[]
}

class Batch {
  readonly writes = new Map<LogWriterClient, GroupWrite>()
  bytes = 0
}

export interface LogWriterOptions {
  readonly log: LogStorage
  readonly now: () => number
  /** Called after a batch has succeeded or failed, so that the loop can run. */
  readonly ended: () => void
  /** Called when the disk is full. Should schedule a call to `retry`. */
  readonly retryLater: () => void
}

/**
 * Implements group commit across all Raft groups: while one batch is being fsynced, the next batch fills up. A response that acknowledges
 * entries or a vote is held until they are durable, even if they are part of an earlier write.
 */
export class LogWriter {
  #full: Error | undefined
  #filling = new Batch()
  #writing: Batch | undefined
  #writingSinceMs = 0
  #written: Promise<void> = Promise.resolve()
  /** Whether writes are suspended until `retry` is called. */
  #isHeld = false
  /** The groups with proposals left over because the batch is full: those that got nothing into it, and the others. */
  readonly #unserved = new Set<Waiter>()
  readonly #served = new Set<Waiter>()

  constructor(private readonly options: LogWriterOptions) {}

  /** The error with which to reject new writes while the disk is full, or undefined. */
  get refusal(): Error | undefined {
    return this.#full ?? this.options.log.refusal?.()
  }

  get fillingBytes(): number {
    return this.#filling.bytes
  }

  /** How long the batch in flight has been waiting for the disk, or 0 if there is none. */
  get writingMs(): number {
    return this.#writing === undefined ? 0 : this.options.now() - this.#writingSinceMs
  }

  /**
   * Adds a group's write to the next batch. Every write includes the full hard state, because a restarted node needs the commit index to
   * know which configuration changes are committed. It could otherwise campaign with stale voters and overwrite committed entries.
   */
  write(group: LogWriterClient, hardState: HardState, append: Pick<Message, 'entries' | 'responses'>): void {
    const { entries, responses } = append
    const write = this.#filling.writes.get(group)
    if (write === undefined) {
      this.#filling.writes.set(group, { group, entries: [...entries], hardState, responses: [...responses] })
    } else {
      write.entries = merged(write.entries, entries)
      write.hardState = hardState
      for (const response of responses) write.responses.push(response)
    }
    for (const entry of entries) this.#filling.bytes += entryMemoryBytes(entry)
  }

  /** Attaches responses to the group's pending write. Returns false if there is none, in which case they can be delivered immediately. */
  joinPending(group: LogWriterClient, responses: readonly Message[]): boolean {
    const write = this.#filling.writes.get(group) ?? this.#writing?.writes.get(group)
    if (write === undefined) return false
    for (const response of responses) {
      // Peers keep retrying while the disk is full, so responses would pile up.
      if (this.#full !== undefined) dropEarlier(write.responses, response)
      write.responses.push(response)
    }
    return true
  }

  /** Makes a group wait for the next batch. One that got nothing into this batch goes first, so that a busy group cannot starve others. */
  awaitNextBatch(group: Waiter, isServed: boolean): void {
    if (isServed) this.#served.add(group)
    else this.#unserved.add(group)
  }

  /** Wakes the waiting groups, if a new, empty batch is available. */
  wakeWaiting(): void {
    if (this.#filling.bytes > 0 || (this.#unserved.size === 0 && this.#served.size === 0)) return
    for (const groups of [this.#unserved, this.#served]) {
      for (const group of groups) group.wake()
      groups.clear()
    }
  }

  /** Resolves when the batch in flight has completed. That batch may still contain entries from a group passed to `forget`. */
  written(): Promise<void> {
    return this.#written
  }

  hasPending(group: LogWriterClient): boolean {
    return this.#filling.writes.has(group) || this.#writing?.writes.has(group) === true
  }

  forget(group: LogWriterClient): void {
    this.#filling.writes.delete(group)
    // An empty batch is never written, so its byte count would otherwise never be reset.
    if (this.#filling.writes.size === 0) this.#filling.bytes = 0
    this.#writing?.writes.delete(group)
  }

  /** Retries the batch that failed on a full disk. If that batch is now empty, the next write shows whether space has been freed. */
  retry(): void {
    this.#isHeld = false
    if (this.#filling.writes.size === 0) this.#full = undefined
    this.submit()
  }

  /** Starts writing the next batch, unless one is already in flight. */
  submit(): void {
    if (this.#writing !== undefined || this.#isHeld || this.#filling.writes.size === 0) return
    const batch = this.#filling
    this.#filling = new Batch()
    this.#writing = batch
    this.#writingSinceMs = this.options.now()
    const appends: GroupAppend[] = []
    for (const { group, entries, hardState } of batch.writes.values()) {
      appends.push({ group: group.id, entries, hardState })
    }
    this.#written = this.options.log.append(appends).then(
      () => this.#stored(batch),
      (error: unknown) => this.#failed(batch, error)
    )
  }

  #stored(batch: Batch): void {
    this.#writing = undefined
    this.#full = undefined
    for (const write of batch.writes.values()) write.group.stored(write.responses, write.hardState)
    this.options.ended()
  }

  #failed(batch: Batch, error: unknown): void {
    this.#writing = undefined
    if (error instanceof StorageFullError || error instanceof StorageBusyError) this.#requeue(batch, error)
    else {
      for (const { group } of batch.writes.values())
        group.fail(`its log cannot be written: ${reasonOf(error)}`, error)
    }
    this.options.ended()
  }

  /** Requeues a failed batch ahead of any newer writes. No part of the batch was stored, and none of its responses were sent. */
  #requeue(batch: Batch, error: Error): void {
    const later = this.#filling
    this.#filling = batch
    for (const write of later.writes.values()) this.write(write.group, write.hardState, write)
    this.#full = error
    this.#isHeld = true
    for (const { group } of batch.writes.values()) group.diskFull(error)
    this.options.retryLater()
  }
}

/**
 * Drops an earlier response that has the same type and recipient. This is safe because peers retry. The acknowledgement of an installed
 * snapshot is never dropped, because it is generated only once.
 */
function dropEarlier(responses: Message[], { type, to }: Message): void {
  const at = responses.findIndex(
    earlier => earlier.type === type && earlier.to === to && earlier.snapshot === undefined
  )
  if (at >= 0) responses.splice(at, 1)
}

/** Merges the entries of two writes. Where their indexes overlap, `more` replaces the rest of `entries`, as it would in the log. */
function merged(entries: Entry[], more: readonly Entry[]): Entry[] {
  const first = more[0]
  if (first === undefined) return entries
  const start = entries[0]?.index ?? first.index
  if (first.index <= start) return [...more]
  if (first.index < start + entries.length) entries.length = first.index - start
  for (const entry of more) entries.push(entry)
  return entries
}
