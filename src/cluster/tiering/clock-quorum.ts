import { formatList } from '../../kernel/index.js'

/** Two clocks are considered to agree if they differ by at most this much. */
export const CLOCK_TOLERANCE_MS = 60_000
/** The agreed time has jumped if its offset from the monotonic clock changes by more than this between two readings. */
const JUMP_MS_MIN = 1000
/** A clock that gains or loses at most this fraction of the time is being slewed, not stepped. By default, chrony slews by up to 1/12. */
export const SLEW_RATE_MAX = 1 / 8

/** Bounds on the offset of a wall clock from this node's monotonic clock. They hold at the time of the reading. */
export interface ClockOffset {
  readonly minMs: number
  readonly maxMs: number
}

/** A measurement of one node's wall clock. */
export interface ClockReading {
  readonly node: string
  /** Undefined if the node did not respond. */
  readonly offset: ClockOffset | undefined
}

/**
 * Returns the narrowest interval that contains the clocks of a majority of the nodes, or undefined if no majority agrees. If at least one
 * of those clocks is correct, the interval contains the true time. `readings` must have one entry for every node in the cluster.
 */
export function majorityClockOffset(readings: readonly ClockReading[]): ClockOffset | undefined {
  const majority = Math.floor(readings.length / 2) + 1
  const sorted = readings.flatMap(({ offset }) => offset ?? []).sort((a, b) => a.minMs - b.minMs)
  const candidates = sorted.slice(0, Math.max(0, sorted.length - majority + 1)).map(({ minMs }, i) => ({
    minMs,
    maxMs: Math.max(...sorted.slice(i, i + majority).map(({ maxMs }) => maxMs))
  }))
  const [best] = candidates.sort((a, b) => widthMs(a) - widthMs(b))
  return best !== undefined && widthMs(best) <= CLOCK_TOLERANCE_MS ? best : undefined
}

/**
 * Returns whether the agreed time has jumped between two readings that are `elapsedMs` apart. Any two majorities share a node, so the two
 * intervals overlap unless a clock was stepped or slewed, or this machine was suspended.
 */
export function hasClockJumped(before: ClockOffset, now: ClockOffset, elapsedMs: number): boolean {
  const slewMs = Math.min(elapsedMs * SLEW_RATE_MAX, CLOCK_TOLERANCE_MS)
  return Math.abs(distanceMs(before, now)) > Math.max(JUMP_MS_MIN, slewMs)
}

/** Describes the nodes that are unreachable or whose clocks differ from `reference`. Skews are rounded to keep the text stable. */
export function describeClocks(readings: readonly ClockReading[], reference: ClockOffset): string {
  return formatList(
    readings.flatMap(({ node, offset }) => {
      if (offset === undefined) return `${node} is unreachable`
      const ms = distanceMs(reference, offset)
      if (Math.abs(ms) <= CLOCK_TOLERANCE_MS / 2) return []
      return `${node} is ${formatDuration(Math.abs(ms))} ${ms > 0 ? 'ahead' : 'behind'}`
    })
  )
}

/** Returns how far `other` is ahead of `one`: negative if it is behind, and 0 if the intervals overlap. */
function distanceMs(one: ClockOffset, other: ClockOffset): number {
  return Math.max(0, other.minMs - one.maxMs) - Math.max(0, one.minMs - other.maxMs)
}

function widthMs({ minMs, maxMs }: ClockOffset): number {
  return maxMs - minMs
}

function formatDuration(ms: number): string {
  const minutes = Math.round(ms / 60_000)
  if (minutes < 120) return `${minutes} min`
  return minutes < 48 * 60 ? `${Math.round(minutes / 60)} hours` : `${Math.round(minutes / (24 * 60))} days`
}
