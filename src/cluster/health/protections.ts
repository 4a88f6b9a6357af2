import { formatList } from '../../kernel/index.js'
import {
  FAILURE_TOLERANCE_PROPERTY,
  failureTolerance,
  findIneffectiveProperty
} from '../metadata/context-properties.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import { isBackupRole } from '../metadata/records.js'
import { advise, onlyIf } from './advice.js'
import type { FindingKind } from './finding-kinds.js'
import type { ClusterObservation, ContextObservation } from './observation.js'
import { type FindingText, findNode, formatAdminCommand } from './phrases.js'

/**
 * A protection that is not in force in a context, although no node may have failed. The texts name no context, so that contexts with the
 * same lapse share a finding.
 */
export interface Lapse extends FindingText {
  readonly kind: FindingKind
  readonly context: string
  /** The arguments of the `myelin` command that ends the remedy. */
  readonly command: readonly string[]
  /** Whether the command needs a person's decision, for example because it gives up the protection instead of restoring it. */
  readonly isOptional?: boolean
  readonly remedy: string
}

type Check = (context: ContextObservation) => Omit<Lapse, 'context'> | undefined

const MIN_ACTIVE_BACKUPS = 'axoniq.axonserver.replication.min-active-backups'
/** By default, no context needs to survive more. That takes five primaries, and each further one slows down appends. */
const EXPECTED_FAILURES_MAX = 2

/** Compares what protects each context with what the operator has configured, or with what the cluster could offer. */
export function findLapses(facts: ClusterObservation): Lapse[] {
  const candidates = findPrimaryCandidates(facts)
  const hasActiveBackups = facts.contexts.some(context => nodesAs('ACTIVE_BACKUP', context).length > 0)
  const checks: Check[] = [
    context => checkReplicas(context, candidates, facts) ?? checkOffloadedReplicas(context, candidates),
    context => checkActiveBackups(context, hasActiveBackups),
    context => checkBackupSchedule(context, facts),
    context => checkPlannedNodes(context, facts),
    checkProperties
  ]
  return facts.contexts.flatMap(one =>
    checks.flatMap(check => check(one) ?? []).map(lapse => ({ ...lapse, context: one.context }))
  )
}

/** Describes a lapse that these contexts share. Its command is that of the first one. */
export function describeLapse(
  { title, meaning, remedy, command, isOptional }: Lapse,
  contexts: readonly string[],
  facts: ClusterObservation
): FindingText {
  const others = contexts.length > 1 && command.includes('-c') ? '. Repeat it for each context' : ''
  return {
    title: `${title} in ${formatList(contexts)}`,
    meaning,
    remedy: advise`${remedy}${others}: ${onlyIf(isOptional ? 'chosen' : undefined, formatAdminCommand(command, facts))}`
  }
}

/** Returns the nodes that could be primaries of any context. A node that has only other roles has been set aside for those. */
function findPrimaryCandidates({ nodes, contexts }: ClusterObservation): string[] {
  const members = new Set(contexts.flatMap(({ members }) => members.map(({ node }) => node)))
  const primaries = new Set(contexts.flatMap(context => nodesAs('PRIMARY', context)))
  return nodes
    .filter(({ name, role }) => role === undefined && (primaries.has(name) || !members.has(name)))
    .map(({ name }) => name)
}

/** Judges the desired members. One that is down, or still catching up, has a finding of its own. */
function checkReplicas(
  facts: ContextObservation,
  candidates: readonly string[],
  cluster: ClusterObservation
): ReturnType<Check> {
  const { context, members, properties = {} } = facts
  const primaries = nodesAs('PRIMARY', facts)
  const spare = candidates.filter(node => !primaries.includes(node))
  const survives = toleranceOf(primaries.length)
  const configured = failureTolerance(properties)
  const expected = configured ?? expectedOf(primaries.length + spare.length)
  // Every node replicates `_admin`.
  const isOnlyCopy =
    context !== ADMIN_CONTEXT &&
    members.filter(one => one.role !== 'MESSAGING_ONLY' && !one.isDeparting).length === 1
  // Two nodes cannot keep a context available, but they can keep its events.
  const lacksCopy = isOnlyCopy && configured === undefined && spare.length > 0
  if (survives >= expected && !lacksCopy) return undefined
  const role = survives < expected ? 'PRIMARY' : 'PASSIVE_BACKUP'
  const needed = role === 'PRIMARY' ? 2 * expected + 1 : 2
  const risk = isOnlyCopy
    ? `The only replica is on ${primaries[0]}, and its events would be lost with that disk`
    : `With its primaries on ${formatList(primaries)}, a context survives ${formatFailures(survives)}`
  const possible =
    configured === undefined
      ? `The cluster has enough nodes for ${needed} replicas`
      : `${FAILURE_TOLERANCE_PROPERTY}=${configured} calls for ${needed} primaries`
  const lapse = {
    kind: 'redundancyLow',
    title: 'Redundancy is low',
    meaning: `${risk}. ${possible}`
  } as const
  if (spare.length === 0) return { ...lapse, ...acceptance('Add nodes to the cluster', context, survives) }
  const isAway = (node: string) => !findNode(node, cluster)?.connected
  const added = spare
    .toSorted((a, b) => Number(isAway(a)) - Number(isAway(b)))
    .slice(0, needed - primaries.length)
  const away = added.filter(isAway)
  // Growing only halfway is worse than waiting: a context with two primaries stops if either fails.
  const first = away.length === 0 ? '' : `start ${formatList(away)}, and then `
  return {
    ...lapse,
    remedy: `To accept this risk, set the context property ${FAILURE_TOLERANCE_PROPERTY}=${survives}. Otherwise ${first}add ${formatList(added)} as ${role}`,
    isOptional: away.length > 0,
    command: ['add-node-to-context', '-c', context, '-n', added[0]!, '-r', role]
  }
}

/** However many primaries a context has, the events that they have offloaded are only on its secondaries and backups. */
function checkOffloadedReplicas(facts: ContextObservation, candidates: readonly string[]): ReturnType<Check> {
  const { context, members, properties = {} } = facts
  if (nodesAs('SECONDARY', facts).length === 0 || members.every(one => one.offloadedBefore === undefined))
    return undefined
  // A new member fetches the offloaded events only after it has taken up its role.
  const holders = members
    .filter(one => (one.role === 'SECONDARY' || isBackupRole(one.role)) && one.offloadedBefore === undefined)
    .map(({ node }) => node)
  // Events that no member has are reported as missing.
  if (holders.length === 0) return undefined
  const survives = holders.length - 1
  const primaries = new Set([...candidates, ...nodesAs('PRIMARY', facts)])
  if (survives >= (failureTolerance(properties) ?? expectedOf(primaries.size))) return undefined
  return {
    kind: 'redundancyLow',
    title: 'The redundancy of offloaded events is low',
    meaning: `They are only on ${formatList(holders)}, so they survive ${formatFailures(survives)}`,
    ...acceptance(
      'Add another SECONDARY or a backup node, and wait until it has fetched them',
      context,
      survives
    )
  }
}

/** Judges the number of backups that the leader really waits for, whatever has lowered it. */
function checkActiveBackups(facts: ContextObservation, hasActiveBackups: boolean): ReturnType<Check> {
  const { context, backupsNeeded, minActiveBackups } = facts
  if (minActiveBackups === undefined || context === ADMIN_CONTEXT) return undefined
  const backups = nodesAs('ACTIVE_BACKUP', facts)
  // A context may do without active backups. But if all do, raising the property from its default of 1 has protected nothing.
  if (backups.length === 0 && (hasActiveBackups || minActiveBackups <= 1)) return undefined
  const expected = Math.max(minActiveBackups, 1)
  if (backupsNeeded >= expected) return undefined
  const joining = backups.filter(node => facts.gate?.some(member => member.node === node) === false)
  const remedy =
    backups.length < expected
      ? `Make ${expected} nodes an ACTIVE_BACKUP. Or accept this risk, and lower ${MIN_ACTIVE_BACKUPS} on all nodes`
      : joining.length > 0
        ? `Keep ${formatList(joining)} running. An active backup counts once it has all events`
        : `Unless a backup is being replaced, set ${MIN_ACTIVE_BACKUPS}=${expected} on all primaries`
  return {
    kind: 'backupNotEnforced',
    title: 'Appends are acknowledged by too few active backups',
    meaning: `The leader waits for ${backupsNeeded} instead of ${expected}, so the newest events may be lost with the primaries`,
    remedy: `${remedy}. To see the members and their progress`,
    command: ['contexts']
  }
}

/** A scheduled backup has only the contexts of its node. A node that has not reported whether it has a schedule may have one. */
function checkBackupSchedule(
  { context, members }: ContextObservation,
  { nodes }: ClusterObservation
): ReturnType<Check> {
  // A backup-only node that lacks a context is reported with or without a schedule.
  const scheduled = nodes.find(({ role, hasBackupSchedule }) => hasBackupSchedule && !isBackupRole(role))
  if (scheduled === undefined || context === ADMIN_CONTEXT) return undefined
  const stores = (name: string) =>
    members.some(({ node, role }) => node === name && role !== 'MESSAGING_ONLY')
  if (nodes.some(({ name, hasBackupSchedule = true }) => hasBackupSchedule && stores(name))) return undefined
  return {
    kind: 'backupLacksContext',
    title: 'Scheduled backups do not cover the events',
    meaning:
      'A backup has only the contexts that its node stores, and no node with a schedule stores these events',
    remedy: `Set myelin.backup.schedule on a node that stores them, or add ${scheduled.name} as PASSIVE_BACKUP`,
    command: ['add-node-to-context', '-c', context, '-n', scheduled.name, '-r', 'PASSIVE_BACKUP']
  }
}

function checkPlannedNodes(
  { planned }: ContextObservation,
  { nodes }: ClusterObservation
): ReturnType<Check> {
  // A node may have been renamed to a planned name. The remedy would remove it from the cluster.
  const first = planned?.find(({ node }) => !nodes.some(({ name }) => name === node))
  if (first === undefined) return undefined
  return {
    kind: 'nodeSilent',
    title: `${first.node} has not taken up its role ${first.role}`,
    meaning: 'The cluster template or the restored backup gives it that role, but the node has not joined',
    remedy: `Start ${first.node}, or see its log for why it cannot join. To do without it`,
    isOptional: true,
    command: ['unregister-node', '-n', first.node]
  }
}

function checkProperties(facts: ContextObservation): ReturnType<Check> {
  const found = findIneffectiveProperty(facts.properties ?? {}, nodesAs('SECONDARY', facts).length > 0)
  if (found === undefined) return undefined
  return {
    kind: 'propertyIneffective',
    title: `The property ${found.key} has no effect`,
    meaning: found.reason,
    remedy: `${found.remedy}. To do without the property, unset it`,
    isOptional: true,
    command: ['update-context', '-c', facts.context, '-prop', `${found.key}=`]
  }
}

function acceptance(
  alternative: string,
  context: string,
  failures: number
): Pick<Lapse, 'remedy' | 'command' | 'isOptional'> {
  return {
    remedy: `${alternative}, or accept this risk`,
    isOptional: true,
    command: ['update-context', '-c', context, '-prop', `${FAILURE_TOLERANCE_PROPERTY}=${failures}`]
  }
}

/** Returns how many of these primaries may fail without the loss of the quorum. */
function toleranceOf(primaries: number): number {
  return Math.max(0, Math.floor((primaries - 1) / 2))
}

/** Returns how many failures a context should survive if this many nodes could be its primaries. */
function expectedOf(candidates: number): number {
  return Math.min(toleranceOf(candidates), EXPECTED_FAILURES_MAX)
}

function formatFailures(count: number): string {
  return count === 0 ? 'no node failure' : `only ${count} node ${count === 1 ? 'failure' : 'failures'}`
}

function nodesAs(role: string, { members }: ContextObservation): string[] {
  return members.filter(member => member.role === role && !member.isDeparting).map(({ node }) => node)
}
