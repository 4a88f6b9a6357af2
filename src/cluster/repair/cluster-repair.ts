import { join } from 'node:path'
import type { ScrubStatus } from '../../api/index.js'
import {
  type EventStore,
  formatRanges,
  joinRanges,
  type NamedFolder,
  type RepairSources,
  type Supply,
  subtractRanges
} from '../../eventstore/index.js'
import type { PeerLink } from '../../peers/index.js'
import { MISSING_FILE, type TokenRange } from '../../storage/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import { type ContextRecord, storesEvents } from '../metadata/records.js'
import type { IntegrityReport } from '../rpc/protocol.js'
import type { ContextName } from '../tiering/local-replica.js'
import type { RemoteReads } from '../tiering/remote-reads.js'
import type { RetentionOptions } from '../tiering/retention-options.js'
import { MemberSource, repairMethods } from './repair-calls.js'

export interface ClusterRepairOptions extends RetentionOptions {
  /** Name of this node. */
  readonly node: string
  readonly link: Pick<PeerLink, 'onConnection'>
  /** The connected nodes that report a replica of a group. */
  readonly runningOn: (group: number) => readonly string[]
  readonly findSummaries: RemoteReads['findSummaries']
  /** Called when `report` may have changed. */
  readonly changed: () => void
}

/** Keeps node reports small when a disk has thousands of bad sectors. The last range then covers intact events too. */
const REPORTED_RANGES_MAX = 64

/** How many of its preserved stores and quarantine entries each other node is asked for. */
const SPARES_PER_NODE = 3

/** Connects the repairs of this node with the replicas on other nodes, and takes the commands of operators (ADR 28). */
export class ClusterRepair {
  readonly methods: readonly GrpcMethod[]
  readonly integrity: EventStore['integrity']
  readonly spare: EventStore['spare']

  constructor(private readonly options: ClusterRepairOptions) {
    const { eventStore, link, changed } = options
    this.integrity = eventStore.integrity
    this.spare = eventStore.spare
    this.methods = repairMethods(options)
    this.integrity.peers = context => this.#peers(context)
    this.integrity.onChange = changed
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
      closed: [...this.options.eventStore.refused]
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

  /** What other nodes need to count the intact replicas; undefined when there is nothing to say. */
  report(): IntegrityReport | undefined {
    const { isOverdue, problem } = this.integrity.scrubber.progress
    // Corruption of deleted events costs no replica of any event.
    const affected = this.integrity.corrupt.filter(({ segments }) =>
      segments.some(({ ranges }) => ranges.length > 0)
    )
    const corrupt = affected.map(({ group, isClosed, segments }) => ({
      group,
      ranges: joinRanges(
        segments.flatMap(({ ranges }) => ranges),
        REPORTED_RANGES_MAX
      ),
      isClosed,
      problem: segments.find(({ problem }) => problem !== undefined)?.problem,
      isMissing: segments.every(({ reason }) => reason === MISSING_FILE),
      supply: reportedSupply(segments.flatMap(({ supply }) => supply ?? []))
    }))
    const scrubProblem =
      problem ?? (isOverdue ? 'the present pass has taken more than twice myelin.scrub.interval' : undefined)
    return corrupt.length === 0 && scrubProblem === undefined ? undefined : { corrupt, scrubProblem }
  }

  /** Begins a scrub of this node, or of its replica of one context. */
  scrub(context?: string): void {
    if (context !== undefined) this.#replicaOf(context)
    this.integrity.repairer.retryNow()
    void this.integrity.scrubber.scrubNow(context)
  }

  /**
   * Repairs this node's replica now, also from a folder of this node: a backup, or any directory with event files of the context. Returns
   * the repaired tokens.
   */
  async repair(context: string, folder?: string): Promise<TokenRange[]> {
    const record = this.#replicaOf(context)
    return this.integrity.repairNow(record, await this.#folderAt(folder, record))
  }

  /** The folders that were named for this context so far are no source any more. */
  async forgetFolders(context: string): Promise<void> {
    await this.integrity.forgetFolders(this.#replicaOf(context).contextId)
  }

  /** Like `repair`, but gives up the events that are intact nowhere, here and then on the other members. Returns their tokens. */
  async acceptLoss(context: string, folder?: string): Promise<TokenRange[]> {
    const record = this.#replicaOf(context)
    const lost = await this.integrity.acceptLoss(record, await this.#folderAt(folder, record))
    if (lost.length === 0) return []
    for (const member of this.#members(record)) lost.push(...(await member.acceptLoss()))
    // Members that have offloaded these events update their stubs. One that misses this does so when a read fails.
    await Promise.all([this.integrity.check(record, lost), this.#peers(record).check(lost)])
    return joinRanges(lost)
  }

  /** A backup has each context under the name of its directory. Its plain name may be that of an earlier context, with other events. */
  async #folderAt(
    folder: string | undefined,
    { name, directory }: ContextRecord
  ): Promise<NamedFolder | undefined> {
    if (folder === undefined) return undefined
    const directories = [join(folder, 'contexts', directory), folder]
    if (await this.integrity.hasEventFiles(directories)) return { path: folder, directories }
    throw new ServerError(
      'AXONIQ-2100',
      `${this.options.node} finds no event files in ${directories.join(' or ')}: name the folder of a backup of ${name}, or a directory with its event files, as this node sees it`
    )
  }

  #replicaOf(context: string): ContextRecord {
    const { metadata, eventStore, node } = this.options
    const record = metadata().find(context)
    if (record !== undefined && eventStore.has(context)) return record
    throw new ServerError(
      'AXONIQ-1302',
      `${node} has no replica of context ${context}: see "myelin contexts"`
    )
  }

  #peers(context: ContextName): RepairSources {
    const { connected, findSummaries, consensus } = this.options
    const records = this.#members(context)
    for (const source of records)
      if (!connected().includes(source.node)) source.failure = 'it is not connected'
    const spares = connected().flatMap(node =>
      Array.from(
        { length: SPARES_PER_NODE },
        (_, spare) => new MemberSource(this.options.rpc, node, { ...context, spare })
      )
    )
    return {
      records: [...records, ...spares],
      unavailable: () => records.flatMap(({ node, failure }) => (failure ? `${node}: ${failure}` : [])),
      excludeForked: async () => {
        if (consensus.status(context.group)?.fork !== undefined)
          for (const member of records) member.failure ??= 'the history of this node has forked from it'
        await Promise.all(records.map(member => member.excludeIfForked()))
      },
      check: async ranges =>
        void (await Promise.all(
          records.map(member => member.check(joinRanges(ranges, REPORTED_RANGES_MAX)))
        )),
      supplies: async () => {
        const own = { node: this.options.node, supply: () => this.integrity.supplyOf(context) }
        const supplies = new Map<string, Supply>()
        for (const member of [own, ...records]) {
          const supply = await member.supply()
          if (supply !== undefined) supplies.set(member.node, supply)
        }
        return supplies
      },
      stubs: async range => (await Promise.all(records.map(member => member.stubs(range)))).flat(),
      summaries: (...wanted) => findSummaries(context, ...wanted)
    }
  }

  /** The other members, also those that are still to leave. A closed replica knows only those that the metadata names. */
  #members(context: ContextName): MemberSource[] {
    const { metadata, consensus, runningOn, node: self } = this.options
    const record = metadata().find(context.name)
    const members = [
      ...(record?.group === context.group ? metadata().membersOf(record) : []),
      ...(consensus.membershipOf(context.group)?.members ?? [])
    ]
    // A node without peers may have been renamed, so that its own member has another name.
    const others = metadata().nodes.length > 1 ? members.filter(({ role }) => storesEvents(role)) : []
    // A closed replica does not know the members in force, and one that is to leave may have the last intact copy.
    const running = metadata().nodes.length > 1 ? runningOn(context.group) : []
    const nodes = new Set([...others.map(({ node }) => node), ...running].filter(node => node !== self))
    return [...nodes].map(node => new MemberSource(this.options.rpc, node, context))
  }
}

/** Unlike corrupt ranges, these are cut off and not joined, because a folder must not seem to have more than it does. */
function reportedSupply(supplies: readonly Supply[]): Supply | undefined {
  if (supplies.length === 0) return undefined
  return {
    folders: [...new Set(supplies.flatMap(({ folders }) => folders))],
    ranges: joinRanges(supplies.flatMap(({ ranges }) => ranges)).slice(0, REPORTED_RANGES_MAX)
  }
}
