import type { SwitchOverReport } from '../../api/index.js'
import type { ContextStore } from '../../eventstore/index.js'
import { formatList } from '../../kernel/index.js'
import { knownKey } from '../../messaging/index.js'
import {
  defineRpc,
  isLeadershipError,
  NodeCallError,
  type NodeService,
  noRouteError,
  rpcHandler
} from '../../peers/index.js'
import { unknownContextError } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { enablesDeletion } from '../metadata/context-properties.js'
import { checkNotInternal } from '../metadata/group-changes.js'
import { type ContextRecord, storesEvents } from '../metadata/records.js'
import { isNameTaken } from '../metadata/switch-over-changes.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import type { NodeReports } from '../routing/node-reports.js'
import { describeSide, resetProcesses, type Side, storedAtMs } from './side.js'

export interface SwitchOverRequest {
  readonly context: string
  /** The copy that is to get the name `context`. */
  readonly to: string
  /** The next name of the source. Defaults to the first free one of `<context>-replaced`, `<context>-replaced-2` and so on. */
  readonly keepAs?: string | undefined
  /** The streaming event processors that are connected to the source. */
  readonly processors?: SwitchOverReport['processors']
  /** Whether the operator has confirmed that the consumers beyond the cut are reset. */
  readonly consumersReset?: boolean | undefined
  readonly dryRun?: boolean | undefined
}

interface SwitchOverCoordinatorOptions extends ClusterDeps {
  readonly changes: MetadataWriter
  readonly reports: NodeReports
}

/** What the leader of a context does for the coordinator. Each is safe to repeat. */
interface LeaderCalls {
  describe(store: ContextStore): Promise<Side>
  storedAtMs(store: ContextStore, token: number): Promise<number | null>
  resetProcesses(store: ContextStore, cut: number): Promise<void>
  /** Returns the nodes whose replicas have caught up and have their desired roles. */
  members(store: ContextStore): Promise<string[]>
}

interface LeaderCall {
  readonly contextId: number
  readonly method: keyof LeaderCalls
  readonly token: number
}

const ON_LEADER = defineRpc<LeaderCall, unknown>('/myelin.SwitchOver/OnLeader', { timeoutMs: 10_000 })
const POLL_MS = 100
/** How long to wait for a copy that has just been created to reach its members. */
const REPLICATED_MS_MAX = 20_000
/** How long to wait for the steps of a switch-over, which continue afterwards. */
const FINISHED_MS_MAX = 60_000

/** Checks an operator's request for a switch-over, orders it, and waits until `SwitchOverReconciler` has carried it out (ADR 78). */
export class SwitchOverCoordinator implements NodeService {
  readonly methods = [rpcHandler(ON_LEADER, call => this.#serve(call))]
  readonly #calls: LeaderCalls = {
    describe: describeSide,
    storedAtMs,
    resetProcesses,
    members: async ({ options: { contextId, group } }) => {
      const { metadata, consensus } = this.options
      const desired = metadata().membersOf(metadata().findById(contextId)!)
      return (consensus.membershipOf(group)?.members ?? [])
        .filter(({ id, role }) => desired.some(member => member.id === id && member.role === role))
        .map(({ node }) => node)
    }
  }

  constructor(private readonly options: SwitchOverCoordinatorOptions) {}

  /**
   * Gives a copy the name of its source, and resolves once the copy serves that name. A repeated request only waits for that. Rejects with
   * AXONIQ-10003 if the switch-over may still happen. After any other error, both contexts have their names.
   */
  async run(request: SwitchOverRequest): Promise<SwitchOverReport> {
    const { context, to, dryRun } = request
    const { metadata, changes } = this.options
    const source = this.#find(context)
    const earlier = this.#findEarlier(source, to)
    if (earlier !== undefined) {
      if (!dryRun) await this.#waitUntilFinished(request)
      return { ...NOTHING_TO_CHECK, keptAs: earlier }
    }
    const copy = this.#find(to, unregisteredCopyError)
    const order = {
      kind: 'beginSwitchOver',
      contextId: source.contextId,
      nameRevision: source.nameRevision ?? 0,
      copyId: copy.contextId,
      keepAs: request.keepAs ?? this.#unusedName(`${context}-replaced`),
      arms: true
    } as const
    await changes.requireSupport(order)
    const rejection = metadata().check(order)
    if (rejection !== undefined) throw rejection
    if (source === copy) throw refusal('a context cannot replace itself')
    if (source.dcb && !copy.dcb)
      throw refusal(`only ${context} is a DCB context. Run "myelin convert-context -c ${to}"`)
    await this.#requireReplicated(source, copy)

    const [from, into] = await Promise.all([
      this.#onLeader(source, 'describe'),
      this.#onLeader(copy, 'describe')
    ])
    const isRelated = from.erasures.names.some(name => into.erasures.names.includes(name))
    if (!isRelated) throw refusal(`${to} is not a copy of ${context}`)
    const cut = await this.#findCut(source, copy, Math.min(from.head, into.head))
    // A context that is switched back to has kept its own deadlines.
    const isRecovered = copy.nameRevision === undefined
    const lastErasure = from.erasures.recentIds[0]
    const report: SwitchOverReport = {
      isRepeated: false,
      keptAs: order.keepAs,
      cut,
      excludedEvents: from.head - cut,
      // An application that still runs may append, and read that, before the source is retired.
      processors: processorsOf(from.head > cut ? source.processors : [], request.processors),
      streams: from.streams
        .filter(({ position, isProcess }) => position > cut && !isProcess)
        .map(({ name, position }) => ({ name, position })),
      processes: into.streams.flatMap(({ name, isProcess }) => (isRecovered && isProcess ? name : [])),
      lacksErasures: lastErasure !== undefined && !into.erasures.recentIds.includes(lastErasure),
      deletesByAge: enablesDeletion(source.metaData)
    }
    if (dryRun) return report
    const consumers = [...report.processors, ...report.streams].map(({ name }) => name)
    if (consumers.length > 0 && !request.consumersReset)
      throw refusal(
        `${formatList([...new Set(consumers)])} may have read beyond the cut. Reset them, and confirm that`
      )
    if (report.processes.length > 0) await this.#onLeader(copy, 'resetProcesses', cut)
    await changes.send({ ...order, arms: !from.isDisarmedCopy })
    await this.#waitUntilFinished(request, source)
    return report
  }

  #find(name: string, errorFor = unknownContextError): ContextRecord {
    checkNotInternal(name)
    const record = this.options.metadata().find(name)
    if (record === undefined) throw errorFor(name)
    return record
  }

  /** Returns the new name of the source, if this switch-over has been ordered already. */
  #findEarlier({ switchOver, switched }: ContextRecord, to: string): string | undefined {
    const copy = this.options.metadata().find(to)
    if (switchOver?.kind === 'retire' && switchOver.copyId === copy?.contextId) return switchOver.keepAs
    return copy === undefined && switched?.from === to ? switched.keptAs : undefined
  }

  #unusedName(stem: string): string {
    let name = stem
    for (let i = 2; isNameTaken(this.options.metadata().snapshot(), name); i++) name = `${stem}-${i}`
    return name
  }

  /** Rejects unless the copy has every member of the source, in the same role. One that is not connected may catch up later. */
  async #requireReplicated(source: ContextRecord, copy: ContextRecord): Promise<void> {
    const { metadata, connected, node: self, clock, reports } = this.options
    const members = metadata().membersOf(source)
    const commands = members
      .filter(
        ({ node, role }) =>
          !metadata()
            .membersOf(copy)
            .some(one => one.node === node && one.role === role)
      )
      .map(({ node, role }) => `"myelin add-node-to-context -c ${copy.name} -n ${node} -r ${role}"`)
    if (commands.length > 0)
      throw refusal(`${copy.name} lacks members of ${source.name}. Run ${formatList(commands)}`)
    const deadlineMs = clock.monotonicMs() + REPLICATED_MS_MAX
    for (;;) {
      const ready = await this.#onLeader(copy, 'members')
      const behind = members
        .filter(({ node, role }) => storesEvents(role) && !ready.includes(node))
        .map(({ node }) => node)
        .filter(node => node === self || connected().includes(node))
      if (behind.length === 0) return
      if (clock.monotonicMs() >= deadlineMs)
        throw new ServerError(
          'AXONIQ-2107',
          `Nothing was changed, because ${copy.name} is still being copied to ${formatList(behind)}. Try again when "myelin contexts" shows no pending change`
        )
      await reports.waitForChange(POLL_MS)
    }
  }

  /**
   * Returns the number of events that both contexts start with, which is at most `head`. A copy keeps the times of its transactions
   * (ADR 70). An event that is deleted or offloaded is old, and counts as shared.
   */
  async #findCut(source: ContextRecord, copy: ContextRecord, head: number): Promise<number> {
    let [low, high] = [0, head]
    // A new copy has no events of its own, so the first probe usually decides.
    for (let count = high; low < high; count = Math.ceil((low + high) / 2)) {
      const [one, other] = await Promise.all(
        [source, copy].map(side => this.#onLeader(side, 'storedAtMs', count - 1))
      )
      if (one === null || other === null || one === other) low = count
      else high = count - 1
    }
    return low
  }

  /** `ordered` is the source as it was before an order that this node may not have applied yet. */
  async #waitUntilFinished({ context, to }: SwitchOverRequest, ordered?: ContextRecord): Promise<void> {
    const { metadata, clock, reports } = this.options
    const deadlineMs = clock.monotonicMs() + FINISHED_MS_MAX
    const isPending = () => {
      const { contextId, nameRevision, switchOver } = this.#find(context)
      return (
        switchOver !== undefined ||
        (contextId === ordered?.contextId && nameRevision === ordered.nameRevision)
      )
    }
    while (isPending()) {
      if (clock.monotonicMs() >= deadlineMs)
        throw new ServerError(
          'AXONIQ-10003',
          `The switch-over of ${context} has not finished yet. It continues once both contexts and _admin have leaders: see "myelin status", and run this command again to wait for it`
        )
      await reports.waitForChange(POLL_MS)
    }
    if (metadata().find(to) !== undefined || this.#find(context).switched?.from !== to)
      throw refusal(`${to} was deleted, or the new name of ${context} was taken, during the switch-over`)
  }

  async #onLeader<Method extends keyof LeaderCalls>(
    { name, contextId, group }: ContextRecord,
    method: Method,
    token = 0
  ): Promise<Awaited<ReturnType<LeaderCalls[Method]>>> {
    const { node, rpc, reports, clock, waitForLeaderMs } = this.options
    const call = { contextId, method, token }
    const deadlineMs = clock.monotonicMs() + waitForLeaderMs
    do {
      const leader = reports.leaderOf(group)
      try {
        if (leader !== undefined)
          return (await (leader === node ? this.#serve(call) : rpc.call(leader, ON_LEADER, call))) as never
      } catch (error) {
        const isLost = error instanceof NodeCallError && error.code === 'AXONIQ-1500'
        if (!isLost && !isLeadershipError(error)) throw error
      }
      await reports.waitForChange(POLL_MS)
    } while (clock.monotonicMs() < deadlineMs)
    throw noRouteError(name, 'leader')
  }

  /** Finds the context by its id, because this node may know it by another name. */
  async #serve({ contextId, method, token }: LeaderCall): Promise<unknown> {
    const { metadata, eventStore, node } = this.options
    const record = metadata().findById(contextId)
    const store = record && eventStore.find(record)
    if (store === undefined)
      throw new ServerError('AXONIQ-1100', `${node} has no running replica of the context`)
    return this.#calls[method](store, token)
  }
}

const NOTHING_TO_CHECK = {
  isRepeated: true,
  processors: [],
  streams: [],
  processes: [],
  lacksErasures: false,
  deletesByAge: false
}

/**
 * Lists every processor that has run in a context. None can be shown to be before the cut: a running one may pass it at any moment, and a
 * stopped one may have got further than its last report.
 */
function processorsOf(
  processors: ContextRecord['processors'] = [],
  connected: SwitchOverReport['processors'] = []
): SwitchOverReport['processors'] {
  const all = [...processors, ...connected].map(({ name, application, position }) => ({
    name,
    application,
    ...(position !== undefined && { position })
  }))
  return [...new Map(all.map(processor => [knownKey(processor), processor])).values()]
}

function unregisteredCopyError(name: string): ServerError {
  return new ServerError(
    'AXONIQ-1302',
    `Context "${name}" does not exist. After "myelin recover-context", create it with "myelin register-context"`
  )
}

function refusal(reason: string): ServerError {
  return new ServerError('AXONIQ-2311', `Nothing was changed, because ${reason}`)
}
