import { formatRanges, joinRanges, subtractRanges } from '../../eventstore/index.js'
import { formatList } from '../../kernel/index.js'
import type { TokenRange } from '../../storage/index.js'
import type { ClusterFacts, ContextFacts, MemberFacts } from './facts.js'
import { urlOf } from './node-url.js'
import type { Finding } from './report.js'

/** The events of a context that some replica has corrupt. */
export interface IntactCount {
  /** The members with corrupt events. */
  readonly nodes: readonly string[]
  /** The lowest number of intact replicas that any of these events has on the nodes that answer. */
  readonly intact: number
  /** The events that have only so many. */
  readonly ranges: readonly TokenRange[]
  /** The replicas that the context should have. */
  readonly desired: number
}

const MANUAL = 'see "Corruption" in docs/operations.md'

/** Undefined when no replica is known to be corrupt. */
export function countIntact({ members }: ContextFacts): IntactCount | undefined {
  const replicas = members.filter(isReplica)
  const affected = replicas.filter(({ corrupt }) => corrupt !== undefined)
  if (affected.length === 0) return undefined
  // Element n holds the events that are intact on exactly n of the replicas so far.
  let byCount = [joinRanges(affected.flatMap(({ corrupt }) => corrupt!.ranges))]
  for (const replica of replicas.filter(canBeRead)) {
    const lacking: TokenRange[] = [...(replica.corrupt?.ranges ?? []), [0, replica.offloadedBefore ?? 0]]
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
    ranges: joinRanges(byCount[intact]!),
    desired: replicas.length
  }
}

/** The texts of a finding of kind `corruptEvents` or `eventsUnreadable`. It is about one context. */
export function corruptionTexts(
  name: string,
  facts: ClusterFacts
): Pick<Finding, 'title' | 'meaning' | 'remedy'> {
  const context = facts.contexts.find(({ context }) => context === name)!
  const { nodes, intact, ranges, desired } = countIntact(context)!
  const events = `${ranges.length === 1 && ranges[0]![1] - ranges[0]![0] === 1 ? 'Event' : 'Events'} ${formatRanges(ranges)} of ${name}`
  const closed = context.members.filter(({ corrupt }) => corrupt?.isClosed).map(({ node }) => node)
  const problem = context.members.find(({ corrupt }) => corrupt?.problem !== undefined)?.corrupt?.problem
  const missing = context.members.filter(({ corrupt }) => corrupt?.isMissing).map(({ node }) => node)
  const others = nodes.filter(node => !missing.includes(node))
  const details = [
    ...(others.length > 0 ? [`The files of ${formatList(others)} are corrupt`] : []),
    ...(missing.length > 0 ? [`Event files of ${formatList(missing)} are missing`] : []),
    ...(closed.length > 0 ? [`The context is closed on ${formatList(closed)} until they are repaired`] : []),
    ...(problem === undefined ? [] : [`The last repair has failed: ${problem}`])
  ]
  if (intact > 0)
    return {
      title: `${events}: ${intact} of ${desired} replicas are intact`,
      meaning: details.join('. '),
      remedy: `Wait: the nodes repair their files from the intact replicas. Check the disk of ${formatList(nodes)}, and ${MANUAL}${replacementAdvice(context)}`
    }
  // A member that is empty, or still waits for these very events, has nothing to give.
  const away = context.members.filter(
    member =>
      isReplica(member) && !canBeRead(member) && (member.state === 'silent' || member.state === 'stopped')
  )
  const supplied = context.members.find(({ corrupt }) => corrupt?.supply !== undefined)
  if (supplied !== undefined) details.push(describeSupply(supplied, ranges))
  const node = facts.nodes.find(other => other.name === (supplied?.node ?? nodes[0]))
  const server = node === undefined ? '' : ` -S ${urlOf(node, facts)}`
  const command = `myelin repair -c ${name}${server}`
  return {
    title: `${events}: no replica is intact`,
    meaning: [...details, ...(closed.length > 0 ? [] : ['Reads of these events fail; all others work'])].join(
      '. '
    ),
    remedy:
      away.length > 0
        ? `Bring ${formatList(away.map(({ node }) => node))} back, which may have them intact. Otherwise ${MANUAL}`
        : `Repair them from a backup, or from the old directory of another node: ${command} --from FOLDER. If there is none, give ${supplied ? 'up those that no folder has' : 'them up'}: ${command} --accept-loss`
  }
}

/** A closed replica follows no log, so it may wait for content that the others have transformed or deleted since. */
function replacementAdvice({ context, leader, members }: ContextFacts): string {
  const stuck = members.find(({ corrupt }) => corrupt?.isClosed && corrupt.problem !== undefined)
  if (stuck === undefined || leader === null) return ''
  const target = `-c ${context} -n ${stuck.node}`
  return `. If the repair keeps failing on ${stuck.node} while all members answer, they have transformed or deleted these events. Then replace that replica: myelin delete-node-from-context ${target}, and myelin add-node-to-context ${target} -r ${stuck.role}`
}

function describeSupply({ node, corrupt }: MemberFacts, unreadable: readonly TokenRange[]): string {
  const { folders, ranges } = corrupt!.supply!
  const lacking = subtractRanges(unreadable, ranges)
  const has = `Tokens ${formatRanges(ranges)} are in ${formatList(folders)} on ${node}`
  return `${has}${lacking.length > 0 ? `; ${formatRanges(lacking)} are not` : ''}. Leave that in place: --accept-loss takes them from there`
}

function isReplica({ role }: MemberFacts): boolean {
  return role !== 'MESSAGING_ONLY'
}

/** A replica that corruption keeps closed still gives its records to the others. */
function canBeRead({ state, corrupt }: MemberFacts): boolean {
  return corrupt !== undefined || state === 'works' || state === 'late' || state === 'full'
}
