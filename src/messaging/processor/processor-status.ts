import { groupBy } from '../../kernel/index.js'
import type { EventProcessorInfo, EventProcessorInfo_SegmentStatus } from '../../wire/generated/control.js'
import type { ConnectedClient } from '../clients/client-registry.js'
import type { ProcessorReport } from './processor-reports.js'

/** Identifies an event processor by its context, name and token store. */
export interface ProcessorIdentity {
  readonly context: string
  readonly name: string
  /** Empty if the event processor has no token store. */
  readonly tokenStoreIdentifier: string
}

export type SegmentStatus = Readonly<EventProcessorInfo_SegmentStatus>

/** The instance of an event processor that runs in one client. */
export interface ProcessorInstance {
  readonly client: ConnectedClient
  readonly isRunning: boolean
  readonly isInError: boolean
  readonly activeThreads: number
  readonly availableThreads: number
  /** The segments that this instance has claimed. */
  readonly segments: readonly SegmentStatus[]
  /** Maximum number of segments that this instance can claim. */
  readonly capacity: number
}

/** The status of an event processor, combined from the reports of all its clients. */
export interface ProcessorStatus extends ProcessorIdentity {
  /** The mode that all clients report, or `Unknown` if they disagree. */
  readonly mode: string
  readonly isStreaming: boolean
  readonly loadBalancingStrategy: string
  readonly instances: readonly ProcessorInstance[]
  /** Nodes that did not respond. Their clients are missing from `instances`. */
  readonly silentNodes: readonly string[]
}

export function isSameProcessor(one: ProcessorIdentity, other: ProcessorIdentity): boolean {
  return (
    one.context === other.context &&
    one.name === other.name &&
    one.tokenStoreIdentifier === other.tokenStoreIdentifier
  )
}

/** Returns a string that is equal for two identities exactly if `isSameProcessor` holds. */
export function processorKey({ context, name, tokenStoreIdentifier }: ProcessorIdentity): string {
  return JSON.stringify([context, name, tokenStoreIdentifier])
}

/** Combines client reports into one status per event processor. */
export function processorStatuses(
  reports: Iterable<ProcessorReport>,
  silentNodes: readonly string[]
): ProcessorStatus[] {
  const groups = groupBy(reports, ({ client, info }) =>
    JSON.stringify([client.context, info.processorName, info.tokenStoreIdentifier])
  )
  return [...groups.values()].map(group => {
    // Any client can claim to run an instance, and would then get segments and instructions. So the reports of clients that may not control
    // processors are ignored if a client that may has reported the same processor.
    const trusted = group.filter(({ isRestricted }) => !isRestricted)
    return statusOf(trusted.length > 0 ? trusted : group, silentNodes)
  })
}

function statusOf(reports: readonly ProcessorReport[], silentNodes: readonly string[]): ProcessorStatus {
  const { client, info } = reports[0]!
  return {
    context: client.context,
    name: info.processorName,
    tokenStoreIdentifier: info.tokenStoreIdentifier,
    mode: reports.every(report => report.info.mode === info.mode) ? info.mode : 'Unknown',
    isStreaming: reports.every(report => isStreaming(report.info)),
    loadBalancingStrategy: info.loadBalancingStrategyName,
    instances: reports.map(instanceOf),
    silentNodes
  }
}

/** Older clients do not set `isStreamingProcessor` and report only the mode. */
function isStreaming({ isStreamingProcessor, mode }: EventProcessorInfo): boolean {
  return isStreamingProcessor || mode === 'Tracking'
}

function instanceOf({ client, info }: ProcessorReport): ProcessorInstance {
  return {
    client,
    isRunning: info.running,
    isInError: info.error,
    activeThreads: info.activeThreads,
    availableThreads: info.availableThreads,
    segments: info.segmentStatus,
    capacity: info.availableThreads + info.segmentStatus.length
  }
}
