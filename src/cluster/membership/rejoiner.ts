import type { GroupPosition } from '../../consensus/index.js'
import { DelayedTask, reasonOf } from '../../kernel/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { includesThisNode, withOwnMemberId } from '../metadata/positions.js'
import { ClusterRpc } from '../rpc/protocol.js'

export interface RejoinerOptions extends ClusterDeps {
  /** Called if the cluster removed this node while it was down. */
  readonly leave: () => Promise<void>
}

const RETRY_MS = 250
/** How long to wait before logging the advice to use quorum-loss recovery. A healthy cluster responds within this time. */
const FIRST_LOG_DELAY_MS = 5000
const REPEAT_LOG_MS = 60_000

/**
 * Obtains a new member id for a node that has lost its journal, and therefore the record of its votes. No group runs on the node until a
 * quorum of `_admin` has assigned the id. Meanwhile the node's state and events are left untouched, because they may be the last copy.
 */
export class Rejoiner {
  #lastFailure = 'no other node has responded yet'
  #roundRobin = 0
  #logAtMs = 0
  /** The position of the last `_admin` checkpoint. Undefined until `start` is called. */
  #position: GroupPosition | undefined
  readonly #retry: DelayedTask

  constructor(private readonly options: RejoinerOptions) {
    this.#retry = new DelayedTask(options.clock, () => void this.#attempt(this.#position!))
  }

  /** Explains why this node is not participating in its cluster, and what to do. Undefined unless it is waiting for a new id. */
  get reason(): string | undefined {
    const { isJournalLost, metadata } = this.options.admin
    if (!isJournalLost) return undefined
    return `its journal was lost, so it needs a new member id from a quorum of the nodes (${this.#lastFailure}). Start the other nodes, and do not delete any data. If a majority of the nodes have lost their journals and this node has the most events, run "myelin continue-alone", or restart it with myelin.cluster.continue-alone=${metadata.cluster} (see docs/how-to/recover-a-data-directory.md)`
  }

  /** Whether some group has not yet applied the new member id. Restarting another node during this time would cause quorum loss. */
  get isInProgress(): boolean {
    const { isJournalLost, metadata, ownId } = this.options.admin
    if (this.#position === undefined || ownId === undefined) return false
    return isJournalLost || !metadata.areRolesSettled(ownId)
  }

  /** Requests a new id from the other nodes, round-robin, until a node responds. `position` comes from the last `_admin` checkpoint. */
  start(position: GroupPosition): void {
    const { clock, log } = this.options
    log.warn(
      "the journal was lost, including this node's votes; keeping the events and requesting a new member id from the other nodes"
    )
    this.#position = position
    this.#logAtMs = clock.monotonicMs() + FIRST_LOG_DELAY_MS
    void this.#attempt(position)
  }

  stop(): void {
    this.#retry.stop()
  }

  async #attempt(position: GroupPosition): Promise<void> {
    const { admin, connected, clock, log } = this.options
    const nodes = connected()
    const node = nodes[this.#roundRobin++ % nodes.length]
    if (node === undefined) this.#lastFailure = 'no other node is connected'
    else
      await this.#requestId(node, position).catch((error: unknown) => {
        this.#lastFailure = `${node}: ${reasonOf(error)}`
      })
    if (this.#retry.isStopped || !admin.isJournalLost) return
    if (clock.monotonicMs() >= this.#logAtMs) {
      this.#logAtMs = clock.monotonicMs() + REPEAT_LOG_MS
      log.error(`this node cannot participate in its cluster: ${this.reason}`)
    }
    this.#retry.schedule(RETRY_MS)
  }

  async #requestId(node: string, position: GroupPosition): Promise<void> {
    const { admin, rpc, consensus, describe, leave, log } = this.options
    const before = position.membership!.self
    const { member } = await rpc.call(node, ClusterRpc.rejoin, {
      node: describe(),
      member: before,
      rulesMax: admin.featureVersionMax
    })
    if (this.#retry.isStopped) return
    if (member === null) return leave()
    const renewed = withOwnMemberId(position, member)
    if (includesThisNode(renewed))
      throw new Error('the journal is an outdated copy. Move the whole journal directory elsewhere')
    await admin.resumeWithNewId(renewed, () => consensus.recoveredLog.resumeAt(ADMIN_GROUP, renewed))
    log.info({ through: node, member, before }, 'received a new member id; catching up')
  }
}
