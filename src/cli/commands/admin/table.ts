import type { MembershipJson, Progress } from '../../../api/index.js'

/** Formats rows as a table. A positive width left-aligns a column, a negative width right-aligns it, and 0 adds no padding. */
export function fixedWidthTable(widths: readonly number[], rows: readonly (readonly unknown[])[]): string {
  const cell = (value: unknown, width: number) => {
    // Names may contain control characters, which a terminal would interpret.
    const text = String(value).replace(/\p{Cc}/gu, '_')
    return width < 0 ? text.padStart(-width) : text.padEnd(width)
  }
  return rows.map(row => `${row.map((value, i) => cell(value, widths[i]!)).join(' ')}\n`).join('')
}

/** Like `table`, with a line of headings and the rows sorted by their first cell. `columns` maps each heading to its width. */
export function sortedTable(
  columns: Readonly<Record<string, number>>,
  rows: readonly (readonly unknown[])[]
): string {
  return fixedWidthTable(Object.values(columns), [
    Object.keys(columns),
    ...rows.toSorted(byName(row => String(row[0])))
  ])
}

/** Like `table`, but sizes each column to fit its cells. */
export function autoWidthTable(rows: readonly (readonly unknown[])[]): string {
  const widths = rows[0]!.map(
    (_, i) => 1 + rows.reduce((width, row) => Math.max(width, String(row[i]).length), 0)
  )
  return fixedWidthTable(widths, rows).replace(/ +$/gm, '')
}

/** Formats members as `node-1[PRIMARY],node-2[PRIMARY]`, followed by any pinned leader and any pending membership change. */
export function formatMembers({ roles, pinnedLeader, ...pending }: MembershipJson): string {
  // The order in which the members joined is a matter of chance. List the primaries first, and sort by name.
  const sorted = [...roles].sort(byName(({ node, role }) => `${role === 'PRIMARY' ? 0 : 1}${node}`))
  const listed = sorted.map(({ node, role }) => `${node}[${role}]`).join(',') + formatPin(pinnedLeader)
  if (!pending.changePending) return listed
  const since = new Date(pending.pendingSince ?? 0).toISOString()
  return `${listed} (changing since ${since}${pending.waitsFor ? `, waiting for ${pending.waitsFor}` : ''})`
}

function formatPin(pin: MembershipJson['pinnedLeader']): string {
  if (pin === undefined) return ''
  const until = pin.untilMs === undefined ? '' : ` until ${new Date(pin.untilMs).toISOString()}`
  return ` (leader pinned to ${pin.node}${until})`
}

/** Returns a comparator that sorts entries by the given name. */
export function byName<Entry>(name: (entry: Entry) => string): (one: Entry, other: Entry) => number {
  return (one, other) => (name(one) < name(other) ? -1 : 1)
}

export function formatAge(seconds: number): string {
  if (seconds < 120) return `${seconds} s`
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)} minutes`
  return seconds < 2 * 86_400 ? `${Math.floor(seconds / 3600)} hours` : `${Math.floor(seconds / 86_400)} days`
}

/** Returns the cells of a consumer's columns Behind and Advanced. */
export function timeColumns({
  lagMs,
  advancedAtMs
}: { [Time in 'lagMs' | 'advancedAtMs']?: Progress[Time] | undefined }): string[] {
  const age = (ms: number) => formatAge(Math.max(0, Math.round(ms / 1000)))
  return [
    lagMs === undefined ? '-' : age(lagMs),
    advancedAtMs === undefined ? '-' : `${age(Date.now() - advancedAtMs)} ago`
  ]
}
