import type { ProcessorStatus } from './processor-status.js'
import type { ProcessorWarning } from './processor-warning.js'
import type { SegmentStatus } from './segments.js'

const CLAIMANTS_NAMED_MAX = 5

/** An operator's view of a streaming event processor, including which operations are currently available. */
export interface ProcessorOverview {
  /** The name, followed by `@` and the token store identifier if there is one. */
  readonly fullName: string
  readonly warnings: readonly string[]
  /** Ids of the clients that can claim another segment. */
  readonly freeThreadInstances: readonly string[]
  /** Number of claimed segments. */
  readonly activeThreads: number
  readonly canPause: boolean
  readonly canPlay: boolean
  readonly canSplit: boolean
  readonly canMerge: boolean
  /** The claimed segments, sorted by segment id. */
  readonly trackers: readonly ClaimedSegment[]
}

/** A segment, together with the client that has claimed it. */
export interface ClaimedSegment extends SegmentStatus {
  readonly clientId: string
}

/** Summarizes the status of an event processor for operators. */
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

/** Returns one entry per claim, sorted by segment id. A segment that two clients have claimed appears twice. */
export function claimedSegments({ instances }: ProcessorStatus): ClaimedSegment[] {
  return instances
    .flatMap(({ client, segments }) => segments.map(segment => claimOf(segment, client.clientId)))
    .sort((one, other) => one.segmentId - other.segmentId)
}

/** Lists the members, which is several times faster than spreading them. */
function claimOf(
  { segmentId, caughtUp, replaying, onePartOf, tokenPosition, errorState }: SegmentStatus,
  clientId: string
): ClaimedSegment {
  return { segmentId, caughtUp, replaying, onePartOf, tokenPosition, errorState, clientId }
}

/** Returns a warning for unresponsive nodes, for segments with two owners, and for unclaimed segments. */
export function processorWarnings(status: ProcessorStatus): ProcessorWarning[] {
  const owners = Map.groupBy(claimedSegments(status), ({ segmentId }) => segmentId)
  const warnings = status.silentNodes.map<ProcessorWarning>(node => ({
    kind: 'silentNode',
    message: `${node} did not respond, so its clients are not listed`
  }))
  let claimed = 0
  for (const [segmentId, claims] of owners) {
    claimed += 1 / Math.max(1, claims[0]!.onePartOf)
    if (claims.length === 1) continue
    const named = claims.slice(0, CLAIMANTS_NAMED_MAX).map(({ clientId }) => clientId)
    if (claims.length > named.length) named.push(`${claims.length - named.length} more`)
    const clients = named.join(' and ')
    warnings.push({ kind: 'claimedTwice', message: `Segment ${segmentId} is claimed by ${clients}` })
  }
  if (claimed !== 1) warnings.push({ kind: 'unclaimed', message: 'Not all segments are claimed' })
  return warnings
}
