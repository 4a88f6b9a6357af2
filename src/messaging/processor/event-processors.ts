import type { Scheduler } from '../../kernel/index.js'
import { ERROR_CODES, ServerError } from '../../wire/index.js'
import type { ConnectedClient } from '../clients/client-registry.js'
import {
  type InstructionOutcome,
  type InstructionRequest,
  withQuoteApart
} from '../platform/instruction-tracker.js'
import type { Platform } from '../platform/platform.js'
import { isSameProcessor, type ProcessorIdentity } from './processor-identity.js'
import { type ClaimedSegment, claimedSegments } from './processor-overview.js'
import type { ProcessorReport, ProcessorReports } from './processor-reports.js'
import { type ProcessorStatus, processorStatuses } from './processor-status.js'
import { planSegmentMoves } from './thread-number-balance.js'

export interface RemoteReports {
  readonly reports: readonly ProcessorReport[]
  /** The nodes that did not respond. */
  readonly silent: readonly string[]
}

/** Provides access to the event processors of clients on other nodes. */
export interface RemoteProcessors {
  /** Collects the reports from all other nodes. */
  reports(): Promise<RemoteReports>
  instruct(
    node: string,
    streamIds: readonly string[],
    request: InstructionRequest
  ): Promise<InstructionOutcome>
}

/** Name of the strategy that spreads segments evenly across clients, limited by each client's number of threads. */
export const THREAD_NUMBER_STRATEGY = 'threadNumber'

/** The load-balancing strategies that the admin APIs list. */
export const BALANCING_STRATEGIES: readonly { readonly name: string; readonly label: string }[] = [
  { name: 'disabled', label: 'Disabled' },
  { name: THREAD_NUMBER_STRATEGY, label: 'Thread Number' }
]

/**
 * Lists and controls the event processors that clients report. Each operation sends instructions to the clients, which do the actual work,
 * and completes when the clients have responded. Operations reject with a `ServerError`.
 */
export class EventProcessors {
  constructor(
    private readonly infos: ProcessorReports,
    private readonly platform: Pick<Platform, 'instruct'>,
    private readonly scheduler: Scheduler,
    /** The event processors on other nodes, or undefined if this node has no peer transport. */
    private readonly others?: RemoteProcessors
  ) {}

  /** Returns the event processors of all contexts and all nodes. */
  async list(): Promise<ProcessorStatus[]> {
    return (await this.gather()).statuses
  }

  /** Like `list`, but also returns the names of the connected nodes that did not respond. */
  async gather(): Promise<{ statuses: ProcessorStatus[]; silent: readonly string[] }> {
    const { reports, silent } = (await this.others?.reports()) ?? { reports: [], silent: [] }
    const statuses = await this.scheduler.call(() =>
      processorStatuses([...this.infos.all(), ...reports], silent)
    )
    return { statuses, silent }
  }

  /** Returns the reports of the clients that are connected to this node. */
  localReports(): Iterable<ProcessorReport> {
    return this.infos.all()
  }

  /** Returns the event processors that these reports show as being in error, each with the first error of a segment. */
  failing(
    reports: Iterable<ProcessorReport>
  ): { context: string; name: string; clientId: string; error: string }[] {
    const found = []
    for (const { client, info } of reports) {
      const error = info.segmentStatus.find(({ errorState }) => errorState !== '')?.errorState ?? ''
      if (info.error || error !== '')
        found.push({ context: client.context, name: info.processorName, clientId: client.clientId, error })
    }
    return [...Map.groupBy(found, ({ context, name }) => `${context}/${name}`).values()].map(same => same[0]!)
  }

  /** Returns the event processors that a component runs. Each status lists all instances, including those in other components. */
  async ofComponent(component: string): Promise<ProcessorStatus[]> {
    const all = await this.list()
    return all.filter(({ instances }) => instances.some(({ client }) => client.componentName === component))
  }

  pause(processor: ProcessorIdentity): Promise<InstructionOutcome> {
    return this.#instructAll(processor, 'pauseEventProcessor')
  }

  start(processor: ProcessorIdentity): Promise<InstructionOutcome> {
    return this.#instructAll(processor, 'startEventProcessor')
  }

  /** Splits the largest segment. Ties go to the highest segment id. */
  async split(processor: ProcessorIdentity): Promise<InstructionOutcome> {
    const status = await this.#get(processor)
    const segment = this.#pick(status, (one, other) => one.onePartOf < other.onePartOf)
    return this.#instruct(clientsOf(status, segment.clientId), {
      $case: 'splitEventProcessorSegment',
      value: { processorName: status.name, segmentIdentifier: segment.segmentId }
    })
  }

  /** Merges the smallest segment with its sibling. First asks all other clients to release the sibling. */
  async merge(processor: ProcessorIdentity): Promise<InstructionOutcome> {
    const status = await this.#get(processor)
    const segment = this.#pick(status, (one, other) => one.onePartOf > other.onePartOf)
    const sibling = segment.segmentId ^ (segment.onePartOf >>> 1)
    const released = await this.#release(status, sibling, segment.clientId)
    const merged = await this.#instruct(clientsOf(status, segment.clientId), {
      $case: 'mergeEventProcessorSegment',
      value: { processorName: status.name, segmentIdentifier: segment.segmentId }
    })
    return released === 'accepted' ? released : merged
  }

  /**
   * Asks all other clients to release a segment so that the target client can claim it. Rejects with AXONIQ-2801 if the target does not run
   * the event processor, and with AXONIQ-2802 if it has no free thread.
   */
  async move(
    processor: ProcessorIdentity,
    segmentId: number,
    targetClientId: string
  ): Promise<InstructionOutcome> {
    const status = await this.#get(processor)
    const targets = status.instances.filter(({ client }) => client.clientId === targetClientId)
    if (targets.length === 0) {
      throw new ServerError('AXONIQ-2801', `Client ${targetClientId} does not run ${describe(status)}.`)
    }
    if (targets.some(({ segments }) => segments.some(segment => segment.segmentId === segmentId)))
      return 'success'
    if (targets.every(({ availableThreads }) => availableThreads < 1)) {
      const message = `Client ${targetClientId} has no free thread for another segment of ${describe(status)}.`
      throw new ServerError('AXONIQ-2802', message)
    }
    return this.#release(status, segmentId, targetClientId)
  }

  /** Rebalances the segments now, one move at a time. Does nothing unless the strategy is `threadNumber`. */
  async balance(processor: ProcessorIdentity, strategy: string): Promise<void> {
    if (strategy !== THREAD_NUMBER_STRATEGY) return
    await this.rebalance(await this.#get(processor))
  }

  /** Like `balance`, based on a current status. */
  async rebalance(status: ProcessorStatus): Promise<void> {
    const { context } = status
    for (const { segmentId, targetClientId } of await this.scheduler.call(
      () => planSegmentMoves(status),
      context
    ))
      await this.scheduler.call(() => this.#release(status, segmentId, targetClientId), context)
  }

  async #instructAll(
    processor: ProcessorIdentity,
    $case: 'pauseEventProcessor' | 'startEventProcessor'
  ): Promise<InstructionOutcome> {
    const status = await this.#get(processor)
    const clients = status.instances.map(({ client }) => client)
    return this.#instruct(clients, { $case, value: { processorName: status.name } })
  }

  #release(
    status: ProcessorStatus,
    segmentIdentifier: number,
    newOwner: string
  ): Promise<InstructionOutcome> {
    const others = status.instances
      .map(({ client }) => client)
      .filter(({ clientId }) => clientId !== newOwner)
    return this.#instruct(others, {
      $case: 'releaseSegment',
      value: { processorName: status.name, segmentIdentifier }
    })
  }

  /** Sends an instruction to each client through the node that the client is connected to. */
  async #instruct(
    clients: readonly ConnectedClient[],
    request: InstructionRequest
  ): Promise<InstructionOutcome> {
    const results = [...Map.groupBy(clients, ({ node }) => node)].map(([node, onNode]) => {
      const streamIds = onNode.map(({ streamId }) => streamId)
      return node === undefined
        ? this.platform.instruct(streamIds, request)
        : this.others!.instruct(node, streamIds, request)
    })
    const outcomes = await Promise.allSettled(results)
    const failure = outcomes.find(outcome => outcome.status === 'rejected')
    if (failure !== undefined)
      throw withQuoteApart(clients.length > 1 ? asPartialFailure(failure.reason) : failure.reason)
    return (await Promise.all(results)).includes('accepted') ? 'accepted' : 'success'
  }

  /** Returns the status of an event processor. Throws if a node did not respond, because clients on that node may have claimed segments. */
  async #get(processor: ProcessorIdentity): Promise<ProcessorStatus> {
    const { statuses, silent } = await this.gather()
    if (silent.length > 0) {
      const message = `No response from ${silent.join(', ')}, whose clients may be running ${describe(processor)}. Nothing was changed. Try again.`
      throw new ServerError('AXONIQ-1500', message)
    }
    const status = statuses.find(status => isSameProcessor(status, processor))
    if (status !== undefined) return status
    throw new ServerError('AXONIQ-2800', `No connected client runs ${describe(processor)}.`)
  }

  /** Returns the claimed segment that ranks first according to `isPreferred`. Ties go to the highest segment id. */
  #pick(
    status: ProcessorStatus,
    isPreferred: (one: ClaimedSegment, other: ClaimedSegment) => boolean
  ): ClaimedSegment {
    let picked: ClaimedSegment | undefined
    for (const segment of claimedSegments(status)) {
      if (picked === undefined || !isPreferred(picked, segment)) picked = segment
    }
    if (picked !== undefined) return picked
    throw new ServerError(
      'AXONIQ-2800',
      `No client has claimed a segment of ${describe(status)}. Start the processor first.`
    )
  }
}

/** A client chooses its error code. One that blames the request would have the audit log say that the other clients did nothing either. */
function asPartialFailure(error: unknown): unknown {
  const isRejection = error instanceof ServerError && ERROR_CODES[error.code].httpStatus < 500
  return isRejection ? new ServerError('AXONIQ-1004', error.message) : error
}

function clientsOf({ instances }: ProcessorStatus, clientId: string): ConnectedClient[] {
  return instances.map(({ client }) => client).filter(client => client.clientId === clientId)
}

function describe({ name, context, tokenStoreIdentifier }: ProcessorIdentity): string {
  const store = tokenStoreIdentifier === '' ? '' : ` with token store ${tokenStoreIdentifier}`
  return `event processor ${name} in context ${context}${store}`
}
