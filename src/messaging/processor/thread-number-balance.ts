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

interface Share extends SegmentAssignment {
  readonly segmentIds: number[]
}

/** Returns the moves that balance an event processor. Skips paused instances, because they would not claim any segments. */
export function planSegmentMoves({ instances }: ProcessorStatus): SegmentMove[] {
  return planEvenDistribution(
    instances
      .filter(({ isRunning }) => isRunning)
      .map(({ client, capacity, segments }) => ({
        clientId: client.clientId,
        capacity,
        segmentIds: segments.map(({ segmentId }) => segmentId)
      }))
  )
}

/** Returns the moves that spread the segments across the clients as evenly as their threads allow. */
export function planEvenDistribution(instances: readonly SegmentAssignment[]): SegmentMove[] {
  const shares: Share[] = instances.map(instance => ({ ...instance, segmentIds: [...instance.segmentIds] }))
  const moves: SegmentMove[] = []
  for (let move = nextMove(shares); move !== undefined; move = nextMove(shares)) moves.push(move)
  return moves
}

/** Moves one segment from the most loaded client to the least loaded client. Each move reduces the imbalance, so planning terminates. */
function nextMove(shares: Share[]): SegmentMove | undefined {
  shares.sort(
    (one, other) => one.segmentIds.length - other.segmentIds.length || other.capacity - one.capacity
  )
  for (const source of shares.toReversed()) {
    for (const target of shares) {
      if (!isBetter(source, target)) continue
      const segmentId = source.segmentIds.pop()!
      target.segmentIds.push(segmentId)
      return { segmentId, targetClientId: target.clientId }
    }
  }
  return undefined
}

function isBetter(source: Share, target: Share): boolean {
  const hasCapacity = target.capacity > target.segmentIds.length
  return hasCapacity && target.segmentIds.length + 1 <= source.segmentIds.length - 1
}
