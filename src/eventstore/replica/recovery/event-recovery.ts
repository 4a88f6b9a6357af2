import assert from 'node:assert'
import { join } from 'node:path'
import type { CommittedEntry, GroupPosition } from '../../../consensus/index.js'
import {
  findUncheckpointedTransactions,
  type KeyValueStore,
  parseSegmentFileName,
  RECORD_HEADER_BYTES,
  REJOIN_ADVICE,
  REPLACE_NODE_ADVICE,
  type SegmentCheckpoint,
  StorageCorruptionError,
  segmentFileName,
  type TransactionRecord,
  type UncheckpointedTransactions,
  withFile
} from '../../../storage/index.js'
import { hasClassicEvents } from '../../core/append/transaction-scan.js'
import { type Checkpointer, type GroupCheckpoint, LOG_START } from '../../core/checkpointer.js'
import { ANY_EPOCH, decodeEntryHeader, encodeEntry } from '../../core/entry.js'
import type { ContextOptions } from '../../core/event-store-options.js'
import type { Feature, FeatureRecovery, RecoveryInput, RestoredEntry } from '../../core/feature.js'
import type { FeatureSet } from '../../core/feature-set.js'
import type { RecoveredLog } from '../../core/ports.js'
import { bucketRange, initialKeySpace, type KeyChange, KeyKind } from '../../core/state/keys.js'
import { listKeys } from '../../core/state/purge.js'
import { StateOverlay } from '../../core/state/state-overlay.js'
import type { ContextCheckpoint, FeatureCheckpoints } from '../../core/state-schema.js'

export interface EventRecoveryOptions extends ContextOptions {
  readonly features: FeatureSet
  readonly checkpointer: Checkpointer
}

/**
 * Reconciles the event files with the log, and returns the checkpoint to open. Opening a context truncates its event files to the
 * checkpoint and replays the log. That is safe only if the log contains the truncated events. If the log has lost some of them, this
 * function either copies them from the files back into the log, or advances the checkpoint to the end of the files. If the situation is
 * ambiguous, it throws a StorageCorruptionError and changes nothing (docs/reference/start-up-checks.md).
 */
export async function recoverUncheckpointedEvents(
  options: EventRecoveryOptions,
  restored: GroupCheckpoint | undefined
): Promise<GroupCheckpoint | undefined> {
  const { recoveredLog } = options.sequencer
  return recoveredLog === undefined ? restored : new EventRecovery(options, recoveredLog, restored).run()
}

/** Returns the error for events of an unknown context on a single node. An operator must decide whether to use or ignore the events. */
export function unknownEventsError(directory: string, context: string): StorageCorruptionError {
  return new StorageCorruptionError(
    `${directory} holds events that are unknown to both the state store and the journal. Stop this node and restore axoniq.axonserver.controldb-path and myelin.journal.directory from a backup taken together with the events. Alternatively, start the node with myelin.event.take-over-unknown=true, so that ${context} continues with these events but without their snapshots. To start without the events, move the directory elsewhere`
  )
}

class EventRecovery {
  readonly #position: GroupPosition
  readonly #payload: ContextCheckpoint | undefined
  readonly #lastIndex: number
  /** The position at which the scan of the event files starts. */
  #from: SegmentCheckpoint | undefined

  constructor(
    private readonly options: EventRecoveryOptions,
    private readonly recoveredLog: RecoveredLog,
    private readonly restored: GroupCheckpoint | undefined
  ) {
    this.#position = restored?.position ?? LOG_START
    this.#payload = restored?.payload as ContextCheckpoint | undefined
    this.#lastIndex = recoveredLog.lastIndex(options.group)
  }

  async run(): Promise<GroupCheckpoint | undefined> {
    this.#from = this.#isUnknown ? await this.#firstSegment() : this.#payload?.segments
    const records = new UncheckpointedRecords(this.#position.index, this.#lastIndex)
    const later = await this.#find(record => records.add(record))
    if (later === undefined) return this.restored
    await this.#checkOrigin(records)
    if (later.newest.logIndex <= this.#lastIndex) {
      // The event files are the only evidence that these entries are committed, so record that before the files are truncated.
      await this.recoveredLog.markCommitted(this.options.group, later.newest.logIndex)
      return this.restored
    }
    this.#checkRecoverable(later, records)
    if (this.#lastIndex === this.#position.index) return this.#moveCheckpoint(later)
    await this.#restoreLog(records)
    this.#warn(records.lost.length, records.lostEvents)
    return this.restored
  }

  /** Whether the context is unknown to both the state store and the log. */
  get #isUnknown(): boolean {
    return this.restored === undefined && this.#lastIndex === 0
  }

  get #keySpace(): number {
    return this.#payload?.keySpace ?? initialKeySpace(this.options.contextId)
  }

  #find(visit: (record: TransactionRecord) => void): Promise<UncheckpointedTransactions | undefined> {
    return findUncheckpointedTransactions(this.options, this.#from, visit)
  }

  /** Finds the first segment on disk. Retention may have deleted earlier segments before the state was lost. */
  async #firstSegment(): Promise<SegmentCheckpoint> {
    const { fs, directory, suffix } = this.options
    const [segment = 0] = (await fs.list(directory))
      .flatMap(name => parseSegmentFileName(name, suffix) ?? [])
      .sort((a, b) => a - b)
    return { segment, length: 0, nextToken: segment }
  }

  /** Throws if the event files do not match the state or the log. */
  async #checkOrigin({ firstIndex, newestInLog }: UncheckpointedRecords): Promise<void> {
    const isLater = firstIndex === undefined || firstIndex > this.#position.index
    if (isLater && (newestInLog === undefined || (await this.#isInLog(newestInLog)))) return
    throw this.#refusal(
      `its events do not match the journal in ${this.#journal}: they come from different nodes or different points in time`
    )
  }

  async #isInLog({ logIndex, logTerm, storedAtMs }: TransactionRecord): Promise<boolean> {
    for await (const { term, data } of this.recoveredLog.entries(this.options.group, logIndex, logIndex))
      return term === logTerm && decodeEntryHeader(data).storedAtMs === storedAtMs
    return false
  }

  #checkRecoverable({ gap, end, newest }: UncheckpointedTransactions, records: UncheckpointedRecords): void {
    if (this.#isUnknown) this.#checkUnknown(records)
    const lost = `the journal in ${this.#journal} ends at entry ${this.#lastIndex}, but the events end at entry ${newest.logIndex}: the journal was lost, or is an older copy`
    if (!this.recoveredLog.isSingleMember(this.#position))
      throw this.#refusal(
        `${lost}. This node's votes and acknowledgements to other members may also have been lost`
      )
    if (gap?.isStub)
      throw this.#refusal(
        `retention has offloaded the events in ${gap.path} to a SECONDARY`,
        'Stop this node, and replace the stub file of each offloaded segment with the full file from the SECONDARY or from a backup. Alternatively, continue with the files of the SECONDARY, which has all events'
      )
    if (gap !== undefined)
      throw this.#refusal(
        `${lost}. In addition, ${gap.path} is corrupt at byte ${gap.position}, with valid events after the corruption; only the journal has the events in between`,
        `Stop this node, and restore either that file or the journal that belongs to these events from a backup. Alternatively, discard all events from token ${end.nextToken} onward: keep a copy of the directory, truncate that file to ${gap.position} bytes, and move the later event files elsewhere`
      )
    if (records.exceedsLimit)
      throw this.#refusal(
        `${lost}. Too many events are missing from the journal to restore them from the event files`
      )
  }

  #checkUnknown(records: UncheckpointedRecords): void {
    const { name, directory, takeOverUnknown } = this.options
    if (!this.recoveredLog.isSingleMember(this.#position))
      throw this.#refusal(
        'it holds events that are unknown to both the state store and the journal, and a cluster member accepts events only from the leader',
        'Stop this node, move the directory elsewhere, and restart the node; the context then continues without these events. Keep the directory, because a standalone node can still recover the events from it (see docs/how-to/recover-a-data-directory.md)'
      )
    if (!takeOverUnknown) throw unknownEventsError(directory, name)
    this.#checkKind(records)
  }

  /**
   * Throws if the context was recreated with a different kind (classic or DCB) than its events. The original kind was lost with the state.
   * A classic context cannot index DCB events. A DCB context could accept classic events, but that would be an irreversible conversion that
   * the operator did not request.
   */
  #checkKind({ hasTags }: UncheckpointedRecords): void {
    const { name, directory, dcb } = this.options
    if (hasTags === undefined || hasTags === (dcb === true)) return
    throw new StorageCorruptionError(
      `${directory} holds the events of a ${hasTags ? 'DCB' : 'classic'} context, but ${name} was created as a ${hasTags ? 'classic' : 'DCB'} context. Nothing was changed. Stop this node, move the state store and the journal elsewhere again, and create the context ${hasTags ? 'with' : 'without'} --dcb or axoniq.axonserver.standalone-dcb${hasTags ? '' : '. You can then convert it to a DCB context with "myelin convert-context"'}`
    )
  }

  get #journalRemedy(): string {
    return this.recoveredLog.isSingleMember(this.#position)
      ? `Restore the journal that belongs to these events from a backup. Alternatively, stop this node, move ${this.#journal} elsewhere, and restart the node. It then continues with the events in its files, but loses any snapshots and scheduled events that were only in the journal`
      : `${REJOIN_ADVICE}. ${REPLACE_NODE_ADVICE}`
  }

  #refusal(what: string, remedy = this.#journalRemedy): StorageCorruptionError {
    const { name, directory } = this.options
    return new StorageCorruptionError(
      `Cannot open context ${name} in ${directory}: ${what}. Nothing was changed. ${remedy}`
    )
  }

  get #journal(): string {
    return this.options.otherDirectories.journal ?? 'myelin.journal.directory'
  }

  /** Appends the lost transactions to the log, from which they are then replayed as usual. */
  async #restoreLog({ lost, indexesInLog }: UncheckpointedRecords): Promise<void> {
    const { contextId } = this.options
    const features = await this.#recoverFeatures(lost.at(-1)!.storedAtMs, indexesInLog)
    const entries = lost.map((record): CommittedEntry => {
      const { logIndex: index, logTerm: term, storedAtMs } = record
      const { kind, body } = features.restore(record)
      return { index, term, data: encodeEntry({ kind, contextId, storedAtMs, epoch: features.epoch }, body) }
    })
    await this.recoveredLog.restore(this.options.group, entries)
  }

  /** Advances the checkpoint to the end of the event files. Used when the log has no entries after the checkpoint. */
  async #moveCheckpoint(later: UncheckpointedTransactions): Promise<GroupCheckpoint> {
    const { store, checkpointer, sequencer } = this.options
    const { end, newest, transactions, events } = later
    const features = await this.#recoverFeatures(newest.storedAtMs)
    if (features.mayClaim) await this.#find(record => features.claim(record))
    const firstToken = this.#isUnknown ? this.#from!.segment : 0
    const { saved, changes } = await features.finish(firstToken)
    const from = this.#payload?.segments.segment ?? 0
    const forgotten = end.segment === from ? [] : await deleteMarkersFrom(store, this.#keySpace, from)
    const payload: ContextCheckpoint = { segments: end, ...saved, keySpace: this.#keySpace }
    const { membership } = this.#position
    const position = { index: newest.logIndex, term: newest.logTerm, ...(membership && { membership }) }
    await this.#sync(later)
    await checkpointer.put(this.options.group, { position, payload }, [...changes, ...forgotten])
    sequencer.checkpointed(this.options.group, position)
    this.#warn(transactions, events)
    if (firstToken > 0)
      this.options.log.warn(
        { context: this.options.name, firstToken },
        'the event files do not start at token 0, so earlier events are now treated as deleted by retention. Their tags are unknown, so DCB reads and conditions that start before the first token will fail unless the context has event.deleted-events=ignore'
      )
    return { position, payload }
  }

  #recoverFeatures(newestAtMs: number, storing = new Set<number>()): Promise<FeatureRecoveryCoordinator> {
    const overlay = new StateOverlay(this.options.store)
    const remaining = () =>
      this.recoveredLog.entries(this.options.group, this.#position.index + 1, this.#lastIndex)
    return FeatureRecoveryCoordinator.begin(
      this.options.features,
      { options: this.options, keySpace: this.#keySpace, overlay, remaining, storing, newestAtMs },
      this.#payload
    )
  }

  /** Fsyncs the files, which may have been written without an fsync before the crash. */
  async #sync({ segments }: UncheckpointedTransactions): Promise<void> {
    const { fs, directory, suffix } = this.options
    for (const segment of segments)
      await withFile(fs, join(directory, segmentFileName(segment, suffix)), 'write', file => file.sync())
    await fs.syncDirectory(directory)
  }

  #warn(transactions: number, events: number): void {
    const { name, directory, log } = this.options
    log.warn(
      { context: name, transactions, events, directory, journal: this.#journal },
      'recovered events that were missing from the journal by reading the event files. Snapshots, scheduled events and other changes that were only in the journal are lost'
    )
  }
}

/** Returns delete operations for all index markers from `segment` onward. Opening the context then rebuilds those indexes. */
async function deleteMarkersFrom(
  store: KeyValueStore,
  keySpace: number,
  segment: number
): Promise<KeyChange[]> {
  const keys = await listKeys(store, bucketRange(KeyKind.extentMarker, keySpace, segment))
  return keys.map(key => batch => batch.delete(key))
}

/** Maximum size of the lost transactions, which are held in memory. By default, checkpoints keep them below this size. */
const LOST_BYTES_MAX = 256 * 1024 * 1024

/** Collects the transactions in the event files that follow the checkpoint, and determines which of them lie beyond the end of the log. */
export class UncheckpointedRecords {
  firstIndex: number | undefined
  /** Whether any of the transactions was stored by a DCB context. */
  hasTags: boolean | undefined
  /** The newest transaction whose log index is at most the last index of the log. The log is expected to contain this transaction. */
  newestInLog: TransactionRecord | undefined
  /** The log indexes of that transaction and the earlier ones. */
  readonly indexesInLog = new Set<number>()
  /** The transactions beyond the end of the log. Collected only if the log has entries after the checkpoint. */
  readonly lost: TransactionRecord[] = []
  lostEvents = 0
  #lostBytes = 0

  constructor(
    private readonly checkpointIndex: number,
    private readonly lastIndex: number
  ) {}

  get exceedsLimit(): boolean {
    return this.#lostBytes > LOST_BYTES_MAX
  }

  add(record: TransactionRecord): void {
    this.firstIndex ??= record.logIndex
    this.hasTags ||= !hasClassicEvents(record.events)
    if (record.logIndex <= this.lastIndex) {
      this.newestInLog = record
      this.indexesInLog.add(record.logIndex)
    } else if (this.lastIndex > this.checkpointIndex) this.#addLost(record)
  }

  #addLost(record: TransactionRecord): void {
    this.#lostBytes += RECORD_HEADER_BYTES + record.events.length
    if (this.exceedsLimit) return
    this.lost.push(record)
    this.lostEvents += record.count
  }
}

/** Coordinates the features during recovery. Each feature can claim a lost transaction that was stored by one of its own log entries. */
export class FeatureRecoveryCoordinator {
  readonly #recoveries = new Map<string, FeatureRecovery<unknown>>()

  private constructor(
    private readonly features: readonly Feature[],
    private readonly lost: RecoveryInput,
    private readonly saved: FeatureCheckpoints
  ) {}

  static async begin(
    features: FeatureSet,
    lost: RecoveryInput,
    checkpoint: FeatureCheckpoints | undefined
  ): Promise<FeatureRecoveryCoordinator> {
    const recovering = new FeatureRecoveryCoordinator(features.all, lost, features.savedFeatures(checkpoint))
    for (const { name, recover } of features.all) {
      const recovery = await recover?.(lost, recovering.saved[name])
      if (recovery !== undefined) recovering.#recoveries.set(name, recovery)
    }
    return recovering
  }

  /** Whether any feature needs to inspect the lost transactions. */
  get mayClaim(): boolean {
    return this.#recoveries.size > 0
  }

  /** The epoch for restored entries. */
  get epoch(): number {
    return [...this.#recoveries.values()].some(({ bypassesFence }) => bypassesFence) ? ANY_EPOCH : 0
  }

  claim(record: TransactionRecord): RestoredEntry | undefined {
    for (const recovery of this.#recoveries.values()) {
      const entry = recovery.claim(record)
      if (entry !== undefined) return entry
    }
    return undefined
  }

  /** Reconstructs the log entry that stored a transaction. If no feature claims the transaction, the result is a plain append entry. */
  restore(record: TransactionRecord): RestoredEntry {
    const entry =
      this.claim(record) ??
      this.features.find(feature => feature.restoreTransaction)?.restoreTransaction?.(record)
    assert(entry !== undefined, 'at least one feature must implement restoreTransaction')
    return entry
  }

  /**
   * Returns the saved values and key changes for a checkpoint that includes the claimed entries. If the context's state was lost,
   * `lostBefore` is the first token in the event files. Otherwise it is 0.
   */
  async finish(lostBefore: number): Promise<{ saved: FeatureCheckpoints; changes: Iterable<KeyChange> }> {
    const saved = { ...this.saved }
    for (const [name, recovery] of this.#recoveries) saved[name] = await recovery.finish()
    for (const { name, recoverDeleted } of this.features)
      if (lostBefore > 0 && recoverDeleted) saved[name] = recoverDeleted(lostBefore)
    this.lost.overlay.freeze()
    return { saved, changes: this.lost.overlay.frozenChanges() }
  }
}
