import { reasonOf } from '../../kernel/index.js'
import type { PeerHandshake } from '../../peers/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import type { NodeAddress, NodeRecord } from '../metadata/records.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import { ClusterRpc } from '../rpc/protocol.js'
import { isSameNodeAddress, type RecoveryFile } from './recovery-file.js'

export interface AddressRelocatorOptions extends ClusterDeps {
  readonly recoveryFile?: RecoveryFile | undefined
  readonly changes: MetadataWriter
  /** Called when the results of `addressOf` have changed. */
  readonly changed: () => void
}

/** Dialling alternates between a node's new and old address after this many polls. Must outlast a connect attempt and its backoff. */
const POLLS_PER_ADDRESS = 5

/**
 * Applies `recovery.json`, which lists new node addresses. The file only determines which address is dialled. It never rewrites replicated
 * state, so nodes with different files cannot diverge. A node that is running at its new address records the move through the `_admin` log.
 */
export class AddressRelocator {
  /** The new addresses, by member id. Empty once all of them have been recorded. */
  #addresses: ReadonlyMap<number, NodeAddress> = new Map()
  /** The members that are currently dialled at their old address, because they may not have moved yet. */
  readonly #atOldAddress = new Set<number>()
  #polls = 0
  #isSubmitting = false

  constructor(private readonly options: AddressRelocatorOptions) {}

  /** Whether this node is running at its new address, but `_admin` still has the old address. */
  get isMoving(): boolean {
    const { ownId, isJournalLost } = this.options.admin
    return (
      !isJournalLost &&
      this.#pending().some(({ member }) => member === ownId && !this.#atOldAddress.has(member))
    )
  }

  /**
   * Loads the file, and throws if it does not match the cluster. In a single-node cluster the file is ignored, because the node takes its
   * name and address from its properties.
   */
  open(): void {
    const { recoveryFile: file, admin, describe, link, log } = this.options
    if (file === undefined || admin.metadata.nodes.length <= 1) return
    this.#addresses = file.addressesOf(admin.metadata.nodes)
    const own = this.#addresses.get(admin.ownId!)
    if (own !== undefined && isSameNodeAddress(own, describe())) file.checkClientAddress(describe())
    else this.#atOldAddress.add(admin.ownId!)
    link.onHandshake(handshake => this.#onHandshake(handshake))
    const nodes = this.#pending().map(({ name }) => name)
    if (nodes.length > 0)
      log.info(
        { file: file.path, nodes },
        'these nodes will move to their new addresses once they are running with the new properties and a quorum is available'
      )
  }

  /** Returns the address at which to dial a node now. */
  addressOf(node: NodeRecord): NodeAddress {
    return this.#atOldAddress.has(node.member) ? node : (this.#addresses.get(node.member) ?? node)
  }

  /**
   * Maps each member id to its current node name. A context's Raft group learns of a rename later than `_admin` does, and may need the
   * renamed member's vote to commit the rename.
   */
  nodesOfMembers(): ReadonlyMap<number, string> {
    const { nodes, groups } = this.options.admin.metadata
    const names = new Map(nodes.map(node => [node.name, this.addressOf(node).name]))
    const members = [
      ...nodes.map(({ member, name }) => ({ id: member, node: name })),
      ...groups.flatMap(group => group.members)
    ]
    return new Map(members.map(({ id, node }) => [id, names.get(node) ?? node]))
  }

  /** Advances the relocation. Call this once a second. */
  poll(): void {
    if (this.#addresses.size === 0) return
    const { admin, connected, changed } = this.options
    const pending = this.#pending()
    if (pending.length === 0) void this.#finish()
    else if (this.isMoving) void this.#submitMove()
    if (++this.#polls % POLLS_PER_ADDRESS !== 0) return
    const missing = pending.filter(
      node => node.member !== admin.ownId && !connected().includes(this.addressOf(node).name)
    )
    for (const { member } of missing) if (!this.#atOldAddress.delete(member)) this.#atOldAddress.add(member)
    if (missing.length > 0) changed()
  }

  #pending(): NodeRecord[] {
    return this.options.admin.metadata.nodes.filter(
      node => !isSameNodeAddress(node, this.#addresses.get(node.member) ?? node)
    )
  }

  #onHandshake({ node: name, address, cluster }: PeerHandshake): void {
    if (cluster !== this.options.admin.metadata.cluster) return
    const caller = { name, internalHost: address.host, internalPort: address.port }
    for (const [member, address] of this.#addresses)
      if (isSameNodeAddress(address, caller) && this.#atOldAddress.delete(member)) this.options.changed()
  }

  /**
   * Sends the idempotent `moveNode` change to every connected node, because this node may not know the leader of `_admin`. A leader that
   * has only this node's old address cannot reach it.
   */
  async #submitMove(): Promise<void> {
    const { admin, changes, rpc, connected, log } = this.options
    const member = admin.ownId!
    const change = { kind: 'moveNode' as const, member, ...this.#addresses.get(member)! }
    if (this.#isSubmitting || admin.unsupportedFieldsIn(change).length > 0) return
    this.#isSubmitting = true
    await Promise.any([
      changes.proposeLocally(change),
      ...connected().map(node => rpc.call(node, ClusterRpc.change, change))
    ]).catch(({ errors }: AggregateError) =>
      log.debug({ reasons: errors.map(reasonOf) }, "failed to record this node's new address; retrying")
    )
    this.#isSubmitting = false
  }

  /** Takes a checkpoint before logging completion. Until a checkpoint contains the new addresses, a restart still needs `recovery.json`. */
  async #finish(): Promise<void> {
    const { admin, eventStore, recoveryFile, log } = this.options
    this.#addresses = new Map()
    await admin.reconciled()
    await eventStore.checkpointer.advanceTo(ADMIN_GROUP, admin.appliedIndex).then(
      () => log.info({ file: recoveryFile!.path }, 'all nodes have moved; the file can be removed'),
      (error: unknown) => log.error({ error }, 'failed to checkpoint the new node addresses')
    )
  }
}
