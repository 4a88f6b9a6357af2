/** The wording of a comparison, which the command line, the dashboard and the node's errors share. */
import type { EventSelection, QuarantineComparison } from './quarantine.js'

const LISTED_RANGES_MAX = 5

/** Returns the number of events that a purge may destroy for good. */
export function countAtRisk({ unique, unknown }: QuarantineComparison): number {
  return unique.events + unknown.events
}

/** Returns the `lossMax` with which a purge accepts what this comparison shows, and no more. Without a comparison, it accepts any loss. */
export function lossMaxOf(comparison: QuarantineComparison | undefined): number {
  return comparison === undefined ? Number.MAX_SAFE_INTEGER : countAtRisk(comparison)
}

/** Returns whether members are known to have every event of the entry. */
export function isRedundant(comparison: QuarantineComparison | undefined): boolean {
  return comparison !== undefined && countAtRisk(comparison) === 0 && !comparison.isCorrupt
}

/** Says which events of an entry no member has, in lower case and without a final period. */
export function describeComparison(comparison: QuarantineComparison | undefined): string {
  if (comparison === undefined)
    return 'cannot tell which events no member has: the node is still comparing them, has logged a read error, or runs an earlier release'
  if (isRedundant(comparison)) return 'the members have all of its events'
  const { unique, unknown, notes } = comparison
  const findings = [
    ...(unique.events > 0 ? [`no member has ${describeSelection(unique)}`] : []),
    ...(unknown.events > 0 ? [`cannot tell whether a member has ${describeSelection(unknown)}`] : [])
  ]
  const summary = findings.join(', and ') || 'cannot tell whether the members have all of its events'
  return notes.length === 0 ? summary : `${summary}: ${notes.join('; ')}`
}

/** Says what a purge destroys, as in "3 events that no member has". */
export function describeLoss(comparison: QuarantineComparison | undefined): string {
  if (comparison === undefined) return 'an unknown number of events that no member has'
  const { unique, unknown, isCorrupt } = comparison
  const losses = [
    ...(unique.events > 0 ? [`${formatEvents(unique.events)} that no member has`] : []),
    ...(unknown.events > 0 ? [`${formatEvents(unknown.events)} that the members may lack`] : []),
    ...(isCorrupt ? ['corrupt data that could not be compared'] : [])
  ]
  return losses.join(', and ') || 'no event that the members lack'
}

function describeSelection({ events, tokens }: EventSelection): string {
  const listed = tokens
    .slice(0, LISTED_RANGES_MAX)
    .map(({ first, last }) => (first === last ? `${first}` : `${first} to ${last}`))
  const more = tokens.length > LISTED_RANGES_MAX ? ', and more' : ''
  return `${events} of its events (${events === 1 ? 'token' : 'tokens'} ${listed.join(', ')}${more})`
}

function formatEvents(count: number): string {
  return count === 1 ? '1 event' : `${count} events`
}
