import type { TokenRange } from '../../../storage/index.js'

const NAMED_MAX = 5

/** Joins ranges that touch. With `countMax`, also the last ones, whatever lies between them. */
export function joinRanges(ranges: readonly TokenRange[], countMax = Number.POSITIVE_INFINITY): TokenRange[] {
  const joined: [number, number][] = []
  for (const [from, to] of ranges.toSorted((a, b) => a[0] - b[0])) {
    const last = joined.at(-1)
    if (last !== undefined && (from <= last[1] || joined.length >= countMax)) last[1] = Math.max(last[1], to)
    else joined.push([from, to])
  }
  return joined
}

/** The parts of `ranges` that none of `removed` covers. */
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

/** For operators, who count inclusively: "7, 20-29". */
export function formatRanges(ranges: readonly TokenRange[]): string {
  const joined = joinRanges(ranges)
  const named = joined
    .slice(0, NAMED_MAX)
    .map(([from, to]) => (to - from === 1 ? `${from}` : `${from}-${to - 1}`))
  return named.join(', ') + (joined.length > NAMED_MAX ? ` and ${joined.length - NAMED_MAX} more ranges` : '')
}
