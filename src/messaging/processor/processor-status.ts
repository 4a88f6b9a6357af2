import type { EventProcessorInfo } from '../../wire/generated/control.js'
import { type CallRights, HIDDEN_QUOTE, mayReadQuote } from '../../wire/index.js'
import type { ConnectedClient } from '../clients/client-registry.js'
import { isSharedStore, type ProcessorIdentity } from './processor-identity.js'
import type { ProcessorReport } from './processor-reports.js'
import { isHealthy, leftoversAmong, provenTokenPosition, type SegmentStatus } from './segments.js'

/** The instance of an event processor that runs in one client. */
export interface ProcessorInstance {
  readonly client: ConnectedClient
  readonly isRunning: boolean
  readonly isInError: boolean
  readonly activeThreads: number
  readonly availableThreads: number
  /** The segments that this instance has claimed. */
  readonly segments: readonly SegmentStatus[]
  /** Whether it still reports errors about segments that have a new owner. `isInError` and `segments` leave those out. */
  readonly hasLeftovers: boolean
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

/** Returns a status without the errors of its segments, unless the caller may read the events that they could quote. */
export function statusFor(rights: CallRights, status: ProcessorStatus): ProcessorStatus {
  if (mayReadQuote(rights, status.context)) return status
  const instances = status.instances.map(instance => ({
    ...instance,
    segments: instance.segments.map(segment =>
      segment.errorState ? { ...segment, errorState: HIDDEN_QUOTE } : segment
    )
  }))
  return { ...status, instances }
}

/** Combines client reports into one status per event processor. */
export function processorStatuses(
  reports: Iterable<ProcessorReport>,
  silentNodes: readonly string[]
): ProcessorStatus[] {
  const groups = Map.groupBy(reports, ({ client, info }) =>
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
  const shared = isSharedStore(info) ? reports.flatMap(one => one.info.segmentStatus) : []
  const leftovers = leftoversAmong(shared)
  const isCovered =
    reports.some(one => one.info.error) && provenTokenPosition(shared.filter(isHealthy)) !== undefined
  return {
    context: client.context,
    name: info.processorName,
    tokenStoreIdentifier: info.tokenStoreIdentifier,
    mode: reports.every(report => report.info.mode === info.mode) ? info.mode : 'Unknown',
    isStreaming: reports.every(report => isStreaming(report.info)),
    loadBalancingStrategy: info.loadBalancingStrategyName,
    instances: reports.map(report => instanceOf(report, leftovers, isCovered)),
    isRestricted,
    silentNodes
  }
}

/** Older clients do not set `isStreamingProcessor` and report only the mode. */
function isStreaming({ isStreamingProcessor, mode }: EventProcessorInfo): boolean {
  return isStreamingProcessor || mode === 'Tracking'
}

/** `isCovered` says that all segments have a healthy owner. */
function instanceOf(
  { client, info, steadyMs = -1 }: ProcessorReport,
  leftovers: ReadonlySet<SegmentStatus>,
  isCovered: boolean
): ProcessorInstance {
  const segments = info.segmentStatus.filter(segment => !leftovers.has(segment))
  // A pooled processor clears its error only when it next handles a segment.
  const isErrorLeftover = info.error && info.running && segments.length === 0 && isCovered
  return {
    client,
    isRunning: info.running,
    isInError: info.error && !isErrorLeftover,
    activeThreads: info.activeThreads,
    availableThreads: info.availableThreads,
    segments,
    hasLeftovers: isErrorLeftover || segments.length < info.segmentStatus.length,
    steadyMs,
    capacity: info.availableThreads + info.segmentStatus.length
  }
}
