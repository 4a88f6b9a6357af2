import { formatRanges, mergeRanges, subtractRanges } from '../../eventstore/index.js'
import { formatList } from '../../kernel/index.js'
import type { TokenRange } from '../../storage/index.js'
import { type Advice, advise, onlyIf, step } from './advice.js'
import type { ClusterObservation, ContextObservation, MemberObservation } from './observation.js'
import { type FindingText, formatAdminCommand, formatCommand } from './phrases.js'

/** How many intact replicas remain of a context's corrupt events. */
export interface IntactReplicaCount {
  /** The nodes whose replicas have corrupt events. */
  readonly nodes: readonly string[]
  /** The number of intact, reachable replicas of the worst-affected event. */
  readonly intact: number
  /** The token ranges of the worst-affected events. */
  readonly ranges: readonly TokenRange[]
  /** The number of replicas that the context should have. */
  readonly desired: number
}

export interface ReplicaCount extends Pick<IntactReplicaCount, 'intact' | 'desired'> {
  readonly context: string
}

const MANUAL = 'see docs/how-to/repair-corruption.md'

/** Counts the replicas on which a context's corrupt events are still intact. Returns undefined if no corruption is known. */
export function countIntactReplicas({ members }: ContextObservation): IntactReplicaCount | undefined {
  const replicas = members.filter(isReplica)
  const affected = replicas.filter(({ corrupt }) => corrupt !== undefined)
  if (affected.length === 0) return undefined
  // `byCount[n]` holds the events that are intact on exactly n of the replicas examined so far.
  let byCount = [mergeRanges(affected.flatMap(({ corrupt }) => corrupt!.ranges))]
  for (const replica of replicas.filter(canBeRead)) {
    const lacking = lackingRanges(replica)
    const held = byCount.map(ranges => subtractRanges(ranges, lacking))
    byCount = [...byCount, []].map((ranges, n) => [
      ...subtractRanges(ranges, held[n] ?? []),
      ...(held[n - 1] ?? [])
    ])
  }
  const intact = byCount.findIndex(ranges => ranges.length > 0)
  return {
    nodes: affected.map(({ node }) => node),
    intact,
    ranges: mergeRanges(byCount[intact]!),
    desired: replicas.length
  }
}

/** Counts the replicas that a context should have, and those on which its worst-protected event is intact and reachable. */
export function countReplicas(context: ContextObservation): ReplicaCount {
  const replicas = context.members.filter(isReplica)
  const { intact } = countIntactReplicas(context) ?? { intact: replicas.filter(canBeRead).length }
  return { context: context.context, intact, desired: replicas.length }
}

/** Describes a `corruptEvents` or `eventsUnreadable` finding, which always concerns a single context. */
export function describeCorruption(name: string, facts: ClusterObservation): FindingText {
  const context = facts.contexts.find(({ context }) => context === name)!
  const { nodes, intact, ranges, desired } = countIntactReplicas(context)!
  const events = `${ranges.length === 1 && ranges[0]![1] - ranges[0]![0] === 1 ? 'Event' : 'Events'} ${formatRanges(ranges)} of ${name}`
  const closed = context.members.filter(({ corrupt }) => corrupt?.isClosed).map(({ node }) => node)
  const problem = context.members.find(({ corrupt }) => corrupt?.problem !== undefined)?.corrupt?.problem
  const missing = context.members.filter(({ corrupt }) => corrupt?.isMissing).map(({ node }) => node)
  const others = nodes.filter(node => !missing.includes(node))
  const details = [
    ...(others.length > 0 ? [`Event files on ${formatList(others)} are corrupt`] : []),
    ...(missing.length > 0 ? [`Event files on ${formatList(missing)} are missing`] : []),
    ...(closed.length > 0
      ? [`The context is closed on ${formatList(closed)} until the files are repaired`]
      : []),
    ...(problem === undefined ? [] : [`The last repair attempt failed: ${problem}`])
  ]
  if (intact > 0)
    return {
      title: `${events}: ${intact} of ${desired} replicas are intact`,
      meaning: details.join('. '),
      remedy: advise`The nodes repair their files from the intact replicas automatically. Check the disk of ${formatList(nodes)}, and ${MANUAL}${onlyIf('repairFails', replacementAdvice(context, facts))}`
    }
  // A member cannot supply the corrupt events if it is empty or is still waiting to receive them itself.
  const unavailable = context.members.filter(
    member =>
      isReplica(member) &&
      !canBeRead(member) &&
      (member.state === 'unreachable' || member.state === 'stopped')
  )
  const supplied = context.members.find(({ corrupt }) => corrupt?.supply !== undefined)
  if (supplied !== undefined) details.push(describeSupply(supplied, ranges))
  return {
    title: `${events}: no replica is intact`,
    meaning: [
      ...details,
      ...(closed.length > 0 ? [] : ['Reads of these events fail; other reads are not affected'])
    ].join('. '),
    remedy:
      unavailable.length > 0
        ? `Bring ${formatList(unavailable.map(({ node }) => node))} back online, because the events may be intact there. Otherwise ${MANUAL}`
        : repairAdvice(context, supplied?.node, facts)
  }
}

/** Advises a repair from the newest backup on an affected node. `supplier` is the node that already has some of the events from one. */
function repairAdvice(
  { context, members }: ContextObservation,
  supplier: string | undefined,
  facts: ClusterObservation
): Advice {
  const affected = members
    .flatMap(({ node, corrupt }) => (corrupt === undefined ? [] : [{ node, ...corrupt }]))
    .sort((a, b) => (b.backup?.takenAtMs ?? 0) - (a.backup?.takenAtMs ?? 0))
  const { node, backup, supply } = affected.find(({ node }) => node === supplier) ?? affected[0]!
  const repair = (...options: string[]) => formatCommand(['repair', '-c', context, ...options], node, facts)
  const steps =
    backup === undefined || supply?.folders.includes(backup.directory)
      ? step(
          `Put a backup or another node's old directory on ${node}, and add --from with its path to "${repair()}"`,
          ...repair().actions.map(action => ({ ...action, missingOption: '--from' }))
        )
      : advise`Repair the events from the last backup of ${node} with "${repair('--from', backup.directory)}". If that lacks some of them, repeat it with another backup, or with another node's old directory`
  const which = supplier === undefined ? '' : ' of the events that were not found in any directory'
  return advise`${steps}. If there is no such source, accept the loss${which}: ${onlyIf('noSource', repair('--accept-loss'))}`
}

/**
 * Advises replacing a closed replica whose repair keeps failing. A closed replica does not follow the log, so it may be requesting events
 * that the other members have since transformed or deleted.
 */
function replacementAdvice(
  { context, leader, members }: ContextObservation,
  facts: ClusterObservation
): string | Advice {
  const stuck = members.find(({ corrupt }) => corrupt?.isClosed && corrupt.problem !== undefined)
  if (stuck === undefined || leader === null) return ''
  const target = ['-c', context, '-n', stuck.node]
  const remove = formatAdminCommand(['delete-node-from-context', ...target], facts)
  const add = formatAdminCommand(['add-node-to-context', ...target, '-r', stuck.role], facts)
  return advise`. If the repair keeps failing on ${stuck.node} although all members are reachable, the other members have transformed or deleted these events. In that case, replace the replica. To do so, run "${remove}", and then: ${add}`
}

function describeSupply({ node, corrupt }: MemberObservation, unreadable: readonly TokenRange[]): string {
  const { folders, ranges } = corrupt!.supply!
  const lacking = subtractRanges(unreadable, ranges)
  const has = `Tokens ${formatRanges(ranges)} are available in ${formatList(folders)} on ${node}`
  return `${has}${lacking.length > 0 ? `; ${formatRanges(lacking)} are not available` : ''}. Leave those files in place, because --accept-loss recovers the events from them`
}

function isReplica({ role }: MemberObservation): boolean {
  return role !== 'MESSAGING_ONLY'
}

/** Returns the token ranges that a replica does not have intact on its own disk. */
export function lackingRanges({ corrupt, offloadedBefore = 0 }: MemberObservation): TokenRange[] {
  return [...(corrupt?.ranges ?? []), [0, offloadedBefore]]
}

/** Returns whether a replica can serve as a repair source. This includes a replica that is closed because of corruption. */
export function canBeRead({ state, corrupt }: MemberObservation): boolean {
  return corrupt !== undefined || state === 'healthy' || state === 'lagging' || state === 'diskFull'
}
