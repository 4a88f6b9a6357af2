import { reasonOf } from '../../../kernel/index.js'
import {
  type GroupAppend,
  type LogStorage,
  StorageBusyError,
  StorageFullError
} from '../../../storage/index.js'
import type { Entry, HardState, Message } from '../../core/index.js'
import { costOf } from './entry-tail.js'

/** The part of a group that the writer uses. */
export interface WritingGroup {
  readonly id: number
  /** The group's write is on disk. Its responses promise this, so they may be delivered only now. */
  stored(responses: readonly Message[], hardState: HardState): void
  /** The log has no space. The write is repeated later. */
  noRoom(error: Error): void
  fail(reason: string, cause: unknown): void
}

interface Part {
  readonly group: WritingGroup
  entries: Entry[]
  hardState: HardState
  responses: Message[]
}

class Batch {
  readonly parts = new Map<WritingGroup, Part>()
  bytes = 0
}

export interface LogWriterOptions {
  readonly log: LogStorage
  readonly now: () => number
  /** Called when a batch has succeeded or failed: the loop has work. */
  readonly ended: () => void
  /** Called when the log has no space: `retry` should be called after a while. */
  readonly retryLater: () => void
}

/**
 * Writes the entries of all groups, one batch at a time: while one batch is being synced, the next one fills. Responses wait for
 * the batch with the entries or votes that they confirm, even if they came without a write.
 */
export class LogWriter {
  batches = 0
  failures = 0
  #full: Error | undefined
  #filling = new Batch()
  #writing: Batch | undefined
  #writingSinceMs = 0
  #written: Promise<void> = Promise.resolve()
  /** No write is attempted before `retry`. */
  #isHeld = false

  constructor(private readonly options: LogWriterOptions) {}

  get isIdle(): boolean {
    return this.#writing === undefined && this.#filling.parts.size === 0
  }

  /** Set while the log has no space: no new writes should be started. */
  get refusal(): Error | undefined {
    return this.#full ?? this.options.log.refusal?.()
  }

  get fillingBytes(): number {
    return this.#filling.bytes
  }

  get isWriting(): boolean {
    return this.#writing !== undefined
  }

  /** How long the batch under way has been waiting for the disk. */
  get writingMs(): number {
    return this.#writing === undefined ? 0 : this.options.now() - this.#writingSinceMs
  }

  /**
   * Adds a group's part to the next batch. It always contains the whole hard state: without the commit index, a restarted node
   * would not know which configuration changes are committed. It could campaign with old voters, and overwrite committed entries.
   */
  write(group: WritingGroup, hardState: HardState, append: Pick<Message, 'entries' | 'responses'>): void {
    const { entries, responses } = append
    const part = this.#filling.parts.get(group)
    if (part === undefined) {
      this.#filling.parts.set(group, { group, entries: [...entries], hardState, responses: [...responses] })
    } else {
      part.entries = merged(part.entries, entries)
      part.hardState = hardState
      for (const response of responses) part.responses.push(response)
    }
    for (const entry of entries) this.#filling.bytes += costOf(entry)
  }

  /** Adds responses that come without a write to the group's pending write. False: there is none, deliver them now. */
  joinPending(group: WritingGroup, responses: readonly Message[]): boolean {
    const part = this.#filling.parts.get(group) ?? this.#writing?.parts.get(group)
    if (part === undefined) return false
    for (const response of responses) {
      // Peers repeat their requests while there is no space, and responses would pile up.
      if (this.#full !== undefined) dropEarlier(part.responses, response)
      part.responses.push(response)
    }
    return true
  }

  /** Resolves when the batch under way has ended. It may contain entries of a group that was forgotten since. */
  written(): Promise<void> {
    return this.#written
  }

  hasPending(group: WritingGroup): boolean {
    return this.#filling.parts.has(group) || this.#writing?.parts.has(group) === true
  }

  forget(group: WritingGroup): void {
    this.#filling.parts.delete(group)
    // An empty batch is never written, so its bytes would never be reset.
    if (this.#filling.parts.size === 0) this.#filling.bytes = 0
    this.#writing?.parts.delete(group)
  }

  /** Repeats the write that found no space. If its groups are gone, the next write shows whether there is space again. */
  retry(): void {
    this.#isHeld = false
    if (this.#filling.parts.size === 0) this.#full = undefined
    this.submit()
  }

  /** Starts the next batch unless one is under way. */
  submit(): void {
    if (this.#writing !== undefined || this.#isHeld || this.#filling.parts.size === 0) return
    const batch = this.#filling
    this.#filling = new Batch()
    this.#writing = batch
    this.#writingSinceMs = this.options.now()
    const parts: GroupAppend[] = []
    for (const { group, entries, hardState } of batch.parts.values()) {
      parts.push({ group: group.id, entries, hardState })
    }
    this.#written = this.options.log.append(parts).then(
      () => this.#stored(batch),
      (error: unknown) => this.#failed(batch, error)
    )
  }

  #stored(batch: Batch): void {
    this.#writing = undefined
    this.#full = undefined
    this.batches++
    for (const part of batch.parts.values()) part.group.stored(part.responses, part.hardState)
    this.options.ended()
  }

  #failed(batch: Batch, error: unknown): void {
    this.#writing = undefined
    this.failures++
    if (error instanceof StorageFullError || error instanceof StorageBusyError) this.#keep(batch, error)
    else {
      for (const { group } of batch.parts.values())
        group.fail(`its log cannot be written: ${reasonOf(error)}`, error)
    }
    this.options.ended()
  }

  /** No part of the batch is on disk, and no response was sent. It is written again, before the parts that came since. */
  #keep(batch: Batch, error: Error): void {
    const later = this.#filling
    this.#filling = batch
    for (const part of later.parts.values()) this.write(part.group, part.hardState, part)
    this.#full = error
    this.#isHeld = true
    for (const { group } of batch.parts.values()) group.noRoom(error)
    this.options.retryLater()
  }
}

/**
 * Drops an earlier response of the same type to the same peer, because peers repeat their requests. The response for an installed
 * state comes only once, and is kept.
 */
function dropEarlier(responses: Message[], { type, to }: Message): void {
  const at = responses.findIndex(
    earlier => earlier.type === type && earlier.to === to && earlier.snapshot === undefined
  )
  if (at >= 0) responses.splice(at, 1)
}

/** Later entries replace earlier ones from their first index on, as they would in the log. */
function merged(entries: Entry[], more: readonly Entry[]): Entry[] {
  const first = more[0]
  if (first === undefined) return entries
  const start = entries[0]?.index ?? first.index
  if (first.index <= start) return [...more]
  if (first.index < start + entries.length) entries.length = first.index - start
  for (const entry of more) entries.push(entry)
  return entries
}
