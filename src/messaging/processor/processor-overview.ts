import type { ProcessorStatus, SegmentStatus } from './processor-status.js'
import type { ProcessorWarning } from './processor-warning.js'

/** A streaming processor as an operator sees it, with the operations that are possible. */
export interface ProcessorOverview {
  /** Name and token store. */
  readonly fullName: string
  readonly warnings: readonly string[]
  /** Clients that could take another segment. */
  readonly freeThreadInstances: readonly string[]
  /** Claimed segments. */
  readonly activeThreads: number
  readonly canPause: boolean
  readonly canPlay: boolean
  readonly canSplit: boolean
  readonly canMerge: boolean
  /** Sorted by segment. */
  readonly trackers: readonly ClaimedSegment[]
}

export interface ClaimedSegment extends SegmentStatus {
  readonly clientId: string
}

export function processorOverview(status: ProcessorStatus): ProcessorOverview {
  const { name, tokenStoreIdentifier, instances } = status
  const trackers = claimedSegments(status)
  const isSomeRunning = instances.some(({ isRunning }) => isRunning)
  return {
    fullName: tokenStoreIdentifier === '' ? name : `${name}@${tokenStoreIdentifier}`,
    warnings: processorWarnings(status).map(({ message }) => message),
    freeThreadInstances: instances
      .filter(({ segments, capacity }) => segments.length < capacity)
      .map(({ client }) => client.clientId),
    activeThreads: trackers.length,
    canPause: isSomeRunning,
    canPlay: instances.some(({ isRunning }) => !isRunning),
    canSplit: isSomeRunning && status.isStreaming,
    canMerge: isSomeRunning && trackers.some(({ onePartOf }) => onePartOf > 1),
    trackers
  }
}

/** One entry for each client that has claimed a segment, sorted by segment. */
export function claimedSegments({ instances }: ProcessorStatus): ClaimedSegment[] {
  return instances
    .flatMap(({ client, segments }) => segments.map(segment => ({ ...segment, clientId: client.clientId })))
    .sort((one, other) => one.segmentId - other.segmentId)
}

export function processorWarnings(status: ProcessorStatus): ProcessorWarning[] {
  const owners = new Map<number, ClaimedSegment[]>()
  for (const tracker of claimedSegments(status))
    owners.set(tracker.segmentId, [...(owners.get(tracker.segmentId) ?? []), tracker])
  const warnings = status.silentNodes.map<ProcessorWarning>(node => ({
    kind: 'silentNode',
    message: `${node} did not answer: its clients are missing here`
  }))
  let claimed = 0
  for (const [segmentId, claims] of owners) {
    claimed += 1 / Math.max(1, claims[0]!.onePartOf)
    if (claims.length === 1) continue
    const clients = claims.map(({ clientId }) => clientId).join(' and ')
    warnings.push({ kind: 'claimedTwice', message: `Segment ${segmentId} is claimed by ${clients}` })
  }
  if (claimed !== 1) warnings.push({ kind: 'unclaimed', message: 'Not all segments are claimed' })
  return warnings
}
