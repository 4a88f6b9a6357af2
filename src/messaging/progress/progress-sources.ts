import { type Clock, type Scheduler, TIMED_OUT, withTimeout } from '../../kernel/index.js'
import { defineRpc, type RpcClient, rpcHandler } from '../../peers/index.js'
import type { UnaryMethod } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClientRegistry, ConnectedClient } from '../clients/client-registry.js'
import type { ServedContexts } from '../peers/served-contexts.js'
import type { Platform } from '../platform/platform.js'
import { type ProcessorIdentity, processorKey } from '../processor/processor-identity.js'
import {
  fromReportJson,
  type ProcessorReport,
  type ProcessorReports,
  type ReportJson,
  toReportJson
} from '../processor/processor-reports.js'
import { type ProcessorStatus, processorStatuses } from '../processor/processor-status.js'
import type { PastReports } from '../processor/segment-history.js'
import type { SegmentStatus } from '../processor/segments.js'
import { matchesName } from '../rules.js'
import type { EventLogs, LogRequest, LogResponse, OpenStream } from './event-logs.js'
import { OpenStreams } from './open-streams.js'
import { type ProcessorPosition, processorPosition } from './processor-position.js'
import type { ProcessorHistory } from './unclaimed-segments.js'

export interface ProgressSourcesDeps {
  readonly node: string
  readonly processors: ProcessorReports
  readonly clients: ClientRegistry
  readonly platform: Platform
  readonly served: ServedContexts
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly rpc: RpcClient | undefined
  /** Returns undefined until messaging has started. */
  readonly getLogs: () => EventLogs | undefined
}

interface PollRequest {
  readonly context: string
  /** A pattern of processor names. */
  readonly name: string
}

interface PollResponse {
  /** The reports of the `silentClients` have no segments. */
  readonly reports: readonly ReportJson[]
  readonly silentClients: readonly string[]
  readonly streams: readonly OpenStream[]
}

const POLL = defineRpc<PollRequest, PollResponse>('/myelin.Progress/Poll')
const STREAMS = defineRpc<object, readonly OpenStream[]>('/myelin.Progress/Streams')
const HISTORY = defineRpc<ProcessorIdentity, PastReports>('/myelin.Progress/History')
const LOG = defineRpc<LogRequest, LogResponse>('/myelin.Progress/Log')
/** How long a poll waits for a client. It must be below the timeout of `POLL`. */
const REPORT_TIMEOUT_MS = 1000

/** Fetches what progress is computed from, from whichever nodes have it: the clients' reports, their open streams, and the stored events. */
export class ProgressSources {
  /** The clients whose requested report is overdue. They are not asked again meanwhile, so that one hung client does not delay every poll. */
  readonly #overdue = new Set<ConnectedClient>()

  constructor(private readonly deps: ProgressSourcesDeps) {}

  get methods(): UnaryMethod[] {
    return [
      rpcHandler(POLL, request => this.#pollLocal(request)),
      rpcHandler(STREAMS, () => this.#allLocalStreams()),
      rpcHandler(HISTORY, async processor => this.#localHistory(processor)),
      rpcHandler(LOG, request => this.#readLocal(request))
    ]
  }

  isDcb(context: string): boolean {
    return this.#logs.isDcb(context)
  }

  /** Calls `processorPosition` for a processor that is expected to read these event names. */
  positionOf(
    status: ProcessorStatus,
    streams: OpenStreams,
    events: readonly string[],
    earlier: readonly SegmentStatus[] = []
  ): ProcessorPosition {
    return processorPosition(
      status,
      this.isDcb(status.context),
      streams,
      this.#logs.namesDigest(events),
      earlier
    )
  }

  /** Asks the clients of all nodes for new reports. An earlier one proves nothing, because its processor may have been reset since. */
  async poll(request: PollRequest) {
    const { rpc, node } = this.deps
    const others = this.#otherNodes(request.context)
    const [own, remote] = await Promise.all([this.#pollLocal(request), rpc?.broadcast(others, POLL, request)])
    const responses = [...(remote?.responses ?? []), [node, own] as const]
    const reports = responses.flatMap(([from, { reports }]) =>
      reports.map(json => fromReportJson(json, from))
    )
    return {
      statuses: processorStatuses(reports, []).filter(({ isStreaming }) => isStreaming),
      silentNodes: remote?.failed ?? [],
      silentClients: responses.flatMap(([, response]) => response.silentClients),
      streams: new OpenStreams(responses.flatMap(([, response]) => response.streams))
    }
  }

  /** Asks all nodes what their clients have reported about a processor. */
  async history({ context, name, tokenStoreIdentifier }: ProcessorIdentity): Promise<ProcessorHistory> {
    const processor = { context, name, tokenStoreIdentifier }
    const remote = await this.deps.rpc?.broadcast(this.#otherNodes(context), HISTORY, processor)
    return {
      nodes: [this.#localHistory(processor), ...(remote?.responses.values() ?? [])],
      isComplete: (remote?.failed.length ?? 0) === 0
    }
  }

  /** Lists the open event streams of all contexts, and the connected nodes that did not respond. */
  async streams(): Promise<{ streams: OpenStreams; silent: readonly string[] }> {
    const remote = await this.deps.rpc?.broadcast(this.deps.served.otherNodes, STREAMS, {})
    const rows = [await this.#allLocalStreams(), ...(remote?.responses.values() ?? [])].flat()
    return { streams: new OpenStreams(rows), silent: remote?.failed ?? [] }
  }

  async read(request: LogRequest): Promise<LogResponse> {
    const node = this.#logs.nodeFor(request.context, request.isLinearizable ? 'leader' : 'store')
    if (node === undefined) throw new ServerError('AXONIQ-2100', `Context ${request.context} has no leader`)
    return node === this.deps.node ? this.#readLocal(request) : this.deps.rpc!.call(node, LOG, request)
  }

  get #logs(): EventLogs {
    const logs = this.deps.getLogs()
    if (logs === undefined) throw new ServerError('AXONIQ-1400', `${this.deps.node} is still starting`)
    return logs
  }

  #otherNodes(context: string): string[] {
    const { served, node } = this.deps
    return (served.nodesOf(context) ?? []).flatMap(({ name }) => (name === node ? [] : name))
  }

  #localHistory(processor: ProcessorIdentity): PastReports {
    return this.deps.processors.history.of(processorKey(processor))
  }

  #readLocal(request: LogRequest): Promise<LogResponse> {
    return this.deps.scheduler.call(() => this.#logs.read(request), request.context)
  }

  #allLocalStreams(): Promise<OpenStream[]> {
    return this.deps.scheduler.call(() => this.#localStreams())
  }

  /** A stream keeps its `peer` only if a client has registered on that connection, which is not so if the stream was forwarded. */
  #localStreams(context?: string): OpenStream[] {
    const peers = new Set(Array.from(this.deps.clients.all(), ({ peer }) => peer))
    const streams = this.deps.getLogs()?.pollStreams(context) ?? []
    return streams.map(stream => (peers.has(stream.peer) ? stream : { ...stream, peer: undefined }))
  }

  #pollLocal({ context, name }: PollRequest): Promise<PollResponse> {
    const { processors, scheduler } = this.deps
    // A restricted client could release the queries of others by reporting any position.
    const matching = () =>
      [...processors.all(context)].filter(
        ({ info, isRestricted }) => !isRestricted && matchesName(name, info.processorName)
      )
    return scheduler.call(async () => {
      const streams = this.#localStreams(context)
      const silent = new Set<ConnectedClient>()
      const requests: Promise<unknown>[] = []
      await scheduler.forEach(context, matching(), report => {
        requests.push(this.#refresh(report).then(isFresh => isFresh || silent.add(report.client)))
      })
      await Promise.all(requests)
      return {
        reports: matching().map(({ client, info, steadyMs }) =>
          toReportJson({ client, steadyMs, info: silent.has(client) ? { ...info, segmentStatus: [] } : info })
        ),
        silentClients: [...silent].map(({ clientId }) => clientId),
        streams
      }
    }, context)
  }

  /** Returns whether the client has renewed its report in time. It sends the report before the result of the instruction. */
  async #refresh({ client, info }: ProcessorReport): Promise<boolean> {
    const { platform, clock } = this.deps
    if (this.#overdue.has(client)) return false
    const request = platform.requestReport(client, info.processorName).then(
      () => true,
      () => false
    )
    const isFresh = await withTimeout({ clock, timeoutMs: REPORT_TIMEOUT_MS }, () => request)
    if (isFresh !== TIMED_OUT) return isFresh
    this.#overdue.add(client)
    void request.then(() => this.#overdue.delete(client))
    return false
  }
}
