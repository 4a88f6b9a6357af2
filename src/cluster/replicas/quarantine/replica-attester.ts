import { isDeepStrictEqual } from 'node:util'
import type { Member } from '../../../consensus/index.js'
import { appendAwareThrottle, type ContextStore, findPlaceholderTokens } from '../../../eventstore/index.js'
import { Mutex, reasonOf } from '../../../kernel/index.js'
import {
  findTransactionHeader,
  OfflineSegments,
  StorageCorruptionError,
  type TransactionRecord
} from '../../../storage/index.js'
import type { ClusterDeps } from '../../metadata/cluster-deps.js'
import { ADMIN_GROUP } from '../../metadata/names.js'
import { type ContextRecord, storesEvents } from '../../metadata/records.js'
import type { AttestRequest, AttestResponse } from '../../rpc/protocol.js'

/** With two attestations, the data survives even if a disk fails right after the purge. */
const ATTESTATIONS_MAX = 2

class PlaceholderError extends Error {}

/** Returns the members that must retain all events of a context. Primaries are excluded if they offload events to a SECONDARY. */
export function fullHistoryMembers(members: readonly Member[]): Member[] {
  const hasSecondary = members.some(({ role }) => role === 'SECONDARY')
  return members.filter(({ role }) => storesEvents(role) && !(hasSecondary && role === 'PRIMARY'))
}

/** Attests that this node has an intact copy of a range of events and will retain it. Another node can then purge its quarantined copy. */
export class ReplicaAttester {
  /** Serialises attestations. Its queue is bounded, because each peer sends one request at a time. */
  readonly #mutex = new Mutex()

  constructor(private readonly options: ClusterDeps) {}

  /** Verifies the requested range. If this node cannot attest it, resolves with the reason rather than rejecting. */
  async attest(request: AttestRequest): Promise<AttestResponse> {
    const { metadata } = this.options
    if (request.cluster !== metadata().cluster) return { refusal: 'it is not in the same cluster' }
    const { contextId, name, uid, member } = request
    const order = metadata().dispositionOf({ contextId, name, uid }, member)
    if (order !== undefined) return { order, isRecorded: true }
    return this.#mutex
      .run(() => this.#attest(request))
      .catch((error: unknown) => ({
        refusal: reasonOf(error),
        ...(error instanceof PlaceholderError && { isPlaceholder: true })
      }))
  }

  async #attest(request: AttestRequest): Promise<AttestResponse> {
    const { metadata, eventStore, sequencer } = this.options
    const record = metadata().findById(request.contextId)
    const store = record && eventStore.find(record)
    if (record === undefined || store === undefined) throw new Error('it has no working replica')
    const { revision } = metadata().groupOf(record)
    this.#requireArchivingMember(record)
    const { state } = store
    // Startup truncates the files to the checkpoint, so only checkpointed events would survive the loss of the journal.
    if (eventStore.durableRange(record.group).nextToken < request.to)
      await eventStore.checkpointer.advanceTo(record.group, sequencer.applied(record.group).index)
    if (eventStore.durableRange(record.group).nextToken < request.to)
      throw new Error(`it does not have the event with token ${request.to - 1}`)
    await this.#verify(store, request).catch(async (error: unknown) => {
      // Record the corruption, so that it gets repaired from the caller's files. They may be the last intact copy.
      if (error instanceof StorageCorruptionError)
        await eventStore.integrity.check(record, [[request.from, request.to]])
      throw error
    })
    // Catch up with `_admin`. Stale metadata could hide this node's own removal, or a request to preserve the caller's files.
    await sequencer.readBarrier?.(ADMIN_GROUP)
    const now = metadata().findById(request.contextId)
    if (
      now === undefined ||
      metadata().groupOf(now).revision !== revision ||
      eventStore.find(now)?.state !== state
    )
      throw new Error("the context's membership is changing")
    const required = Math.min(ATTESTATIONS_MAX, fullHistoryMembers(metadata().membersOf(now)).length)
    return { attestation: { node: this.#requireArchivingMember(now).node, revision, required } }
  }

  #requireArchivingMember(record: ContextRecord): Member {
    const { self, members = [] } = this.options.consensus.membershipOf(record.group) ?? {}
    const own = fullHistoryMembers(this.options.metadata().membersOf(record)).find(({ id }) => id === self)
    if (own === undefined || !members.some(({ id }) => id === self))
      throw new Error('its role does not require it to retain all events')
    return own
  }

  /** Reads and verifies every local file that overlaps the range. Events that retention has permanently deleted are skipped. */
  async #verify(store: ContextStore, { from, to, last, placeholders = [] }: AttestRequest): Promise<void> {
    const { segments, options } = store.state
    const summaries = segments.summaries()
    await segments.flush()
    const throttle = appendAwareThrottle(store)
    const beforeRead = () => throttle.waitAfterStep()
    const files = new OfflineSegments(options)
    // The caller may have the real event where this node has only a placeholder.
    const rejectPlaceholders = (record: TransactionRecord) => {
      const lost = findPlaceholderTokens(record).find(
        token =>
          Math.max(from, segments.firstToken) <= token &&
          token < to &&
          !placeholders.some(([first, next]) => first <= token && token < next)
      )
      if (lost !== undefined)
        throw new PlaceholderError(`it has only a placeholder for the event with token ${lost}`)
    }
    for (let token = Math.max(from, segments.firstToken); token < to;) {
      const summary = summaries.find(({ segment, nextToken }) => segment <= token && token < nextToken)
      if (summary === undefined || segments.retention.isOffloaded(summary.segment))
        throw new Error(`it has no intact file containing token ${token}`)
      if (summary !== summaries.at(-1))
        await segments.retention.verify({ ...summary, beforeRead }, rejectPlaceholders)
      else if ((await files.scan(summary, rejectPlaceholders)).recordsCrc !== summary.recordsCrc)
        throw new Error(`its newest event file is corrupt`)
      token = summary.nextToken
    }
    if (last === undefined) return
    // If two replicas have the same transaction at the same log position, their histories are identical up to that point (Raft §5.3).
    const holder = summaries.findLast(({ segment }) => segment < to)
    const own =
      holder &&
      to > segments.firstToken &&
      (await findTransactionHeader(to - 1, visit => files.scan(holder, visit)))
    if (!own) throw new Error('retention has deleted these events, so they cannot be compared')
    if (!isDeepStrictEqual(own, last)) throw new Error(`it has a different event at token ${to - 1}`)
  }
}
