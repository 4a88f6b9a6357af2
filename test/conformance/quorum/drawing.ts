import type { Index, MemberId } from '../../../src/consensus/core/types.js'

/** Draws a bar chart of the voters' acknowledged indexes. A longer bar means a higher index. */
export function drawQuorum(voters: ReadonlySet<MemberId>, known: ReadonlyMap<MemberId, Index>): string {
  const count = voters.size
  if (count === 0) return '<empty majority quorum>'
  const bars = barLengths(voters, known)
  const lines = [...bars.keys()]
    .sort((a, b) => a - b)
    .map(id => {
      const index = known.get(id)
      const bar = bars.get(id)!
      const drawn =
        index === undefined ? `?${' '.repeat(count)}` : `${'x'.repeat(bar)}>${' '.repeat(count - bar)}`
      return `${drawn} ${String(index ?? 0).padStart(5)}    (id=${id.toString(16)})\n`
    })
  return `${' '.repeat(count)}    idx\n${lines.join('')}`
}

/** The length of each bar is the number of voters with a lower index. */
function barLengths(
  voters: ReadonlySet<MemberId>,
  known: ReadonlyMap<MemberId, Index>
): Map<MemberId, number> {
  const indexOf = (id: MemberId) => known.get(id) ?? 0
  const sorted = [...voters].sort((a, b) => indexOf(a) - indexOf(b) || a - b)
  const bars = new Map<MemberId, number>()
  let length = 0
  sorted.forEach((id, i) => {
    if (i > 0 && indexOf(id) > indexOf(sorted[i - 1]!)) length = i
    bars.set(id, length)
  })
  return bars
}
