import { isDeepStrictEqual } from 'node:util'
import type { Consensus, Member } from '../../../consensus/index.js'
import {
  appendAwareThrottle,
  type ContextStore,
  type EventStore,
  placeholdersIn,
  type Sequencer
} from '../../../eventstore/index.js'
import { Mutex, reasonOf } from '../../../kernel/index.js'
import {
  findStamp,
  OfflineSegments,
  StorageCorruptionError,
  type TransactionRecord
} from '../../../storage/index.js'
import type { ClusterMetadata } from '../../metadata/cluster-metadata.js'
import { ADMIN_GROUP } from '../../metadata/names.js'
import { type ContextRecord, storesEvents } from '../../metadata/records.js'
import type { AttestAnswer, AttestCall } from '../../rpc/protocol.js'

export interface AttesterOptions {
  readonly metadata: () => ClusterMetadata
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly consensus: Pick<Consensus, 'membershipOf'>
}

/** With two, one more disk can fail right after a purge. */
const ATTESTATIONS_MAX = 2

class PlaceholderError extends Error {}

/** The members that must keep all events of a context. Primaries offload old ones if there is a SECONDARY, and so do not count then. */
export function archivingMembers(members: readonly Member[]): Member[] {
  const hasSecondary = members.some(({ role }) => role === 'SECONDARY')
  return members.filter(({ role }) => storesEvents(role) && !(hasSecondary && role === 'PRIMARY'))
}

/** Vouches, to a node that wants to purge quarantined files, that this node has the same events intact and is going to keep them. */
export class Attester {
  /** Each other node asks one question at a time, which bounds the queue. */
  readonly #mutex = new Mutex()

  constructor(private readonly options: AttesterOptions) {}

  async attest(call: AttestCall): Promise<AttestAnswer> {
    const { metadata } = this.options
    if (call.cluster !== metadata().cluster) return { refusal: 'it is in another cluster, or in none' }
    const order = metadata().orderFor(call.contextId, call.member)
    if (order !== undefined) return { order }
    return this.#mutex
      .run(() => this.#attest(call))
      .catch((error: unknown) => ({
        refusal: reasonOf(error),
        ...(error instanceof PlaceholderError && { isPlaceholder: true })
      }))
  }

  async #attest(call: AttestCall): Promise<AttestAnswer> {
    const { metadata, eventStore, sequencer } = this.options
    const record = metadata().findById(call.contextId)
    const store = record && eventStore.find(record)
    if (record === undefined || store === undefined) throw new Error('it has no working replica')
    const { revision } = metadata().groupOf(record)
    this.#requireDuty(record)
    const { state } = store
    // A start cuts the files back to the checkpoint, so only what lies below it is safe from the loss of the journal.
    if (eventStore.durableRange(record.group).nextToken < call.to)
      await eventStore.checkpointer.reach(record.group, sequencer.applied(record.group).index)
    if (eventStore.durableRange(record.group).nextToken < call.to)
      throw new Error(`it does not have the event with token ${call.to - 1}`)
    await this.#verify(store, call).catch(async (error: unknown) => {
      // The caller's files may be the last intact copy, and only known corruption is repaired from them.
      if (error instanceof StorageCorruptionError)
        await eventStore.integrity.check(record, [[call.from, call.to]])
      throw error
    })
    // With old metadata, this node might vouch although it has been removed itself, or the caller's files were ordered to stay.
    await sequencer.readBarrier?.(ADMIN_GROUP)
    const now = metadata().findById(call.contextId)
    if (
      now === undefined ||
      metadata().groupOf(now).revision !== revision ||
      eventStore.find(now)?.state !== state
    )
      throw new Error('the members of the context are changing')
    const required = Math.min(ATTESTATIONS_MAX, archivingMembers(metadata().membersOf(now)).length)
    return { attestation: { node: this.#requireDuty(now).node, revision, required } }
  }

  #requireDuty(record: ContextRecord): Member {
    const { self, members = [] } = this.options.consensus.membershipOf(record.group) ?? {}
    const own = archivingMembers(this.options.metadata().membersOf(record)).find(({ id }) => id === self)
    if (own === undefined || !members.some(({ id }) => id === self))
      throw new Error('it is not a member that has to keep all events')
    return own
  }

  /** Reads every file with tokens of the range from this node's disk. Events that retention has deleted for good need no replica. */
  async #verify(store: ContextStore, { from, to, last, placeholders = [] }: AttestCall): Promise<void> {
    const { segments, options } = store.state
    const summaries = segments.summaries()
    await segments.flush()
    const throttle = appendAwareThrottle(store)
    const beforeRead = () => throttle.waitAfterStep()
    const files = new OfflineSegments(options)
    // The caller may have the real event.
    const refusePlaceholders = (record: TransactionRecord) => {
      const lost = placeholdersIn(record).find(
        token =>
          Math.max(from, segments.firstToken) <= token &&
          token < to &&
          !placeholders.some(([first, next]) => first <= token && token < next)
      )
      if (lost !== undefined) throw new PlaceholderError(`it has given up the event with token ${lost}`)
    }
    for (let token = Math.max(from, segments.firstToken); token < to; ) {
      const summary = summaries.find(({ segment, nextToken }) => segment <= token && token < nextToken)
      if (summary === undefined || segments.retention.isOffloaded(summary.segment))
        throw new Error(`it has no intact file with token ${token}`)
      if (summary !== summaries.at(-1))
        await segments.retention.verify({ ...summary, beforeRead }, refusePlaceholders)
      else if ((await files.scan(summary, refusePlaceholders)).recordsCrc !== summary.recordsCrc)
        throw new Error(`its newest event file is corrupt`)
      token = summary.nextToken
    }
    if (last === undefined) return
    // Two replicas with the same transaction at the same log position have the same history up to it (Raft §5.3).
    const holder = summaries.findLast(({ segment }) => segment < to)
    const own =
      holder && to > segments.firstToken && (await findStamp(to - 1, visit => files.scan(holder, visit)))
    if (!own) throw new Error('retention has deleted these events, so they cannot be compared')
    if (!isDeepStrictEqual(own, last)) throw new Error(`it has another event with token ${to - 1}`)
  }
}
