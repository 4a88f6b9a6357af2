import { switchOverFeature } from '../../eventstore/index.js'
import { DelayedTask, reasonOf } from '../../kernel/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import type { ContextRecord } from '../metadata/records.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import { ClusterRpc } from '../rpc/protocol.js'

interface SwitchOverReconcilerOptions extends ClusterDeps {
  readonly changes: MetadataWriter
}

const POLL_MS = 100
/** A leader that takes this long for a step probably has not learned of it. */
const LEADER_MS_MAX = 3000

/** Takes the steps of the switch-overs that the metadata orders, for the replicas on this node. It keeps no state but what is in flight. */
export class SwitchOverReconciler {
  readonly #busyIds = new Set<number>()
  /** Since when this node has been waiting for another one to take a context's step. A change of the record starts a new wait. */
  readonly #waitingSinceMs = new WeakMap<ContextRecord, number>()
  readonly #nextRound: DelayedTask

  constructor(private readonly options: SwitchOverReconcilerOptions) {
    this.#nextRound = new DelayedTask(options.clock, () => this.wake())
  }

  /** Call it when the metadata has changed. It then repeats itself for as long as a step is pending. */
  wake(): void {
    const pending = this.options.metadata().contexts.filter(({ switchOver }) => switchOver !== undefined)
    if (pending.length === 0 || this.#nextRound.isStopped) return
    this.#nextRound.schedule(POLL_MS)
    for (const record of pending) if (!this.#busyIds.has(record.contextId)) void this.#attempt(record)
  }

  stop(): void {
    this.#nextRound.stop()
  }

  async #attempt(record: ContextRecord): Promise<void> {
    this.#busyIds.add(record.contextId)
    try {
      await this.#step(record)
    } catch (error) {
      this.options.log.debug(
        { context: record.name, reason: reasonOf(error) },
        'a step of a switch-over failed; retrying'
      )
    } finally {
      this.#busyIds.delete(record.contextId)
    }
  }

  async #step(record: ContextRecord): Promise<void> {
    const { eventStore, consensus, changes, node, log } = this.options
    const { name, contextId, group, switchOver, nameRevision = 0 } = record
    const store = eventStore.find(record)
    if (store === undefined || (store.options.nameRevision ?? 0) !== nameRevision) return
    const api = store.feature(switchOverFeature)
    const isLeader = consensus.leaderOf(group) === node
    if (!isLeader && !api.isRetired) return this.#replaceIdleLeader(record)
    if (switchOver!.kind === 'retire') {
      if (!api.isRetired) await api.retire()
      // Any replica reports it, because the leader may be cut off from `_admin`.
      await changes.send({ kind: 'exchangeNames', contextId, nameRevision })
    } else if (isLeader) {
      await (switchOver!.arms ? api.arm() : store.caughtUp())
      await changes.send({ kind: 'finishSwitchOver', contextId, nameRevision })
      log.info({ context: name, ...record.switched }, 'finished a switch-over')
    }
  }

  /** A leader that is cut off from `_admin`, but not from its context, would hold up the switch-over for as long as that lasts. */
  async #replaceIdleLeader(record: ContextRecord): Promise<void> {
    const { consensus, clock, rpc, node } = this.options
    const { group } = record
    const leader = consensus.leaderOf(group)
    const nowMs = clock.monotonicMs()
    const sinceMs = this.#waitingSinceMs.getOrInsert(record, nowMs)
    if (leader === undefined || !consensus.isCaughtUp(ADMIN_GROUP))
      return void this.#waitingSinceMs.delete(record)
    if (nowMs - sinceMs < LEADER_MS_MAX) return
    this.#waitingSinceMs.delete(record)
    await rpc.call(leader, ClusterRpc.transferLeadership, { group, to: node })
  }
}
