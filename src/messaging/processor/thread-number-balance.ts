import type { ProcessorStatus } from './processor-status.js'

/** The segments that one client has claimed. */
export interface SegmentAssignment {
  readonly clientId: string
  /** Maximum number of segments that the client can claim. */
  readonly capacity: number
  readonly segmentIds: readonly number[]
}

export interface SegmentMove {
  readonly segmentId: number
  readonly targetClientId: string
}

/** Maximum number of moves in one plan. Each takes a pass over the clients to plan, and a round trip to them to carry out. */
const MOVES_MAX = 1024

interface Share extends SegmentAssignment {
  readonly segmentIds: number[]
}

/** Returns the moves that balance an event processor. Skips paused instances, because they would not claim any segments. */
export function planSegmentMoves({ instances }: ProcessorStatus, movesMax = MOVES_MAX): SegmentMove[] {
  return planEvenDistribution(
    instances
      .filter(({ isRunning }) => isRunning)
      .map(({ client, capacity, segments }) => ({
        clientId: client.clientId,
        capacity,
        segmentIds: segments.map(({ segmentId }) => segmentId)
      })),
    movesMax
  )
}

/** Returns the moves that spread the segments across the clients as evenly as their threads allow. */
export function planEvenDistribution(
  instances: readonly SegmentAssignment[],
  movesMax = MOVES_MAX
): SegmentMove[] {
  const shares: Share[] = instances.map(instance => ({ ...instance, segmentIds: [...instance.segmentIds] }))
  const moves: SegmentMove[] = []
  while (moves.length < movesMax) {
    const move = nextMove(shares)
    if (move === undefined) break
    moves.push(move)
  }
  return moves
}

/** Moves one segment from the most loaded client to the least loaded client. Each move reduces the imbalance, so planning terminates. */
function nextMove(shares: readonly Share[]): SegmentMove | undefined {
  let source: Share | undefined
  let target: Share | undefined
  for (const share of shares) {
    if (source === undefined || compareLoad(share, source) >= 0) source = share
    const hasCapacity = share.capacity > share.segmentIds.length
    if (hasCapacity && (target === undefined || compareLoad(share, target) < 0)) target = share
  }
  if (source === undefined || target === undefined) return undefined
  if (source.segmentIds.length - target.segmentIds.length < 2) return undefined
  const segmentId = source.segmentIds.pop()!
  target.segmentIds.push(segmentId)
  return { segmentId, targetClientId: target.clientId }
}

/** Of two clients with equally many segments, the one with less capacity counts as more loaded. */
function compareLoad(one: Share, other: Share): number {
  return one.segmentIds.length - other.segmentIds.length || other.capacity - one.capacity
}
