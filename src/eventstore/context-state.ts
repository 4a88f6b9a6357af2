import assert from 'node:assert'
import {
  type EventSegments,
  encodeEventFrames,
  type FileSystem,
  type KeyValueStore,
  type ReadCache,
  type SegmentCheckpoint
} from '../storage/index.js'
import { ServerError, scanEvent, withTimestamp } from '../wire/index.js'
import { checkSequences, invalidSequence } from './append/apply-append.js'
import { scanFrames, type TransactionScan } from './append/transaction-scan.js'
import {
  CHECK_IN_ENTRY,
  decodeAppendBody,
  decodeScheduleBody,
  decodeTokenBody,
  type EntryHeader,
  EntryKind,
  entryBody
} from './entry.js'
import type { AggregateIndex } from './index/aggregate-index.js'
import { addTransaction } from './index/index-loading.js'
import type { IndexMemory } from './index/index-memory.js'
import { KNOWN_AGGREGATES_MAX, openIndexed } from './index/indexed-segments.js'
import type { TimeIndex } from './index/time-index.js'
import type { CommittedEntry } from './ports.js'
import { TailNotifier } from './read/tail-notifier.js'
import { ScheduleStore } from './schedule/schedule-store.js'
import { SnapshotStore } from './snapshot/snapshot-store.js'
import { firstKeySpace } from './state/keys.js'
import { SegmentFlush, type SegmentFlushOptions } from './state/segment-flush.js'
import { StateOverlay } from './state/state-overlay.js'
import type { InstalledSegments } from './transfer/segment-install.js'

export interface ContextStateOptions extends SegmentFlushOptions {
  readonly contextId: number
  readonly suffix: string
  readonly segmentBytesMax: number
  readonly tailBytesMax: number
  readonly checkSnapshotSequence: boolean
  /** Size of a segment part. Only tests set it, because they have less data. It must not change for existing data of a context. */
  readonly partBytes?: number
  readonly fs: FileSystem
  readonly store: KeyValueStore
  readonly cache: ReadCache
  readonly indexMemory: IndexMemory
  /** Called when an event was scheduled, no matter which node received the request. */
  readonly onScheduled?: (dueMs: number) => void
  /** The notifier of the state that this one replaces, so that streams which wait there are woken by new events. */
  readonly tail?: TailNotifier
}

/** What a checkpoint stores about a context, in addition to the context's keys. */
export interface ContextCheckpoint {
  readonly segments: SegmentCheckpoint
  readonly snapshots: number
  readonly schedules: number
  /** The key space that holds the state; absent: the first one of the context. */
  readonly keySpace?: number
  /** Set when the state came from a peer. Some of its files may still have to be moved to the directory of the context. */
  readonly installed?: InstalledSegments
}

export interface AppendResult {
  readonly firstToken: number
  readonly count: number
}

/**
 * The replicated state of one context: events, snapshots, schedule. It changes only in `apply`, which depends only on this state and the
 * entry. So every member of a replication group gives the same answers and has the same files.
 */
export class ContextState {
  readonly tail: TailNotifier
  /** Scans of transactions that this node proposed itself, so that apply need not scan their bytes again. */
  readonly scans = new WeakMap<Buffer, TransactionScan>()
  /** The version of the rules of `apply` that is in force. */
  rules = 1
  readonly #flush: SegmentFlush

  private constructor(
    readonly options: ContextStateOptions,
    readonly keySpace: number,
    readonly segments: EventSegments,
    readonly index: AggregateIndex,
    readonly times: TimeIndex,
    readonly overlay: StateOverlay,
    readonly snapshots: SnapshotStore,
    readonly schedules: ScheduleStore
  ) {
    this.tail = options.tail ?? new TailNotifier()
    this.#flush = new SegmentFlush(segments, options)
  }

  static async open(
    options: ContextStateOptions,
    checkpoint: ContextCheckpoint | undefined
  ): Promise<ContextState> {
    const { contextId, store } = options
    const keySpace = checkpoint?.keySpace ?? firstKeySpace(contextId)
    const { segments, index, times } = await openIndexed(options, checkpoint?.segments, keySpace)
    const overlay = new StateOverlay(store)
    const snapshots = new SnapshotStore(
      { keySpace, state: overlay, knownMax: KNOWN_AGGREGATES_MAX },
      checkpoint?.snapshots ?? 0
    )
    const schedules = new ScheduleStore({ keySpace, state: overlay }, checkpoint?.schedules ?? 0)
    return new ContextState(options, keySpace, segments, index, times, overlay, snapshots, schedules)
  }

  /** The disk is full and too many events are unwritten: a leader must refuse appends. */
  get isBehind(): boolean {
    return this.#flush.isBehind
  }

  prepare(header: EntryHeader, data: Buffer): Promise<void> | undefined {
    const body = entryBody(data)
    switch (header.kind) {
      case EntryKind.append:
        return this.#prepareAggregates([...this.#scan(data).ranges.keys()])
      case EntryKind.snapshot:
        return this.#prepareAggregates([scanEvent(body).aggregateIdentifier])
      case EntryKind.schedule:
        return this.schedules.prepare(decodeScheduleBody(body).replaces)
      case EntryKind.cancelSchedule:
        return this.schedules.prepare(decodeTokenBody(body))
      case EntryKind.fireSchedule:
        return this.#prepareFire(decodeTokenBody(body))
      default:
        return undefined
    }
  }

  apply(header: EntryHeader, entry: CommittedEntry): unknown {
    const body = entryBody(entry.data)
    switch (header.kind) {
      case EntryKind.append:
        return this.#append(entry, header.storedAtMs, decodeAppendBody(body).frames, this.#scan(entry.data))
      case EntryKind.snapshot:
        return this.#refuseSnapshot(body) ?? this.#storeSnapshot(body)
      case EntryKind.uncheckedSnapshot:
        return this.#storeSnapshot(body)
      case EntryKind.schedule:
        return this.#schedule(body)
      case EntryKind.cancelSchedule:
        return this.schedules.remove(decodeTokenBody(body)) !== undefined
      case EntryKind.fireSchedule:
        return this.#fire(entry, header.storedAtMs, decodeTokenBody(body))
      default:
        throw new Error(
          `a log entry has the unknown kind ${header.kind}: a newer version wrote it, so update this node`
        )
    }
  }

  endRound(): Promise<void> | undefined {
    this.index.trim()
    this.tail.notify()
    return this.#flush.endRound()
  }

  /** Writes applied transactions to the segment files. */
  flush(): Promise<void> {
    return this.#flush.run()
  }

  async close(): Promise<void> {
    this.tail.notify()
    this.index.close()
    await this.#flush.close()
  }

  #append(
    entry: CommittedEntry,
    storedAtMs: number,
    frames: Buffer,
    scan: TransactionScan
  ): AppendResult | ServerError {
    const refused = checkSequences(scan, this.index)
    if (refused !== undefined) return refused
    const firstToken = this.segments.nextToken
    const { index: logIndex, term: logTerm } = entry
    const at = this.segments.append({
      logIndex,
      logTerm,
      firstToken,
      count: scan.count,
      storedAtMs,
      events: frames
    })
    addTransaction(this.index, scan, at)
    return { firstToken, count: scan.count }
  }

  #refuseSnapshot(event: Buffer): ServerError | undefined {
    if (this.rules < CHECK_IN_ENTRY && !this.options.checkSnapshotSequence) return undefined
    const { aggregateIdentifier, sequenceNumber } = scanEvent(event)
    const highest = this.index.highestSequence(aggregateIdentifier)
    assert(highest !== undefined, 'prepared before apply')
    if (sequenceNumber <= highest) return undefined
    // Tests of released clients compare this text.
    return new ServerError(
      'AXONIQ-2000',
      `Invalid sequence number while storing snapshot. Highest aggregate ${aggregateIdentifier} sequence number: ${highest}, snapshot sequence ${sequenceNumber}.`
    )
  }

  #storeSnapshot(event: Buffer): undefined {
    const { aggregateIdentifier, sequenceNumber } = scanEvent(event)
    this.snapshots.put(aggregateIdentifier, sequenceNumber, event)
  }

  #schedule(body: Buffer): void {
    const { token, replaces, dueMs, event } = decodeScheduleBody(body)
    if (replaces !== '') this.schedules.remove(replaces)
    this.schedules.put({ token, dueMs, event, failure: '' })
    this.options.onScheduled?.(dueMs)
  }

  /** One entry both publishes the event and removes its schedule, so that a crash cannot cause a second publication. */
  #fire(entry: CommittedEntry, firedAtMs: number, token: string): ServerError | undefined {
    const scheduled = this.schedules.find(token)
    if (scheduled === undefined) return undefined
    const frames = encodeEventFrames([withTimestamp(scheduled.event, firedAtMs)])
    const result = this.#append(entry, firedAtMs, frames, scanFrames(frames, 1))
    if (result instanceof ServerError) {
      this.schedules.fail(scheduled, result.message)
      return result
    }
    this.schedules.remove(token)
    return undefined
  }

  #scan(data: Buffer): TransactionScan {
    const known = this.scans.get(data)
    if (known !== undefined) return known
    const { count, frames } = decodeAppendBody(entryBody(data))
    const scan = scanFrames(frames, count)
    this.scans.set(data, scan)
    return scan
  }

  #prepareAggregates(aggregateIds: string[]): Promise<void> | undefined {
    for (const id of aggregateIds) {
      if (this.index.highestSequence(id) === undefined) return this.index.prepare(aggregateIds)
    }
    return undefined
  }

  async #prepareFire(token: string): Promise<void> {
    await this.schedules.prepare(token)
    const scheduled = this.schedules.find(token)
    if (scheduled === undefined) return
    const head = scanEvent(scheduled.event)
    if (head.isDomainEvent) await this.index.prepare([head.aggregateIdentifier])
  }
}

/** The error when an aggregate's sequence numbers are not consecutive within the transaction. Callers check this before they propose. */
export function conflictOf(scan: TransactionScan): ServerError | undefined {
  return scan.conflict === undefined ? undefined : invalidSequence(scan.conflict)
}
