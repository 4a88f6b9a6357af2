import { groupBy } from '../../kernel/index.js'
import type { EventProcessorInfo } from '../../wire/generated/control.js'
import type { ConnectedClient } from '../clients/client-registry.js'
import { isSharedStore, type ProcessorIdentity } from './processor-identity.js'
import type { ProcessorReport } from './processor-reports.js'
import { leftoversAmong, type SegmentStatus } from './segments.js'

/** The instance of an event processor that runs in one client. */
export interface ProcessorInstance {
  readonly client: ConnectedClient
  readonly isRunning: boolean
  readonly isInError: boolean
  readonly activeThreads: number
  readonly availableThreads: number
  /** The segments that this instance has claimed. */
  readonly segments: readonly SegmentStatus[]
  /** The segments that it still reports in error, although they have a new owner. */
  readonly leftovers: readonly SegmentStatus[]
  /** For how long its reports have shown no sign of a reset, or -1 if that is unknown. */
  readonly steadyMs: number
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
  /** Whether none of its clients may control event processors. */
  readonly isRestricted: boolean
  /** Nodes that did not respond. Their clients are missing from `instances`. */
  readonly silentNodes: readonly string[]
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
  const { client, info, isRestricted = false } = reports[0]!
  const leftovers = leftoversAmong(isSharedStore(info) ? reports.flatMap(one => one.info.segmentStatus) : [])
  return {
    context: client.context,
    name: info.processorName,
    tokenStoreIdentifier: info.tokenStoreIdentifier,
    mode: reports.every(report => report.info.mode === info.mode) ? info.mode : 'Unknown',
    isStreaming: reports.every(report => isStreaming(report.info)),
    loadBalancingStrategy: info.loadBalancingStrategyName,
    instances: reports.map(report => instanceOf(report, leftovers)),
    isRestricted,
    silentNodes
  }
}

/** Older clients do not set `isStreamingProcessor` and report only the mode. */
function isStreaming({ isStreamingProcessor, mode }: EventProcessorInfo): boolean {
  return isStreamingProcessor || mode === 'Tracking'
}

function instanceOf(
  { client, info, steadyMs = -1 }: ProcessorReport,
  leftovers: ReadonlySet<SegmentStatus>
): ProcessorInstance {
  return {
    client,
    isRunning: info.running,
    isInError: info.error,
    activeThreads: info.activeThreads,
    availableThreads: info.availableThreads,
    segments: info.segmentStatus.filter(segment => !leftovers.has(segment)),
    leftovers: info.segmentStatus.filter(segment => leftovers.has(segment)),
    steadyMs,
    capacity: info.availableThreads + info.segmentStatus.length
  }
}
