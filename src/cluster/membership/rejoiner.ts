import type { Consensus, GroupPosition } from '../../consensus/index.js'
import { type Clock, DelayedTask, type Logger, reasonOf } from '../../kernel/index.js'
import type { RpcClient } from '../../peers/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { asSuccessor, isOwnMember } from '../metadata/positions.js'
import type { NodeDescription } from '../metadata/records.js'
import { ClusterRpc } from '../rpc/protocol.js'

export interface RejoinerOptions {
  readonly admin: AdminGroup
  readonly rpc: RpcClient
  readonly consensus: Pick<Consensus, 'recoveredLog'>
  readonly describe: () => NodeDescription
  readonly connected: () => readonly string[]
  /** Called if the cluster has removed this node while it was away. */
  readonly leave: () => Promise<void>
  readonly clock: Clock
  readonly log: Logger
}

const RETRY_MS = 250
/** A cluster that works answers within this time. Only afterwards is quorum-loss recovery named in the log. */
const PATIENCE_MS = 5000
const REPEAT_LOG_MS = 60_000

/**
 * Gets a new member id for a node that has lost its journal, and with it the votes that it gave under its old ids. Until a majority of
 * `_admin` has given the id, no group runs here, and neither state nor events are changed: they may be the last copy.
 */
export class Rejoiner {
  #obstacle = 'no other node has answered yet'
  #roundRobin = 0
  #logAtMs = 0
  /** Undefined until `start`. */
  #position: GroupPosition | undefined
  readonly #retry: DelayedTask

  constructor(private readonly options: RejoinerOptions) {
    this.#retry = new DelayedTask(options.clock, () => void this.#attempt(this.#position!))
  }

  /** Why this node takes no part in its cluster, and what to do. Undefined: it does not wait for a new id. */
  get reason(): string | undefined {
    const { isJournalLost, metadata } = this.options.admin
    if (!isJournalLost) return undefined
    return `its journal was lost, so it needs a new member id from a majority of the nodes (${this.#obstacle}). Start the other nodes, and keep all data. If no majority has its journal any more, send "myelin continue-alone" to the node with the most events, or start it with myelin.cluster.continue-alone=${metadata.cluster}: see "When nodes are lost" in docs/operations.md`
  }

  /** True until the new id is in force in all groups. A rolling restart that goes on before that costs the majority. */
  get isUnderWay(): boolean {
    const { isJournalLost, metadata, ownId } = this.options.admin
    if (this.#position === undefined || ownId === undefined) return false
    if (isJournalLost || !metadata.hasGivenId(ownId)) return true
    return [metadata.admin, ...metadata.contexts].some(context => {
      const { revision, members } = metadata.groupOf(context)
      return context.settled < revision && members.some(({ id }) => id === ownId)
    })
  }

  /** Asks the other nodes in turn, until one answers. `position`: that of the last checkpoint of `_admin`. */
  start(position: GroupPosition): void {
    const { clock, log } = this.options
    log.warn(
      'the journal was lost, and with it the votes of this node: it keeps its events, and asks the other nodes for a new member id'
    )
    this.#position = position
    this.#logAtMs = clock.monotonicMs() + PATIENCE_MS
    void this.#attempt(position)
  }

  stop(): void {
    this.#retry.stop()
  }

  async #attempt(position: GroupPosition): Promise<void> {
    const { admin, connected, clock, log } = this.options
    const nodes = connected()
    const node = nodes[this.#roundRobin++ % nodes.length]
    if (node === undefined) this.#obstacle = 'no other node is connected'
    else
      await this.#ask(node, position).catch((error: unknown) => {
        this.#obstacle = `${node}: ${reasonOf(error)}`
      })
    if (this.#retry.isStopped || !admin.isJournalLost) return
    if (clock.monotonicMs() >= this.#logAtMs) {
      this.#logAtMs = clock.monotonicMs() + REPEAT_LOG_MS
      log.error(`this node takes no part in its cluster: ${this.reason}`)
    }
    this.#retry.schedule(RETRY_MS)
  }

  async #ask(node: string, position: GroupPosition): Promise<void> {
    const { admin, rpc, consensus, describe, leave, log } = this.options
    const before = position.membership!.self
    const { member } = await rpc.call(node, ClusterRpc.rejoin, {
      node: describe(),
      member: before,
      rulesMax: admin.featureVersionMax
    })
    if (this.#retry.isStopped) return
    if (member === null) return leave()
    const renewed = asSuccessor(position, member)
    if (isOwnMember(renewed))
      throw new Error('the journal is an older copy of the right one. Move its whole directory away')
    await admin.renew(renewed, () => consensus.recoveredLog.resumeAt(ADMIN_GROUP, renewed))
    log.info({ through: node, member, before }, 'this node has a new member id, and fetches what it lacks')
  }
}
