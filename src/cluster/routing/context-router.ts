import type { Consensus } from '../../consensus/index.js'
import {
  type CallRoute,
  type ContextGate,
  type ContextUse,
  type RouteResolver,
  unknownContextError
} from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import { type ContextRecord, storesEvents } from '../metadata/records.js'
import type { NodeReports } from './node-reports.js'

export interface ContextRouterOptions {
  /** Name of this node. */
  readonly node: string
  readonly metadata: () => ClusterMetadata
  /** Name of this node in the metadata: the old one, until a change of the name is recorded. */
  readonly ownName: () => string | undefined
  readonly local: { has(context: string): boolean }
  readonly eventStore: { hasFailed(context: ContextRecord): boolean }
  readonly reports: NodeReports
  readonly consensus: Pick<Consensus, 'membershipOf' | 'isStuck'>
  readonly isConnected: (node: string) => boolean
  /** Backups take messages, too (`force-connection-to-primary-or-messaging-node=false`). */
  readonly backupsTakeMessages: boolean
}

/** Which calls this node serves for each context, and which nodes serve the others. */
export class ContextRouter implements RouteResolver, ContextGate {
  readonly node: string
  #roundRobin = 0

  constructor(private readonly options: ContextRouterOptions) {
    this.node = options.node
  }

  nodeFor(context: string, place: CallRoute): string | undefined {
    const record = this.options.metadata().find(context)
    if (record === undefined) return undefined
    if (this.#isCorruptAndAlone(record)) return this.node
    const leader = this.options.reports.leaderOf(record.group)
    if (place === 'leader') return leader
    const isHere = this.#storesHere(record)
    const { consensus, eventStore } = this.options
    if (isHere && !consensus.isStuck(record.group) && !eventStore.hasFailed(record)) return this.node
    return this.#otherReplica(record, isHere) ?? (isHere ? this.node : leader)
  }

  changed(_context: string, timeoutMs: number): Promise<void> {
    return this.options.reports.changed(timeoutMs)
  }

  refusal(context: string, use: ContextUse): ServerError | undefined {
    const metadata = this.options.metadata()
    if (context === ADMIN_CONTEXT && metadata.initialised) return undefined
    const record = metadata.find(context)
    if (record === undefined) return unknownContextError(context)
    // A node of an earlier version that was alone has no record of itself yet.
    if (metadata.nodes.length === 0) return undefined
    if (use === 'messages' ? this.takesMessages(record) : this.#takesEvents(record)) return undefined
    const others = this.messagingNodes(record)
    const where =
      others.length === 0 ? 'No node takes them at the moment' : `Connect to ${others.join(' or ')}`
    return new ServerError(
      'AXONIQ-1400',
      `Node ${this.node} takes no ${use} of context ${context}, in which it is ${this.#roleOf(record) ?? 'no member'}. ${where}`
    )
  }

  /** Handlers and callers of the context may connect to this node. */
  takesMessages(record: ContextRecord): boolean {
    const role = this.#roleOf(record)
    return (
      role === 'PRIMARY' ||
      role === 'MESSAGING_ONLY' ||
      (role !== undefined && this.options.backupsTakeMessages)
    )
  }

  /** Names of all nodes that take messages of the context. */
  messagingNodes(record: ContextRecord): string[] {
    const takes = (role: string) =>
      role === 'PRIMARY' || role === 'MESSAGING_ONLY' || this.options.backupsTakeMessages
    return this.options
      .metadata()
      .membersOf(record)
      .filter(({ role }) => takes(role))
      .map(({ node }) => node)
  }

  /** A member that is to leave the group may have to lead it until others can do without it, so it serves events until it has left. */
  #takesEvents(record: ContextRecord): boolean {
    return this.#roleOf(record) !== undefined || this.#storesHere(record)
  }

  /** A replica that does not follow the leader is used only if no other replica does, and this node has none itself. */
  #otherReplica(record: ContextRecord, isHere: boolean): string | undefined {
    const { reports, isConnected } = this.options
    const primaries = reports.primariesOf(record.group).filter(({ node }) => isConnected(node))
    const following = primaries.filter(({ isStuck }) => !isStuck)
    const choice = following.length > 0 || isHere ? following : primaries
    return choice[this.#roundRobin++ % Math.max(1, choice.length)]?.node
  }

  /** The desired role, because a node that still fetches the events takes messages already. */
  #roleOf(record: ContextRecord): string | undefined {
    const { members } = this.options.metadata().groupOf(record)
    const ownName = this.options.ownName()
    return members.find(({ node }) => node === ownName)?.role
  }

  /** This node has the only replica, which is corrupt. Calls stay here, because this node can report the corruption. */
  #isCorruptAndAlone(record: ContextRecord): boolean {
    if (
      !this.options.local.has(record.name) ||
      this.options.consensus.membershipOf(record.group) !== undefined
    )
      return false
    return (
      this.options
        .metadata()
        .membersOf(record)
        .filter(({ role }) => storesEvents(role)).length === 1
    )
  }

  /** A node that is still to be added to the group has only a part of the events. */
  #storesHere({ name, group }: ContextRecord): boolean {
    if (!this.options.local.has(name)) return false
    const membership = this.options.consensus.membershipOf(group)
    return membership?.members.some(({ id }) => id === membership.self) ?? false
  }
}
