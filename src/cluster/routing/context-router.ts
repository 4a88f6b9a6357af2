import {
  type CallRoute,
  type ContextGate,
  type RouteResolver,
  type TrafficKind,
  unknownContextError
} from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from '../metadata/names.js'
import { type ContextRecord, type NodeAndRole, storesEvents } from '../metadata/records.js'
import { type ClusterView, hasCompleteReplica, isFitToRead } from './read-checks.js'

export interface ContextRouterOptions extends ClusterView {
  /** Whether backup nodes also route messages (`force-connection-to-primary-or-messaging-node=false`). */
  readonly backupsServeMessages: boolean
}

/** Decides whether this node serves a call for a context and, if not, which node the call is forwarded to. */
export class ContextRouter implements RouteResolver, ContextGate {
  readonly node: string
  #roundRobin = 0

  constructor(private readonly options: ContextRouterOptions) {
    this.node = options.node
  }

  nodeFor(context: string, route: CallRoute): string | undefined {
    const record = this.options.metadata().find(context)
    if (record === undefined) return undefined
    if (this.#isCorruptAndAlone(record)) return this.node
    const leader = this.options.reports.leaderOf(record.group)
    if (route === 'leader') return leader
    if (isFitToRead(this.options, record)) return this.node
    const isHere = hasCompleteReplica(this.options, record)
    return this.#otherReplica(record, isHere, route) ?? (isHere ? this.node : leader)
  }

  isCutOff(context: string, node: string): boolean {
    return this.options.cutOff?.(node, context) !== undefined
  }

  /**
   * Returns the contexts in which this node can currently not get an append to the leader, or does not receive new events from it. The
   * `unheard` nodes cannot connect to this one, which would therefore not learn that they have ceased to lead.
   */
  leaderlessContexts(unheard: readonly string[] = []): string[] {
    const { metadata, reports, consensus, connected } = this.options
    const reachable = connected().filter(node => !unheard.includes(node))
    const hasLeader = (record: ContextRecord) => {
      const { group } = record
      const leader = reports.leaderOf(group)
      if (leader === undefined) return false
      // Reads from a stuck or incomplete replica are forwarded, so it does not matter whether that replica follows the leader.
      if (
        !consensus.isInContact(group) &&
        hasCompleteReplica(this.options, record) &&
        !consensus.isStuck(group)
      )
        return false
      // A member without a log is not told when its leader steps down.
      return leader === this.node || (reachable.includes(leader) && reports.claimsToLead(leader, group))
    }
    return metadata().contexts.flatMap(record => (hasLeader(record) ? [] : record.name))
  }

  changed(_context: string, timeoutMs: number): Promise<void> {
    return this.options.reports.waitForChange(timeoutMs)
  }

  refusal(context: string, use: TrafficKind): ServerError | undefined {
    const metadata = this.options.metadata()
    if (context === ADMIN_CONTEXT && metadata.initialised) return undefined
    const record = metadata.find(context)
    if (record === undefined) return unknownContextError(context)
    // A standalone node upgraded from an early release has no node record yet.
    if (metadata.nodes.length === 0) return undefined
    if (use === 'messages' ? this.servesMessages(record) : this.#servesEvents(record)) return undefined
    const others = this.messagingMembers(record).map(({ node }) => node)
    const where =
      others.length === 0
        ? 'No node is currently available for this context'
        : `Connect to ${others.join(' or ')}`
    return new ServerError(
      'AXONIQ-1400',
      `Node ${this.node} does not serve ${use} for context ${context}, because ${this.#whyNotServed(record)}. ${where}`
    )
  }

  metadataState(): 'current' | 'stale' | 'missing' {
    if (!this.options.metadata().initialised) return 'missing'
    return this.options.consensus.isCaughtUp(ADMIN_GROUP) ? 'current' : 'stale'
  }

  /** Returns whether clients may connect to this node to send and handle the context's messages. */
  servesMessages(record: ContextRecord): boolean {
    const role = this.#roleOf(record)
    return role !== undefined && this.#routesMessages(role) && !this.#lacksPlugins(this.node, record)
  }

  /** Returns all members that route the context's messages. */
  messagingMembers(record: ContextRecord): NodeAndRole[] {
    const members = this.options.metadata().membersOf(record)
    return members.filter(({ node, role }) => this.#routesMessages(role) && !this.#lacksPlugins(node, record))
  }

  #lacksPlugins(node: string, { contextId }: ContextRecord): boolean {
    return this.options.reports.plugins.lacks(node, contextId)
  }

  #whyNotServed(record: ContextRecord): string {
    const role = this.#roleOf(record)
    if (role === undefined) return 'it is not a member'
    if (!this.#routesMessages(role)) return `its role is ${role}`
    const failing = this.options.reports.plugins.contextOn(this.node, record.contextId)?.failing
    return `it cannot run the plugin ${failing?.find(({ isBlocking }) => isBlocking)?.plugin}`
  }

  #routesMessages(role: string): boolean {
    return role === 'PRIMARY' || role === 'MESSAGING_ONLY' || this.options.backupsServeMessages
  }

  /** A departing member serves events until its removal completes, because it may have to remain leader until the others can take over. */
  #servesEvents(record: ContextRecord): boolean {
    return this.#roleOf(record) !== undefined || hasCompleteReplica(this.options, record)
  }

  /** Picks another primary, round-robin. One that is stuck, behind or cut off is chosen only if all are, and this node has no replica. */
  #otherReplica(record: ContextRecord, isHere: boolean, route: CallRoute): string | undefined {
    const { reports, connected } = this.options
    const primaries = reports
      .primariesOf(record.group)
      .filter(({ node }) => connected().includes(node) && !this.#lacksPlugins(node, record))
    const following = primaries.filter(
      ({ node, isStuck }) =>
        !isStuck && !reports.isBehind(node, record.group) && !this.isCutOff(record.name, node)
    )
    const choice = following.length > 0 || isHere ? following : primaries
    if (route === 'sameStore') return choice.map(({ node }) => node).sort()[0]
    return choice[this.#roundRobin++ % Math.max(1, choice.length)]?.node
  }

  /** Returns the desired role rather than the actual one, because a node can route messages while it is still catching up. */
  #roleOf(record: ContextRecord): string | undefined {
    const { members } = this.options.metadata().groupOf(record)
    const ownName = this.options.ownName()
    return members.find(({ node }) => node === ownName)?.role
  }

  /**
   * Returns whether this node holds the only replica and that replica is corrupt. Calls are then served locally, so that the client
   * receives the corruption error.
   */
  #isCorruptAndAlone(record: ContextRecord): boolean {
    const { local, consensus, metadata } = this.options
    if (!local.has(record.name) || consensus.membershipOf(record.group) !== undefined) return false
    const members = metadata().membersOf(record)
    return members.filter(({ role }) => storesEvents(role)).length === 1
  }
}
