import type { TokenRange } from '../../storage/index.js'

const LISTED_RANGES_MAX = 5

/** Sorts ranges, and merges those that overlap or touch. Beyond `countMax` ranges, the last one is extended to cover the rest. */
export function mergeRanges(
  ranges: readonly TokenRange[],
  countMax = Number.POSITIVE_INFINITY
): TokenRange[] {
  const joined: [number, number][] = []
  for (const [from, to] of ranges.toSorted((a, b) => a[0] - b[0])) {
    const last = joined.at(-1)
    if (last !== undefined && (from <= last[1] || joined.length >= countMax)) last[1] = Math.max(last[1], to)
    else joined.push([from, to])
  }
  return joined
}

/** Returns the portions of `ranges` that are not covered by `removed`. */
export function subtractRanges(ranges: readonly TokenRange[], removed: readonly TokenRange[]): TokenRange[] {
  return removed.reduce<TokenRange[]>(
    (rest, [cutFrom, cutTo]) =>
      rest
        .flatMap(([from, to]): TokenRange[] => [
          [from, Math.min(to, cutFrom)],
          [Math.max(from, cutTo), to]
        ])
        .filter(([from, to]) => from < to),
    [...ranges]
  )
}

export function intersectRanges(a: readonly TokenRange[], b: readonly TokenRange[]): TokenRange[] {
  return subtractRanges(a, subtractRanges(a, b))
}

/** Formats half-open ranges as inclusive ranges for operators, as in "7, 20-29". Lists at most five, followed by the number omitted. */
export function formatRanges(ranges: readonly TokenRange[]): string {
  const joined = mergeRanges(ranges)
  const named = joined
    .slice(0, LISTED_RANGES_MAX)
    .map(([from, to]) => (to - from === 1 ? `${from}` : `${from}-${to - 1}`))
  return (
    named.join(', ') +
    (joined.length > LISTED_RANGES_MAX ? ` and ${joined.length - LISTED_RANGES_MAX} more ranges` : '')
  )
}
