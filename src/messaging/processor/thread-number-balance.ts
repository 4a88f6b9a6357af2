import type { ProcessorStatus } from './processor-status.js'

/** One client's share of a processor. */
export interface BalanceInstance {
  readonly clientId: string
  /** Segments that it could own. */
  readonly capacity: number
  readonly segmentIds: readonly number[]
}

export interface SegmentMove {
  readonly segmentId: number
  readonly targetClientId: string
}

interface Share {
  readonly clientId: string
  readonly capacity: number
  readonly segmentIds: number[]
}

/** The moves that balance a processor. Clients in which it is paused are left out: they would claim nothing. */
export function movesOf({ instances }: ProcessorStatus): SegmentMove[] {
  return threadNumberMoves(
    instances
      .filter(({ isRunning }) => isRunning)
      .map(({ client, capacity, segments }) => ({
        clientId: client.clientId,
        capacity,
        segmentIds: segments.map(({ segmentId }) => segmentId)
      }))
  )
}

/** The moves that spread the segments over the clients as evenly as their threads allow. */
export function threadNumberMoves(instances: readonly BalanceInstance[]): SegmentMove[] {
  const shares: Share[] = instances.map(instance => ({ ...instance, segmentIds: [...instance.segmentIds] }))
  const moves: SegmentMove[] = []
  for (let move = nextMove(shares); move !== undefined; move = nextMove(shares)) moves.push(move)
  return moves
}

/** Moves a segment from the client with most to the one with fewest. Every move reduces the difference, so the moves end. */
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
  const hasRoom = target.capacity > target.segmentIds.length
  return hasRoom && target.segmentIds.length + 1 <= source.segmentIds.length - 1
}
