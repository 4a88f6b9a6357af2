import type { EventStore } from '../../eventstore/index.js'
import { type Logger, reasonOf } from '../../kernel/index.js'
import type { PeerHandshake, PeerLink, RpcClient } from '../../peers/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import type { NodeAddress, NodeDescription, NodeRecord } from '../metadata/records.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import { ClusterRpc } from '../rpc/protocol.js'
import { isSameNodeAddress, type RecoveryFile } from './recovery-file.js'

export interface RelocationOptions {
  readonly recoveryFile?: RecoveryFile | undefined
  readonly describe: () => NodeDescription
  readonly eventStore: EventStore
  readonly link: Pick<PeerLink, 'onHandshake'>
  readonly log: Logger
  readonly admin: AdminGroup
  readonly changes: MetadataWriter
  readonly rpc: RpcClient
  readonly connected: () => readonly string[]
  /** Called when `addressOf` has changed. */
  readonly changed: () => void
}

/** Longer than an attempt to connect and the pause after it. */
const POLLS_PER_ADDRESS = 5

/**
 * Carries out `recovery.json`. The file only says where to look for nodes: no replicated state is rewritten, so nodes with different files
 * cannot come to differ. A node that runs at its new address has that recorded in `_admin`, as any other change.
 */
export class Relocation {
  /** New addresses by member id; empty when all are recorded. */
  #addresses: ReadonlyMap<number, NodeAddress> = new Map()
  /** Members that are looked for at their old address, because they may not have moved yet. */
  readonly #atOldAddress = new Set<number>()
  #polls = 0
  #isAsking = false

  constructor(private readonly options: RelocationOptions) {}

  /** This node runs at its new address, and `_admin` still has the old one. */
  get isMoving(): boolean {
    const { ownId, isJournalLost } = this.options.admin
    return (
      !isJournalLost &&
      this.#pending().some(({ member }) => member === ownId && !this.#atOldAddress.has(member))
    )
  }

  /** Throws if the file does not fit the cluster. A node without peers needs no file: it takes name and address from its properties. */
  open(): void {
    const { recoveryFile: file, admin, describe, link, log } = this.options
    if (file === undefined || admin.metadata.nodes.length <= 1) return
    this.#addresses = file.addressesOf(admin.metadata.nodes)
    const own = this.#addresses.get(admin.ownId!)
    if (own !== undefined && isSameNodeAddress(own, describe())) file.checkClientAddress(describe())
    else this.#atOldAddress.add(admin.ownId!)
    link.onHandshake(greeting => this.#greeted(greeting))
    const nodes = this.#pending().map(({ name }) => name)
    if (nodes.length > 0)
      log.info(
        { file: file.path, nodes },
        'these nodes move as soon as they run with their new properties, and a majority answers'
      )
  }

  addressOf(node: NodeRecord): NodeAddress {
    return this.#atOldAddress.has(node.member) ? node : (this.#addresses.get(node.member) ?? node)
  }

  /** The node of each member id. A group records a new name later than `_admin`, and may need the renamed member for that. */
  nodesOfMembers(): ReadonlyMap<number, string> {
    const { nodes, groups } = this.options.admin.metadata
    const names = new Map(nodes.map(node => [node.name, this.addressOf(node).name]))
    const members = [
      ...nodes.map(({ member, name }) => ({ id: member, node: name })),
      ...groups.flatMap(group => group.members)
    ]
    return new Map(members.map(({ id, node }) => [id, names.get(node) ?? node]))
  }

  /** Call this once a second. */
  poll(): void {
    if (this.#addresses.size === 0) return
    const { admin, connected, changed } = this.options
    const pending = this.#pending()
    if (pending.length === 0) void this.#finish()
    else if (this.isMoving) void this.#ask()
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

  #greeted({ node: name, address, cluster }: PeerHandshake): void {
    if (cluster !== this.options.admin.metadata.cluster) return
    const caller = { name, internalHost: address.host, internalPort: address.port }
    for (const [member, address] of this.#addresses)
      if (isSameNodeAddress(address, caller) && this.#atOldAddress.delete(member)) this.options.changed()
  }

  /** Asks all nodes, because a leader that has only the old address cannot make itself known here. A second change has no effect. */
  async #ask(): Promise<void> {
    const { admin, changes, rpc, connected, log } = this.options
    const member = admin.ownId!
    const change = { kind: 'moveNode' as const, member, ...this.#addresses.get(member)! }
    if (this.#isAsking || admin.unsupportedFieldsIn(change).length > 0) return
    this.#isAsking = true
    await Promise.any([
      changes.take(change),
      ...connected().map(node => rpc.call(node, ClusterRpc.change, change))
    ]).catch(({ errors }: AggregateError) =>
      log.debug({ reasons: errors.map(reasonOf) }, 'the new place of this node is not recorded yet')
    )
    this.#isAsking = false
  }

  /** A start after a crash needs the file until a checkpoint has the new addresses. */
  async #finish(): Promise<void> {
    const { admin, eventStore, recoveryFile, log } = this.options
    this.#addresses = new Map()
    await admin.carriedOut()
    await eventStore.checkpointer.reach(ADMIN_GROUP, admin.appliedIndex).then(
      () => log.info({ file: recoveryFile!.path }, 'all nodes have moved: remove the file'),
      (error: unknown) => log.error({ error }, 'the new places of the nodes could not be stored')
    )
  }
}
