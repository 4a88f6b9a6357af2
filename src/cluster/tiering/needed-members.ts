import type { Member } from '../../consensus/index.js'
import { storesEvents } from '../metadata/records.js'

/** Tokens from the first number up to, but without, the second. */
type TokenRange = readonly [from: number, to: number]

/** Which events a member has on its own disk. */
export interface Holding {
  readonly member: number
  /** Of the desired members. From its answer on, the member drops nothing because of a SECONDARY of an earlier revision. */
  readonly revision: number
  readonly firstToken: number
  /** No member has offloaded an event from this token on. */
  readonly expiredBefore: number
  /** How many transformations the member knows as applied or being applied. It has their changes, in its files or its keys. */
  readonly transformations: number
  readonly ranges: readonly TokenRange[]
}

export interface ReplicaFacts {
  readonly desired: readonly Member[]
  readonly revision: number
  /** Of the members that have answered, the leader among them. */
  readonly holdings: readonly Holding[]
}

/** The members that are to give up their replica, or the duty to keep all of it. */
export function leavers(actual: readonly Member[], desired: readonly Member[]): Member[] {
  return actual.filter(({ id, role }) => {
    const desiredRole = desired.find(member => member.id === id)?.role
    return role === 'SECONDARY' ? desiredRole !== role : storesEvents(role) && desiredRole === undefined
  })
}

/** The events that primaries may drop, counted once for each member that has them. */
export function oldEventsIn(holdings: readonly Holding[]): number {
  const to = Math.max(...holdings.map(({ expiredBefore }) => expiredBefore))
  const ranges = holdings.flatMap(({ ranges }) => ranges)
  return ranges.reduce((sum, [start, end]) => sum + Math.max(0, Math.min(end, to) - start), 0)
}

/**
 * True while the member may have old events that would be lost without it. Events are safe on a SECONDARY that stays, or on all primaries
 * that stay and answer. A silent member is taken to have everything, unless the group needs its removal to confirm appends.
 */
export function isNeeded(leaver: Member, { desired, revision, holdings }: ReplicaFacts): boolean {
  const from = Math.max(...holdings.map(({ firstToken }) => firstToken))
  const to = Math.max(...holdings.map(({ expiredBefore }) => expiredBefore))
  // A member that has missed a transformation may need the rewritten files of the leaver.
  const transformations = Math.max(...holdings.map(holding => holding.transformations))
  const staying = (role: string) =>
    holdings.filter(({ member }) => desired.some(other => other.id === member && other.role === role))
  const own = holdings.find(({ member }) => member === leaver.id)
  if (own === undefined && (leaver.role === 'PRIMARY' || leaver.role === 'ACTIVE_BACKUP')) return false
  const primaries = staying('PRIMARY')
  // A primary that does not know of the change may be about to drop more.
  if (primaries.some(primary => primary.revision !== revision)) return true
  const isSafe = ([start, end]: TokenRange) => {
    const has = (holding: Holding) =>
      holding.revision === revision &&
      holding.transformations === transformations &&
      holding.ranges.some(range => range[0] <= start && end <= range[1])
    return start >= end || staying('SECONDARY').some(has) || (primaries.length > 0 && primaries.every(has))
  }
  const ranges: readonly TokenRange[] = own?.ranges ?? [[from, to]]
  return !ranges.every(([start, end]) => isSafe([Math.max(start, from), Math.min(end, to)]))
}
