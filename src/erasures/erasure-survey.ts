import { ContextCalls } from '../activation/index.js'
import type { ErasureList, ErasureStatus, MemberErasure, OlderCopy } from '../api/index.js'
import { type Cluster, storesEvents } from '../cluster/index.js'
import {
  type Erasure,
  type ErasureTrace,
  erasureTraceOf,
  hasAllChanges,
  transformationFeature
} from '../eventstore/index.js'
import { type Clock, reasonOf } from '../kernel/index.js'
import { defineRpc, NodeCallError, type NodeService } from '../peers/index.js'
import { ServerError } from '../wire/index.js'
import { type CopyListing, type CopySource, listLocalCopies } from './local-copies.js'

export interface ErasureQuery {
  readonly context: string
  /** Only erasures with a lower number are listed. */
  readonly before: number
  readonly limit: number
  /** Whether to look for copies, which reads directories on every node. */
  readonly copies: boolean
}

/** How far a running replica has got. */
interface ReplicaProgress extends Pick<MemberErasure, 'eventsLeft' | 'obstacle'> {
  readonly trace: ErasureTrace
  readonly finishedCompactions: number
}

/** A member, with the number of the context's erasures that it has. Without `progress`, `reason` says why nothing is known. */
type MemberReport =
  | { readonly node: string; readonly progress: ReplicaProgress; readonly sharedCount: number }
  | { readonly node: string; readonly reason: string }

const LIST = defineRpc<ErasureQuery, ErasureList>('/myelin.Erasures/List', {
  timeoutMs: 20_000,
  lane: 'data'
})
/** Responds with nothing if the node has no replica, and with the reason if it has one that is not running. */
const PROGRESS = defineRpc<{ context: string }, ReplicaProgress | string | undefined>(
  '/myelin.Erasures/Progress'
)
const COPIES = defineRpc<{ names: readonly string[] }, CopyListing>('/myelin.Erasures/Copies', {
  timeoutMs: 10_000,
  lane: 'data'
})

/** Lists a context's erasures. Its leader reads the records, and compares them with what each node holds at that moment (ADR 58). */
export class ErasureSurvey implements NodeService {
  readonly methods: NodeService['methods']
  readonly #calls: ContextCalls

  constructor(
    private readonly cluster: Cluster,
    sources: () => readonly CopySource[],
    private readonly clock: Clock
  ) {
    this.#calls = new ContextCalls(cluster, clock)
    this.methods = [
      this.#calls.serve(LIST, query => this.#survey(query)),
      this.#calls.serve(PROGRESS, ({ context }) => this.#localProgress(context)),
      this.#calls.serve(COPIES, ({ names }) => listLocalCopies(cluster.view.eventStore, sources(), names))
    ]
  }

  /** Works on any node. Rejects with AXONIQ-1302 if the context does not exist, and with AXONIQ-2100 if it has no leader. */
  list(query: ErasureQuery): Promise<ErasureList> {
    const ask = () => this.#calls.callLeader(LIST, query)
    // The leader may fail while it waits for the other nodes.
    return ask().catch(error => (error instanceof NodeCallError ? ask() : Promise.reject(error)))
  }

  async #survey({ context, before, limit, copies }: ErasureQuery): Promise<ErasureList> {
    const checkedAtMs = this.clock.now()
    const store = this.cluster.view.eventStore.get(context)
    await store.caughtUp()
    const transformations = store.feature(transformationFeature)
    const isRecording = await transformations.isRecording()
    const erasures = await transformations.erasures(before, limit)
    const { names } = erasureTraceOf(context, { transformations: transformations.progress.saved })
    const [members, found] = await Promise.all([
      this.#members(context),
      copies ? this.#copies(names, erasures) : { copies: [], unchecked: [] }
    ])
    return {
      context,
      checkedAtMs,
      isRecording,
      erasures: erasures.map(erasure => statusOf(erasure, members)),
      ...found
    }
  }

  /** Asks every node, because a former member keeps its replica until it learns of its removal. */
  async #members(context: string): Promise<MemberReport[]> {
    const { admin, options } = this.cluster
    const record = this.#calls.find(context)
    const actual = options.consensus.status(record.group)?.membership.members ?? []
    const members = [...admin.metadata.membersOf(record), ...actual]
      .filter(({ role }) => storesEvents(role))
      .map(({ node }) => node)
    const reports = [...new Set([...members, ...this.#nodes])].sort().map(async node => {
      const isMember = members.includes(node)
      const progress = await this.#calls
        .call(node, PROGRESS, { context })
        .catch((error: unknown) => (isMember ? describeSilence(error) : undefined))
      if (typeof progress === 'object')
        return [{ node, progress, sharedCount: await this.#sharedCount(context, progress.trace) }]
      return isMember || progress !== undefined ? [{ node, reason: progress ?? 'it has no replica yet' }] : []
    })
    return (await Promise.all(reports)).flat()
  }

  async #copies(
    names: readonly string[],
    erasures: readonly Erasure[]
  ): Promise<Pick<ErasureList, 'copies' | 'unchecked'>> {
    const listings = await Promise.all(
      this.#nodes.map(async node => {
        const listing: CopyListing = await this.#calls
          .call(node, COPIES, { names })
          .catch((error: unknown) => ({ copies: [], problems: [describeSilence(error)] }))
        return { node, ...listing }
      })
    )
    // Nodes that share a volume list the same backups, and all members list another context.
    const found = listings.flatMap(({ node, copies }) => copies.map(copy => ({ node, copy })))
    const copies: OlderCopy[] = []
    for (const same of Map.groupBy(found, ({ copy }) => JSON.stringify(copy)).values()) {
      const { trace, ...place } = same[0]!.copy
      const shared = trace ? await this.#sharedCount(names[0]!, trace) : 0
      const oldest = erasures.findLast(each => each.number > shared || !hasAllChanges(trace!, each))
      const hasOtherErasures = shared < (trace?.count ?? 0)
      if (oldest === undefined && !hasOtherErasures) continue
      copies.push({
        ...place,
        nodes: same.map(({ node }) => node),
        ...(trace && { context: trace.names[0]! }),
        ...(oldest && { predatesFrom: Math.min(oldest.number, shared + 1) }),
        hasOtherErasures
      })
    }
    const unchecked = listings.flatMap(({ node, problems }) => problems.map(reason => ({ node, reason })))
    return { copies, unchecked }
  }

  /** Returns how many of the context's erasures a trace is known to include. A record with the same id implies all earlier ones. */
  async #sharedCount(context: string, { count, recentIds }: ErasureTrace): Promise<number> {
    if (count === 0) return 0
    const transformations = this.cluster.view.eventStore.get(context).feature(transformationFeature)
    const own = await transformations.erasures(count + 1, recentIds.length)
    return own.find(({ id }) => recentIds.includes(id))?.number ?? 0
  }

  #localProgress(context: string): ReplicaProgress | string | undefined {
    const { eventStore } = this.cluster.view
    const problem = eventStore.unavailable.clientError(context)?.message
    if (problem !== undefined) return problem
    if (!eventStore.has(context))
      return eventStore.erasure.isPending(context) ? 'it is still erasing its former replica' : undefined
    const { progress } = eventStore.get(context).feature(transformationFeature)
    const { saved, finishedCompactions, eventsLeft, obstacle } = progress
    const trace = erasureTraceOf(context, { transformations: saved })
    return {
      trace,
      finishedCompactions,
      eventsLeft,
      ...(obstacle && { obstacle })
    }
  }

  get #nodes(): string[] {
    return this.cluster.admin.metadata.nodes.map(({ name }) => name).sort()
  }
}

function statusOf(erasure: Erasure, reports: readonly MemberReport[]): ErasureStatus {
  const { number, id, kind, atMs, requester, count } = erasure
  const members = reports.map(report => memberStatusOf(erasure, report))
  const isComplete = members.every(({ oldContent }) => oldContent === 'erased')
  const size = kind === 'shred' || kind === 'rotation' ? { subjects: count } : { events: count }
  return { number, id, kind, atMs, requester, ...size, isComplete, members }
}

function memberStatusOf({ number, compaction }: Erasure, report: MemberReport): MemberErasure {
  const { node } = report
  if ('reason' in report) return { node, oldContent: 'unknown', eventsLeft: 0, obstacle: report.reason }
  const { trace, finishedCompactions, eventsLeft, obstacle } = report.progress
  if (report.sharedCount < number)
    return { node, oldContent: 'kept', eventsLeft, obstacle: 'it has not received the erasure' }
  if (finishedCompactions >= compaction) return { node, oldContent: 'erased', eventsLeft: 0 }
  const oldContent = trace.compactions >= compaction ? 'erasing' : 'kept'
  return { node, oldContent, eventsLeft, ...(obstacle && { obstacle }) }
}

function describeSilence(error: unknown): string {
  return error instanceof ServerError && error.code === 'AXONIQ-1500'
    ? 'it does not respond'
    : reasonOf(error)
}
