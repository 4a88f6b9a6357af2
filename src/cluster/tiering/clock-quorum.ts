import { formatList } from '../../kernel/index.js'

/** Clocks agree if they differ by at most this much. */
export const CLOCK_TOLERANCE_MS = 60_000
/** The agreed time has jumped if it has moved by more than this against the monotonic clock since it was last read. */
const JUMP_MS_MIN = 1000

/** Bounds of a wall clock, minus this node's monotonic clock. They stay valid while time passes, unless the wall clock is set. */
export interface ClockOffset {
  readonly minMs: number
  readonly maxMs: number
}

export interface ClockReading {
  readonly node: string
  /** Undefined: the node does not answer. */
  readonly offset: ClockOffset | undefined
}

/**
 * The narrowest bounds that contain the clocks of a majority of the nodes. If one of these clocks is right, the bounds contain the true
 * time. Undefined when no majority agrees. `readings`: one for every node of the cluster.
 */
export function agreedOffset(readings: readonly ClockReading[]): ClockOffset | undefined {
  const majority = Math.floor(readings.length / 2) + 1
  const sorted = readings.flatMap(({ offset }) => offset ?? []).sort((a, b) => a.minMs - b.minMs)
  const candidates = sorted.slice(0, Math.max(0, sorted.length - majority + 1)).map(({ minMs }, i) => ({
    minMs,
    maxMs: Math.max(...sorted.slice(i, i + majority).map(({ maxMs }) => maxMs))
  }))
  const [best] = candidates.sort((a, b) => widthMs(a) - widthMs(b))
  return best !== undefined && widthMs(best) <= CLOCK_TOLERANCE_MS ? best : undefined
}

/** Two majorities share a node, so their bounds overlap unless a clock was set, or this machine was suspended. */
export function hasJumped(before: ClockOffset, now: ClockOffset): boolean {
  return Math.abs(distanceMs(before, now)) > JUMP_MS_MIN
}

/** Names the nodes that are silent or disagree with `reference`, for operators. The text is coarse, so that it rarely changes. */
export function describeClocks(readings: readonly ClockReading[], reference: ClockOffset): string {
  return formatList(
    readings.flatMap(({ node, offset }) => {
      if (offset === undefined) return `${node} does not answer`
      const ms = distanceMs(reference, offset)
      if (Math.abs(ms) <= CLOCK_TOLERANCE_MS / 2) return []
      return `${node} is ${roughly(Math.abs(ms))} ${ms > 0 ? 'ahead' : 'behind'}`
    })
  )
}

/** How far `other` is ahead of `one`; negative if it is behind, and 0 if they overlap. */
function distanceMs(one: ClockOffset, other: ClockOffset): number {
  return Math.max(0, other.minMs - one.maxMs) - Math.max(0, one.minMs - other.maxMs)
}

function widthMs({ minMs, maxMs }: ClockOffset): number {
  return maxMs - minMs
}

function roughly(ms: number): string {
  const minutes = Math.round(ms / 60_000)
  if (minutes < 120) return `${minutes} min`
  return minutes < 48 * 60 ? `${Math.round(minutes / 60)} hours` : `${Math.round(minutes / (24 * 60))} days`
}
