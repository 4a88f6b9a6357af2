import { join } from 'node:path'
import type { CommittedEntry, GroupPosition } from '../../../consensus/index.js'
import type { Logger } from '../../../kernel/index.js'
import {
  findUncheckpointedTransactions,
  type KeyValueBatch,
  type KeyValueStore,
  parseSegmentFileName,
  REJOIN_ADVICE,
  REPLACE_ADVICE,
  type SegmentCheckpoint,
  StorageCorruptionError,
  segmentFileName,
  type TransactionRecord,
  type UncheckpointedTransactions
} from '../../../storage/index.js'
import type { Checkpointer, GroupCheckpoint } from '../checkpoint/checkpointer.js'
import { decodeEntryHeader, encodeEntry } from '../entry.js'
import type { ContextDefinition, OtherDirectories } from '../event-store-options.js'
import type { FeatureSet } from '../feature-set.js'
import type { RecoveredLog, Sequencer } from '../ports.js'
import { contextBucket, encodeOrdered, firstKeySpace, KeyKind, prefixEnd } from '../state/keys.js'
import { StateOverlay } from '../state/state-overlay.js'
import type { ContextCheckpoint, SegmentPlace } from '../state-schema.js'
import { LaterRecords } from './later-records.js'
import { RecoveringFeatures } from './recovering-features.js'

export interface TakeOverOptions {
  readonly definition: ContextDefinition
  readonly features: FeatureSet
  readonly place: SegmentPlace
  readonly store: KeyValueStore
  readonly sequencer: Sequencer
  readonly checkpointer: Checkpointer
  readonly log: Logger
  readonly otherDirectories: OtherDirectories
  /** Also accept events of a context that neither the state nor the log knows. */
  readonly takeOverUnknown: boolean
}

const START: GroupPosition = { index: 0, term: 0 }

/**
 * A start cuts the event files back to the checkpoint, because it applies the later events again from the log. This function first makes
 * sure that the log has them. If it has lost some, they are restored to the log from the files, or the checkpoint moves to the end of the
 * files. When it is not certain what is right, the context is refused and nothing is changed (docs/recovery.md). Returns the checkpoint to
 * open.
 */
export async function takeOverEvents(
  options: TakeOverOptions,
  restored: GroupCheckpoint | undefined
): Promise<GroupCheckpoint | undefined> {
  const { recoveredLog: found } = options.sequencer
  return found === undefined ? restored : new TakeOver(options, found, restored).run()
}

/** The refusal of a single node to use or ignore events whose context it does not know. */
export function unknownEvents(directory: string, context: string): StorageCorruptionError {
  return new StorageCorruptionError(
    `${directory} holds events that neither the state store nor the journal knows. Stop this node and restore axoniq.axonserver.controldb-path and myelin.journal.directory from a backup taken together with the events. Or start it with myelin.event.take-over-unknown=true, and ${context} continues with these events, without their snapshots. Or move the directory away to start without the events`
  )
}

class TakeOver {
  readonly #position: GroupPosition
  readonly #payload: ContextCheckpoint | undefined
  readonly #lastIndex: number
  /** Where the search in the event files begins. */
  #from: SegmentCheckpoint | undefined

  constructor(
    private readonly options: TakeOverOptions,
    private readonly found: RecoveredLog,
    private readonly restored: GroupCheckpoint | undefined
  ) {
    this.#position = restored?.position ?? START
    this.#payload = restored?.payload as ContextCheckpoint | undefined
    this.#lastIndex = found.lastIndex(this.#group)
  }

  async run(): Promise<GroupCheckpoint | undefined> {
    this.#from = this.#isUnknown ? await this.#firstSegment() : this.#payload?.segments
    const records = new LaterRecords(this.#position.index, this.#lastIndex)
    const later = await this.#find(record => records.add(record))
    if (later === undefined) return this.restored
    await this.#checkOrigin(records)
    if (later.newest.logIndex <= this.#lastIndex) {
      // Once the files are cut, nothing else shows that these entries are committed.
      await this.found.markCommitted(this.#group, later.newest.logIndex)
      return this.restored
    }
    this.#checkCertain(later, records)
    if (this.#lastIndex === this.#position.index) return this.#moveCheckpoint(later)
    await this.#restoreLog(records.lost)
    this.#warn(records.lost.length, records.lostEvents)
    return this.restored
  }

  get #group(): number {
    return this.options.definition.group
  }

  /** Neither the state nor the log knows the context. */
  get #isUnknown(): boolean {
    return this.restored === undefined && this.#lastIndex === 0
  }

  get #keySpace(): number {
    return this.#payload?.keySpace ?? firstKeySpace(this.options.definition.contextId)
  }

  #find(visit: (record: TransactionRecord) => void): Promise<UncheckpointedTransactions | undefined> {
    return findUncheckpointedTransactions(this.options.place, this.#from, visit)
  }

  /** Retention may have deleted the first files. Only the lost state knew that. */
  async #firstSegment(): Promise<SegmentCheckpoint> {
    const { fs, directory, suffix } = this.options.place
    const [segment = 0] = (await fs.list(directory))
      .flatMap(name => parseSegmentFileName(name, suffix) ?? [])
      .sort((a, b) => a - b)
    return { segment, length: 0, nextToken: segment }
  }

  /** Refuses event files that do not match the state or the log. */
  async #checkOrigin({ firstIndex, newestKnown }: LaterRecords): Promise<void> {
    const isLater = firstIndex === undefined || firstIndex > this.#position.index
    if (isLater && (newestKnown === undefined || (await this.#isInLog(newestKnown)))) return
    throw this.#refusal(
      `its events are not those that the journal in ${this.#journal} has: one of the two comes from another node or another time`
    )
  }

  async #isInLog({ logIndex, logTerm, storedAtMs }: TransactionRecord): Promise<boolean> {
    for await (const { term, data } of this.found.entries(this.#group, logIndex, logIndex))
      return term === logTerm && decodeEntryHeader(data).storedAtMs === storedAtMs
    return false
  }

  #checkCertain({ gap, end, newest }: UncheckpointedTransactions, records: LaterRecords): void {
    if (this.#isUnknown) this.#checkUnknown(records)
    const lost = `the journal in ${this.#journal} ends at entry ${this.#lastIndex}, but the events end at entry ${newest.logIndex}: the journal was lost, or is an older copy`
    if (!this.found.isSingleMember(this.#position))
      throw this.#refusal(`${lost}. Votes and promises of this node to other members may be lost too`)
    if (gap?.isStub)
      throw this.#refusal(
        `retention has offloaded the events of ${gap.path} to a SECONDARY`,
        'Stop this node, and replace that file and every other stub by the file of the same name from the SECONDARY or from a backup. Or continue with the files of the SECONDARY, which has all events'
      )
    if (gap !== undefined)
      throw this.#refusal(
        `${lost}. And ${gap.path} is damaged at byte ${gap.position}, with valid events behind the damage; only the journal has the events in between`,
        `Stop this node, and restore the journal that belongs to these events, or that file, from a backup. Or give up all events from token ${end.nextToken} on: keep a copy of the directory, truncate that file to ${gap.position} bytes, and move the later event files away`
      )
    if (records.isTooMuch)
      throw this.#refusal(`${lost}. It lacks too many events to restore them from the event files`)
  }

  #checkUnknown(records: LaterRecords): void {
    const { definition, place, takeOverUnknown } = this.options
    if (!this.found.isSingleMember(this.#position))
      throw this.#refusal(
        'it holds events that neither the state store nor the journal knows, and a member of a cluster takes its events only from the leader',
        'Stop this node, move the directory away, and start the node: the context goes on without these events. Keep them: a single node can take them over (docs/recovery.md)'
      )
    if (!takeOverUnknown) throw unknownEvents(place.directory, definition.name)
    this.#checkKind(records)
  }

  /**
   * The kind of the context was lost with the state. A classic context keeps no index for the events of a DCB context. A DCB context could
   * take classic events, but nobody has asked for that conversion, and there is no way back.
   */
  #checkKind({ hasTags }: LaterRecords): void {
    const { definition, place } = this.options
    if (hasTags === undefined || hasTags === (definition.dcb === true)) return
    throw new StorageCorruptionError(
      `${place.directory} holds the events of a ${hasTags ? 'DCB' : 'classic'} context, but ${definition.name} was created as the other kind. Nothing was changed. Stop this node, move state and journal away again, and create the context ${hasTags ? 'with' : 'without'} --dcb or axoniq.axonserver.standalone-dcb${hasTags ? '' : '. Afterwards "myelin convert-context" turns it into a DCB context'}`
    )
  }

  get #journalRemedy(): string {
    return this.found.isSingleMember(this.#position)
      ? `Restore the journal that belongs to these events from a backup. Or stop this node, move ${this.#journal} away and start it: it continues with the events in the files, without snapshots and scheduled events that were only in the journal`
      : `${REJOIN_ADVICE}. ${REPLACE_ADVICE}`
  }

  #refusal(what: string, remedy = this.#journalRemedy): StorageCorruptionError {
    const { definition, place } = this.options
    return new StorageCorruptionError(
      `Context ${definition.name} in ${place.directory} is not opened, and nothing of it was changed: ${what}. ${remedy}`
    )
  }

  get #journal(): string {
    return this.options.otherDirectories.journal ?? 'myelin.journal.directory'
  }

  /** Appends the lost transactions to the log. The start then applies them from there, as usual. */
  async #restoreLog(lost: readonly TransactionRecord[]): Promise<void> {
    const { contextId } = this.options.definition
    const features = await this.#recoverFeatures(lost.at(-1)!.storedAtMs)
    const entries = lost.map((record): CommittedEntry => {
      const { logIndex: index, logTerm: term, storedAtMs } = record
      const { kind, body } = features.restore(record)
      return { index, term, data: encodeEntry({ kind, contextId, storedAtMs }, body) }
    })
    await this.found.restore(this.#group, entries)
  }

  /** The log has nothing after the checkpoint, so the checkpoint moves to the end of the event files. */
  async #moveCheckpoint(later: UncheckpointedTransactions): Promise<GroupCheckpoint> {
    const { store, checkpointer, sequencer } = this.options
    const { end, newest, transactions, events } = later
    const features = await this.#recoverFeatures(newest.storedAtMs)
    if (features.mayClaim) await this.#find(record => features.claim(record))
    const firstToken = this.#isUnknown ? this.#from!.segment : 0
    const { saved, changes } = await features.finish(firstToken)
    const from = this.#payload?.segments.segment ?? 0
    const forgotten = end.segment === from ? [] : await forgetPartsFrom(store, this.#keySpace, from)
    const payload: ContextCheckpoint = { segments: end, ...saved, keySpace: this.#keySpace }
    const { membership } = this.#position
    const position = {
      index: newest.logIndex,
      term: newest.logTerm,
      ...(membership === undefined ? {} : { membership })
    }
    await this.#sync(later)
    await checkpointer.put(this.#group, { position, payload }, [...changes, ...forgotten])
    sequencer.checkpointed(this.#group, position)
    this.#warn(transactions, events)
    if (firstToken > 0)
      this.options.log.warn(
        { context: this.options.definition.name, firstToken },
        'the event files do not begin with token 0: the earlier events count as deleted by retention from now on. Their tags are unknown, so DCB reads and conditions that begin before the first token fail, unless the context has event.deleted-events=ignore'
      )
    return { position, payload }
  }

  #recoverFeatures(newestAtMs: number): Promise<RecoveringFeatures> {
    const overlay = new StateOverlay(this.options.store)
    const remaining = () => this.found.entries(this.#group, this.#position.index + 1, this.#lastIndex)
    return RecoveringFeatures.begin(
      this.options.features,
      { keySpace: this.#keySpace, overlay, remaining, newestAtMs },
      this.#payload
    )
  }

  /** Syncs files that were written, but possibly not synced. */
  async #sync({ segments }: UncheckpointedTransactions): Promise<void> {
    const { fs, directory, suffix } = this.options.place
    for (const segment of segments) {
      const file = await fs.open(join(directory, segmentFileName(segment, suffix)), 'write')
      try {
        await file.sync()
      } finally {
        await file.close()
      }
    }
    await fs.syncDirectory(directory)
  }

  #warn(transactions: number, events: number): void {
    const { definition, place, log } = this.options
    log.warn(
      { context: definition.name, transactions, events, directory: place.directory, journal: this.#journal },
      'the journal has lost events that the event files still hold: they were restored from there. Snapshots, scheduled events and other changes that were only in the journal are lost'
    )
  }
}

/** Changes that remove the index markers from this segment on. Opening the context then builds these indexes again from the files. */
async function forgetPartsFrom(
  store: KeyValueStore,
  keySpace: number,
  segment: number
): Promise<((batch: KeyValueBatch) => void)[]> {
  const bucket = contextBucket(KeyKind.partMarker, keySpace)
  const changes: ((batch: KeyValueBatch) => void)[] = []
  const range = { gte: Buffer.concat([bucket, encodeOrdered(segment)]), lt: prefixEnd(bucket) }
  for await (const [key] of store.iterate(range)) changes.push(batch => batch.delete(key))
  return changes
}
