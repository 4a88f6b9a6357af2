import { type FindingKind, formatList, groupBy } from '../../kernel/index.js'
import type { ProblemReport } from '../rpc/protocol.js'
import { formatCommand, withVerification } from './commands.js'
import type { ClusterObservation } from './observation.js'
import type { HealthProblem } from './problems.js'
import type { Finding } from './report.js'

/** A problem of a health component, with the nodes that report it. */
export interface ComponentProblem extends ProblemReport {
  /** Identifies the problem over time. */
  readonly key: string
  readonly nodes: readonly string[]
}

/** The kinds of problem that add nothing once the cluster reports the given, more specific kind about the same node. */
const SUPERSEDED_BY: Readonly<Record<string, FindingKind>> = {
  diskSpaceLow: 'disksFull',
  directoryUnreadable: 'storageFailed'
}

/** Returns the problems of all nodes' health components, except the symptoms of one of the cluster's own problems, `causes`. */
export function findComponentProblems(
  { node: self, nodes }: ClusterObservation,
  causes: readonly HealthProblem[]
): ComponentProblem[] {
  const contexts = new Set(causes.map(({ context }) => context))
  const affected = new Set(causes.flatMap(({ nodes }) => nodes))
  const isExplained = ({ symptomOf, context }: ProblemReport, node: string) =>
    symptomOf !== undefined &&
    (affected.has(symptomOf.node ?? node) || (context !== undefined && contexts.has(context)))
  const isSuperseded = ({ kind }: ProblemReport, node: string) =>
    kind in SUPERSEDED_BY &&
    causes.some(cause => cause.kind === SUPERSEDED_BY[kind] && cause.nodes.includes(node))
  // Replicas differ slightly in size, so one may be at the quota while another is only close to it.
  const atQuota = new Set(
    nodes.flatMap(({ problems = [] }) =>
      problems.filter(({ kind }) => kind === 'quotaReached').map(({ context }) => context)
    )
  )
  const reports = nodes.flatMap(({ name, problems = [] }) =>
    problems
      .filter(problem => !isExplained(problem, name) && !isSuperseded(problem, name))
      .filter(({ kind, context }) => kind !== 'quotaNearlyReached' || !atQuota.has(context))
      .map(problem => ({ node: name, problem }))
  )
  const byKey = groupBy(reports, ({ node, problem: { component, kind, context, text, isClusterWide } }) =>
    JSON.stringify([component, kind, context, text?.title, isClusterWide ? null : node])
  )
  // A command may be valid only on the node that reported it, so the text must come from the node to which the command goes.
  const rank = ({ node, problem }: (typeof reports)[number]) =>
    2 * Number(problem.text?.commandNode !== undefined) + Number(node === self)
  return [...byKey].map(([key, same]) => ({
    ...same.reduce((best, other) => (rank(other) > rank(best) ? other : best)).problem,
    key,
    nodes: [...new Set(same.map(({ node }) => node))]
  }))
}

/** Turns the problem of a health component into a finding. */
export function describeComponentProblem(
  problem: ComponentProblem,
  facts: ClusterObservation
): Omit<Finding, 'since'> {
  const { component, kind, severity, context, nodes, omitted, isClusterWide } = problem
  const { title, meaning, remedy, command, commandNode } = problem.text ?? describeByKind(problem)
  const node = commandNode ?? (nodes.includes(facts.node) ? facts.node : nodes[0]!)
  const others = omitted ? `. ${omitted} more of this kind ${omitted === 1 ? 'is' : 'are'} not listed` : ''
  return {
    kind,
    severity,
    component,
    contexts: context === undefined ? [] : [context],
    nodes: isClusterWide ? [] : nodes,
    title: isClusterWide ? title : `${title} on ${formatList(nodes)}`,
    meaning: `${meaning}${others}`,
    remedy: command ? `${remedy}: ${formatCommand(command, node, facts)}` : withVerification(remedy, facts)
  }
}

function describeByKind({ component, kind, context }: ProblemReport): NonNullable<ProblemReport['text']> {
  return {
    title: `The health component ${component} reports ${kind}${context === undefined ? '' : ` in ${context}`}`,
    meaning: 'There are too many problems to describe each one',
    remedy: `See docs/reference/findings.md#${kind.toLowerCase()}`
  }
}
