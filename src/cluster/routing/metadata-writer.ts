import { type Clock, formatList, sleep } from '../../kernel/index.js'
import { NodeCallError, type RpcClient } from '../../peers/index.js'
import { ServerError } from '../../wire/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { MetadataChange } from '../metadata/change.js'
import { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { findStrandedContext } from '../metadata/first-quorum.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from '../metadata/names.js'
import { ClusterRpc } from '../rpc/protocol.js'
import type { NodeReports } from './node-reports.js'

export interface MetadataWriterOptions {
  /** Name of this node. */
  readonly node: string
  readonly admin: AdminGroup
  readonly reports: NodeReports
  readonly rpc: RpcClient
  readonly connected: () => readonly string[]
  readonly clock: Clock
  /** How long a change waits for a leader of `_admin`. */
  readonly waitForLeaderMs: number
}

/** Longest wait until this node has applied a change that was accepted. */
const APPLIED_MS_MAX = 5000
const APPLIED_POLL_MS = 5
const RETRY_MS = 50
/** Longest wait until nodes that all know the newest feature version have agreed on it. */
const AGREED_MS_MAX = 10_000
/** Longest wait until a removal is safe, for example until a founder has created its replica. */
const REMOVAL_MS_MAX = 3000
/** The changes with which an operator takes a replica from a node. */
const REMOVALS: readonly MetadataChange['kind'][] = ['removeMember', 'setMember', 'unregisterNode']

/** Takes a change of the configuration to the leader of `_admin`, wherever that is. */
export class MetadataWriter {
  /** Removals that have passed `#untilSafe`, and may not be applied yet. */
  readonly #removals = new Set<MetadataChange>()

  constructor(private readonly options: MetadataWriterOptions) {}

  /** Resolves when the change is accepted, and applied on this node unless that takes long. Rejects with a ServerError if it is refused. */
  async send(change: MetadataChange): Promise<void> {
    await this.sendUntilApplied(change)
  }

  /** Like `send`. False: the change is accepted, and not applied on this node yet. */
  async sendUntilApplied(change: MetadataChange): Promise<boolean> {
    const { clock, waitForLeaderMs, reports, node, rpc } = this.options
    // The sender checks this, because a leader of an earlier version would not notice a new field.
    await this.#understoodByAll(change)
    const untilMs = clock.monotonicMs() + waitForLeaderMs
    for (;;) {
      // A node without peers always asks itself: if it does not lead, its own error says more than "no leader".
      const isAlone = this.options.admin.metadata.nodes.length <= 1
      const leader = isAlone ? node : reports.leaderOf(ADMIN_GROUP)
      try {
        if (leader === node) return await this.#known(await this.take(change))
        if (leader !== undefined)
          return await this.#known((await rpc.call(leader, ClusterRpc.change, change)).index)
      } catch (error) {
        if (!(error instanceof ServerError)) throw error
        // `registerNode` can be repeated when its outcome is unknown, because a second one changes nothing.
        if (isUnknown(error) && change.kind !== 'registerNode') throw this.#unknown(error)
        if (!isUnknown(error) && !isUndone(error)) throw error
      }
      const leftMs = untilMs - clock.monotonicMs()
      if (leftMs <= 0) throw this.#noLeader()
      await reports.changed(Math.min(leftMs, leader === undefined ? leftMs : RETRY_MS))
    }
  }

  /** Runs on the leader. Resolves with the log index of the change. A change that would be refused is not written to the log. */
  async take(change: MetadataChange): Promise<number> {
    if (REMOVALS.includes(change.kind)) await this.#untilSafe(change)
    try {
      const refused = this.options.admin.metadata.check(change)
      if (refused !== undefined) throw refused
      return await this.options.admin.propose(change)
    } finally {
      this.#removals.delete(change)
    }
  }

  /** Waits until a removal costs no context its quorum, and rejects with AXONIQ-2107 if that takes long. */
  async #untilSafe(change: MetadataChange): Promise<void> {
    const { clock, reports } = this.options
    const untilMs = clock.monotonicMs() + REMOVAL_MS_MAX
    for (;;) {
      const obstacle = this.#pendingRemoval(change) ?? this.#pendingElection(change)
      if (obstacle === undefined) return void this.#removals.add(change)
      if (clock.monotonicMs() >= untilMs)
        throw new ServerError('AXONIQ-2107', `Nothing was changed, because ${obstacle}`)
      await reports.changed(RETRY_MS)
    }
  }

  /** An unregistered node stays only until it has left the groups in which it was desired, although an earlier removal may need its vote. */
  #pendingRemoval(change: MetadataChange): string | undefined {
    if (change.kind !== 'unregisterNode') return undefined
    const { name: node } = change
    const { metadata } = this.options.admin
    if (metadata.nodes.every(({ name, leaving }) => name !== node || leaving !== undefined)) return undefined
    const pending = metadata.contexts.find(
      context =>
        context.settled < metadata.groupOf(context).revision &&
        metadata.membersOf(context).every(member => member.node !== node) &&
        this.options.reports.mayVote(node, context.group)
    )
    return (
      pending &&
      `${node} may still vote in ${pending.name}. Repeat this when the members of that context have changed; "myelin contexts" says what they wait for`
    )
  }

  #pendingElection(change: MetadataChange): string | undefined {
    const { admin, reports } = this.options
    const after = new ClusterMetadata(admin.metadata.snapshot())
    for (const removal of [...this.#removals, change]) after.apply(removal)
    const stranded = findStrandedContext(admin.metadata, after, ({ group }) => reports.foundingOf(group))
    return (
      stranded &&
      `${stranded.context} needs ${formatList(stranded.needed)} to elect its first leader: no connected node knows that it has had one. Repeat this when the context has a leader; "myelin status" says what it waits for`
    )
  }

  /** Rejects if some node may not know a kind or field of the change. Waits if the nodes only have to agree, as in a new cluster. */
  async #understoodByAll(change: MetadataChange): Promise<void> {
    const { admin, clock, reports, node, connected } = this.options
    const untilMs = clock.monotonicMs() + AGREED_MS_MAX
    while (admin.unsupportedFieldsIn(change).length > 0) {
      const others = admin.metadata.nodes.map(({ name }) => name).filter(name => name !== node)
      const older = others.filter(name => reports.isOlder(name))
      if (older.length > 0 || clock.monotonicMs() >= untilMs) {
        const missing = others.filter(name => !connected().includes(name))
        throw tooNew(admin.unsupportedFieldsIn(change), older, missing)
      }
      await reports.changed(RETRY_MS)
    }
  }

  /** Waits until this node has applied the change, so that a list right after it shows the change. */
  async #known(index: number): Promise<boolean> {
    const { admin, clock } = this.options
    const untilMs = clock.monotonicMs() + APPLIED_MS_MAX
    while (admin.appliedIndex < index && clock.monotonicMs() < untilMs) {
      await sleep(clock, APPLIED_POLL_MS)
    }
    await admin.carriedOut()
    return admin.appliedIndex >= index
  }

  #noLeader(): ServerError {
    return new ServerError(
      'AXONIQ-2100',
      `The configuration cannot be changed now: ${ADMIN_CONTEXT} has no leader. ${this.#whoIsMissing()}`
    )
  }

  /** The majority was lost after the leader had taken the change. The next leader may still have it. */
  #unknown(cause: ServerError): ServerError {
    return new ServerError(
      'AXONIQ-10003',
      `It is not known whether the change will be made: too few nodes have confirmed it in time. ${this.#whoIsMissing()}. Then look at the lists before you repeat it`,
      { cause }
    )
  }

  /** How many nodes are needed, which are missing, and what to do. */
  #whoIsMissing(): string {
    const { admin, node, connected } = this.options
    const { members } = admin.metadata.groupOf(admin.metadata.admin)
    const primaries = members.filter(({ role }) => role === 'PRIMARY').map(member => member.node)
    const there = new Set([node, ...connected()])
    const missing = primaries.filter(name => !there.has(name))
    const needed = `${Math.floor(primaries.length / 2) + 1} of its ${primaries.length} nodes are needed`
    return missing.length === 0
      ? `${needed}, and all are connected: try again in a moment. If this lasts, "myelin cluster" says why`
      : `${needed}, and ${missing.join(', ')} ${missing.length === 1 ? 'is' : 'are'} not connected: start them, or repair the network between the nodes`
  }
}

function tooNew(words: readonly string[], older: readonly string[], missing: readonly string[]): ServerError {
  const steps = [
    ...(older.length > 0 ? [`update ${formatList(older)}`] : []),
    ...(missing.length > 0 ? [`start ${formatList(missing)} with this version`] : [])
  ]
  return new ServerError(
    'AXONIQ-2502',
    `Nothing was changed, because not all nodes have confirmed that they know ${formatList(words)}: ${steps.join(', ') || 'wait a moment'}, then repeat this`
  )
}

/** The majority did not confirm in time, or the leader was lost before it answered. */
function isUnknown(error: ServerError): boolean {
  return error.code === 'AXONIQ-10003' || (error.code === 'AXONIQ-1500' && !isUndone(error))
}

/** The change was certainly not stored: the node does not lead any more, or the call has not reached it. */
function isUndone(error: ServerError): boolean {
  const isUnheard = error instanceof NodeCallError && error.isUnprocessed && error.code === 'AXONIQ-1500'
  return isUnheard || error.code === 'AXONIQ-1100' || error.code === 'AXONIQ-2100'
}
