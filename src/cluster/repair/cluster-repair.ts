import { join } from 'node:path'
import type { ScrubStatus } from '../../api/index.js'
import {
  type EventStore,
  formatRanges,
  mergeRanges,
  type RecoverableEvents,
  type RepairDirectory,
  type RepairSources,
  subtractRanges
} from '../../eventstore/index.js'
import { reasonOf, token } from '../../kernel/index.js'
import { MISSING_FILE_REASON, type TokenRange } from '../../storage/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { type ContextRecord, storesEvents } from '../metadata/records.js'
import type { BackupLocation, IntegrityReport } from '../rpc/protocol.js'
import type { RemoteSegmentReader } from '../tiering/remote-segment-reader.js'
import type { ContextKey } from '../tiering/replica-view.js'
import { PeerRecordSource, repairMethods } from './repair-rpc.js'

export interface ClusterRepairOptions extends ClusterDeps {
  /** Returns the connected nodes that report a replica of a group. */
  readonly runningOn: (group: number) => readonly string[]
  readonly lastBackup?: LastBackup
  readonly findSummaries: RemoteSegmentReader['findSummaries']
}

/** Keeps node reports small when a disk has thousands of bad sectors. Excess ranges are merged into one, which also spans intact events. */
const REPORTED_RANGES_MAX = 64

/** How many detached replicas to try on each peer. */
const DETACHED_PER_NODE = 3

/** Tells the cluster where this node's last backup is, so that a remedy can name it as a repair source. */
export interface LastBackup {
  /** Returns the last backup, or undefined if there is none or if it lacks the context with this Raft group. */
  of(group: number): BackupLocation | undefined
}

export const LastBackup = token<LastBackup>('cluster/LastBackup@1')

/** Makes the replicas on other nodes available as repair sources, and handles the operator's scrub and repair commands (ADR 28). */
export class ClusterRepair {
  readonly methods: readonly GrpcMethod[]
  readonly integrity: EventStore['integrity']

  constructor(private readonly options: ClusterRepairOptions) {
    const { eventStore, link } = options
    this.integrity = eventStore.integrity
    this.methods = repairMethods(options)
    link.onConnection(({ isConnected }) => {
      if (isConnected) this.integrity.repairer.retryNow()
    })
  }

  stop(): void {
    void this.integrity.stop()
  }

  get status(): ScrubStatus {
    const { scrubber, repairer, corrupt } = this.integrity
    return {
      node: this.options.node,
      ...scrubber.progress,
      closed: [...this.options.eventStore.corruptContexts]
        .filter(([context]) => !corrupt.some(({ name }) => name === context))
        .map(([context, reason]) => ({ context, reason })),
      filesFound: repairer.stats.found,
      filesRepaired: repairer.stats.repaired,
      corrupt: corrupt.flatMap(({ name: context, segments }) =>
        segments.map(({ path: file, reason, ranges, problem, supply }) => ({
          context,
          file,
          reason,
          tokens: formatRanges(ranges),
          problem,
          ...(supply && {
            supplied: {
              folders: supply.folders,
              tokens: formatRanges(supply.ranges),
              lacking: formatRanges(subtractRanges(ranges, supply.ranges))
            }
          })
        }))
      )
    }
  }

  /** Returns this node's corruption report, or undefined if there is nothing to report. Peers use it to count the intact replicas. */
  report(): IntegrityReport | undefined {
    const { isOverdue, problem } = this.integrity.scrubber.progress
    // Corruption in deleted events does not put any data at risk.
    const affected = this.integrity.corrupt.filter(({ segments }) =>
      segments.some(({ ranges }) => ranges.length > 0)
    )
    const corrupt = affected.map(({ group, isClosed, segments }) => ({
      group,
      ranges: mergeRanges(
        segments.flatMap(({ ranges }) => ranges),
        REPORTED_RANGES_MAX
      ),
      isClosed,
      problem: segments.find(({ problem }) => problem !== undefined)?.problem,
      isMissing: segments.every(({ reason }) => reason === MISSING_FILE_REASON),
      supply: reportedSupply(segments.flatMap(({ supply }) => supply ?? [])),
      backup: this.options.lastBackup?.of(group)
    }))
    const scrubProblem =
      problem ??
      (isOverdue ? 'the current pass has taken more than twice as long as myelin.scrub.interval' : undefined)
    return corrupt.length === 0 && scrubProblem === undefined ? undefined : { corrupt, scrubProblem }
  }

  /** Starts a scrub of this node, or of its replica of one context. Throws AXONIQ-1302 if there is no such replica. */
  scrub(context?: string): void {
    if (context !== undefined) this.#replicaOf(context)
    this.integrity.repairer.retryNow()
    void this.integrity.scrubber.scrubNow(context)
  }

  /**
   * Repairs this node's replica immediately, and returns the repaired tokens. `path` adds a local directory as a repair source. It can be a
   * backup, or any other directory that holds the context's event files.
   */
  async repair(context: string, path?: string): Promise<TokenRange[]> {
    const record = this.#replicaOf(context)
    return this.integrity.repairNow(record, await this.#locateSource(path, record))
  }

  /** Stops using the directories that were previously supplied as repair sources for this context. */
  async forgetDirectories(context: string): Promise<void> {
    await this.integrity.forgetRepairDirectories(this.#replicaOf(context).contextId)
  }

  /**
   * Like `repair`, but writes placeholders for the events that are not intact in any source. Does so first on this node and then on the
   * other members. Returns the tokens of the lost events.
   */
  async acceptLoss(context: string, path?: string): Promise<TokenRange[]> {
    const record = this.#replicaOf(context)
    const lost = await this.integrity.acceptLoss(record, await this.#locateSource(path, record))
    if (lost.length === 0) return []
    for (const member of this.#members(record)) lost.push(...(await member.acceptLoss()))
    // Members that have offloaded these events must update their stubs. A member that misses this call does so after its next failed read.
    await Promise.all([this.integrity.check(record, lost), this.sourcesOf(record).check(lost)])
    return mergeRanges(lost)
  }

  /** Finds a context's files in a backup. Searches by directory name, because an earlier context may have had the same context name. */
  async #locateSource(
    path: string | undefined,
    { name, directory }: ContextRecord
  ): Promise<RepairDirectory | undefined> {
    if (path === undefined) return undefined
    const directories = [join(path, 'contexts', directory), path]
    let problem = `found no event files in ${directories.join(' or ')}`
    try {
      if (await this.integrity.hasEventFiles(directories)) return { path, directories }
    } catch (error) {
      problem = `cannot read the repair directory (${reasonOf(error)})`
    }
    throw new ServerError(
      'AXONIQ-2100',
      `${this.options.node} ${problem}. Specify a backup of ${name}, or a directory with its event files, as a path on that node`
    )
  }

  #replicaOf(context: string): ContextRecord {
    const { metadata, eventStore, node } = this.options
    const record = metadata().find(context)
    if (record !== undefined && eventStore.has(context)) return record
    throw new ServerError(
      'AXONIQ-1302',
      `${node} has no replica of context ${context}. Run "myelin contexts" to see which nodes do`
    )
  }

  /** Returns the other members of a context as sources for one repair attempt. */
  sourcesOf(context: ContextKey): RepairSources {
    const { connected, findSummaries, consensus } = this.options
    const records = this.#members(context)
    for (const source of records)
      if (!connected().includes(source.node)) source.failure = 'it is not connected'
    const detached = connected().flatMap(node =>
      Array.from(
        { length: DETACHED_PER_NODE },
        (_, i) => new PeerRecordSource(this.options.rpc, node, { ...context, spare: i })
      )
    )
    return {
      records: [...records, ...detached],
      unavailable: () => records.flatMap(({ node, failure }) => (failure ? `${node}: ${failure}` : [])),
      excludeForked: async () => {
        if (consensus.status(context.group)?.fork !== undefined)
          for (const member of records)
            member.failure ??= "that node's history conflicts with this node's history"
        await Promise.all(records.map(member => member.excludeIfForked()))
      },
      check: async ranges =>
        void (await Promise.all(
          records.map(member => member.check(mergeRanges(ranges, REPORTED_RANGES_MAX)))
        )),
      recoverableEvents: async () => {
        const own = { node: this.options.node, supply: () => this.integrity.findRecoverable(context) }
        const supplies = new Map<string, RecoverableEvents>()
        for (const member of [own, ...records]) {
          const supply = await member.supply()
          if (supply !== undefined) supplies.set(member.node, supply)
        }
        return supplies
      },
      stubs: async range => (await Promise.all(records.map(member => member.stubs(range)))).flat(),
      summaries: (...args) => findSummaries(context, ...args)
    }
  }

  /** Returns the other members, including departing members. If the local replica is closed, the list comes from metadata and reports. */
  #members(context: ContextKey): PeerRecordSource[] {
    const { metadata, consensus, runningOn, node: self } = this.options
    // The only node of a cluster may have been renamed. It would then mistake the member with its old name for a peer.
    if (metadata().nodes.length <= 1) return []
    const record = metadata().find(context.name)
    const members = [
      ...(record?.group === context.group ? metadata().membersOf(record) : []),
      ...(consensus.membershipOf(context.group)?.members ?? [])
    ]
    const others = members.filter(({ role }) => storesEvents(role))
    // Add every node that reports a replica. A departing member may hold the last intact copy, but it is listed only in the Raft
    // membership, which is unavailable while the local replica is closed.
    const running = runningOn(context.group)
    const nodes = new Set([...others.map(({ node }) => node), ...running].filter(node => node !== self))
    const source = { ...context, applied: this.#appliedIfClosed(context) }
    return [...nodes].map(node => new PeerRecordSource(this.options.rpc, node, source))
  }

  #appliedIfClosed({ group }: ContextKey) {
    const { consensus, eventStore } = this.options
    const position = eventStore.checkpointer.newest(group)?.position
    if (position === undefined || consensus.membershipOf(group) !== undefined) return undefined
    return {
      index: position.index,
      term: position.term,
      ...(position.digest !== undefined && { digest: position.digest })
    }
  }
}

/**
 * Merges the token ranges available in the supplied repair directories. Excess ranges are dropped rather than joined, so that a directory
 * never appears to hold more events than it does.
 */
function reportedSupply(supplies: readonly RecoverableEvents[]): RecoverableEvents | undefined {
  if (supplies.length === 0) return undefined
  return {
    folders: [...new Set(supplies.flatMap(({ folders }) => folders))],
    ranges: mergeRanges(supplies.flatMap(({ ranges }) => ranges)).slice(0, REPORTED_RANGES_MAX)
  }
}
