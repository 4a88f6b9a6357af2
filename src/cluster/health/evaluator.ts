import { formatList } from '../../kernel/index.js'
import { type CallRights, mayReadQuote } from '../../wire/index.js'
import type { ProblemReport } from '../rpc/protocol.js'
import { type Advice, advise, onlyIf } from './advice.js'
import { type FindingKind, MERGED_INTO } from './finding-kinds.js'
import type { ClusterObservation } from './observation.js'
import { type FindingDraft, formatCommand, withVerification } from './phrases.js'
import { findProblems, type HealthProblem, isCorruption } from './problems.js'
import { describeLapse } from './protections.js'
import type { Finding, HealthReport } from './report.js'
import { describeFinding } from './texts.js'

/** How long a symptom must last without a known cause. The report of the cause may arrive later, or be withdrawn earlier. */
const SYMPTOM_DELAY_MS = 5000

/** A problem of a health component, with the nodes that report it. */
export interface ComponentProblem extends ProblemReport {
  /** Identifies the problem over time. */
  readonly key: string
  readonly nodes: readonly string[]
}

/** The problems of the `diskSpace` component that add nothing once the cluster reports the given kind about the same node. */
const SUPERSEDED_BY: Readonly<Record<string, FindingKind>> = {
  diskSpaceLow: 'disksFull',
  storageFailed: 'storageFailed'
}

/** Derives the health report from the cluster facts, and tracks when each problem was first seen. */
export class HealthEvaluator {
  /** Maps each problem key to the time at which the problem was first observed, in milliseconds since the epoch. */
  #sinceMs: ReadonlyMap<string, number> = new Map()

  /** Returns the health report, omitting the contexts for which `isVisible` returns false. Without a `reader`, it has no quotes. */
  evaluate(
    facts: ClusterObservation,
    nowMs: number,
    isVisible: (context: string) => boolean = () => true,
    reader?: CallRights
  ): HealthReport {
    const problems = findProblems(facts)
    const reported = findComponentProblems(
      facts,
      problems.filter(({ lapse }) => lapse === undefined)
    )
    const before = this.#sinceMs
    const keys = [...problems.map(keyOf), ...reported.map(({ key }) => key)]
    this.#sinceMs = new Map(keys.map(key => [key, before.get(key) ?? nowMs]))
    const sinceOf = (key: string) => this.#sinceMs.get(key)!
    const isShown = ({ context }: { context?: string | undefined }) =>
      context === undefined || isVisible(context)
    const all = [
      ...mergeProblems(problems.filter(isShown), facts, problem => sinceOf(keyOf(problem))),
      ...reported
        .filter(isShown)
        .filter(({ symptomOf, key }) => symptomOf === undefined || nowMs - sinceOf(key) >= SYMPTOM_DELAY_MS)
        .map(problem => ({
          ...describeComponentProblem(problem, facts),
          ...quoteFor(reader, problem),
          since: sinceOf(problem.key)
        }))
    ]
    const findings = [...all.filter(isBroken), ...all.filter(finding => !isBroken(finding))]
    return { severity: findings[0]?.severity ?? 'works', findings }
  }
}

function remedyFields(remedy: string | Advice): Pick<Finding, 'remedy' | 'actions'> {
  const { text, actions } = advise`${remedy}`
  return { remedy: text, actions }
}

function quoteFor(reader: CallRights | undefined, { context, text }: ProblemReport): Pick<Finding, 'quote'> {
  return reader && text?.quote && mayReadQuote(reader, context, text.quoteSource) ? { quote: text.quote } : {}
}

function isBroken({ severity }: Finding): boolean {
  return severity === 'broken'
}

/** Identifies a problem over time. An outage keeps its key even if its cause changes, such as from "no leader" to "unreachable". */
function keyOf({ kind, severity, context, nodes }: HealthProblem): string {
  return JSON.stringify(severity === 'broken' ? [severity, context] : [kind, context, nodes])
}

/** Merges problems that have the same cause in several contexts into one finding. */
function mergeProblems(
  problems: readonly HealthProblem[],
  facts: ClusterObservation,
  sinceOf: (problem: HealthProblem) => number
): Finding[] {
  const byCause = Map.groupBy(problems, ({ kind, severity, nodes, variant, context }) =>
    JSON.stringify([kind, severity, nodes, variant, isCorruption(kind) && context])
  )
  const hasBrokenFinding = problems.some(({ severity }) => severity === 'broken')
  const findings = [...byCause.values()].map(same => {
    const subject = subjectOf(same, hasBrokenFinding)
    const { kind, severity, contexts, nodes } = subject
    const since = same.reduce((earliest, problem) => Math.min(earliest, sinceOf(problem)), Infinity)
    const { lapse } = same[0]!
    const text = lapse ? describeLapse(lapse, contexts, facts) : describeFinding(subject, facts)
    return { kind, severity, contexts, nodes, since, ...text, ...remedyFields(text.remedy) }
  })
  const broken = findings.filter(isBroken)
  // Omit a `degraded` finding if all its nodes already appear in a `broken` finding. `commitsBlocked` leaves the remedies to them.
  const named = new Set(
    broken.flatMap(({ kind, nodes }) => (isCorruption(kind) || kind === 'commitsBlocked' ? [] : nodes))
  )
  const degraded = findings.filter(
    ({ kind, severity, nodes }) =>
      severity === 'degraded' &&
      (kind === 'changeFailing' ||
        kind === 'dataQuarantined' ||
        kind === 'dataUnclaimed' ||
        kind === 'storageFailed' ||
        kind === 'notJoined' ||
        kind === 'nodeCutOff' ||
        kind === 'deletionSuspended' ||
        nodes.length === 0 ||
        isCorruption(kind) ||
        !nodes.every(node => named.has(node)))
  )
  return [...broken, ...degraded]
}

function subjectOf(problems: readonly HealthProblem[], hasBrokenFinding: boolean): FindingDraft {
  const { kind, severity, nodes } = problems[0]!
  const contextsOf = (some: readonly HealthProblem[]) => some.flatMap(({ context }) => context ?? [])
  const atRisk = contextsOf(problems.filter(({ isAtRisk }) => isAtRisk))
  return { kind, severity, nodes, contexts: contextsOf(problems), atRisk, hasBrokenFinding }
}

/** Returns the problems of all nodes' health components, except the symptoms of one of the cluster's own problems, `causes`. */
function findComponentProblems(
  { node: self, nodes }: ClusterObservation,
  causes: readonly HealthProblem[]
): ComponentProblem[] {
  const contexts = new Set(causes.map(({ context }) => context))
  const affected = new Set(causes.flatMap(({ nodes }) => nodes))
  const isExplained = ({ symptomOf, context }: ProblemReport, node: string) =>
    symptomOf !== undefined &&
    (affected.has(symptomOf.node ?? node) || (context !== undefined && contexts.has(context)))
  const isSuperseded = ({ component, kind }: ProblemReport, node: string) =>
    component === 'diskSpace' &&
    causes.some(cause => cause.kind === SUPERSEDED_BY[kind] && cause.nodes.includes(node))
  const all = nodes.flatMap(({ name, problems = [] }) =>
    problems.map(problem => ({
      node: name,
      problem: {
        ...problem,
        kind: Object.hasOwn(MERGED_INTO, problem.kind) ? MERGED_INTO[problem.kind]! : problem.kind
      }
    }))
  )
  // Replicas differ slightly in size, so one may be at the quota while another is only close to it.
  const atQuota = new Set(
    all.flatMap(({ problem: { kind, severity, context } }) =>
      kind === 'quotaLow' && severity === 'broken' ? [context] : []
    )
  )
  const isMerelyClose = ({ kind, severity, context }: ProblemReport) =>
    kind === 'quotaLow' && severity === 'degraded' && atQuota.has(context)
  const reports = all.filter(
    ({ node, problem }) =>
      !isExplained(problem, node) && !isSuperseded(problem, node) && !isMerelyClose(problem)
  )
  const byKey = Map.groupBy(reports, ({ node, problem: { component, kind, context, text, isClusterWide } }) =>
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
function describeComponentProblem(
  problem: ComponentProblem,
  facts: ClusterObservation
): Omit<Finding, 'since'> {
  const { component, kind, severity, context, nodes, omitted, isClusterWide } = problem
  const { subject, title, meaning, remedy, command, commandNode, isCommandOptional } =
    problem.text ?? describeByKind(problem)
  const node = commandNode ?? (nodes.includes(facts.node) ? facts.node : nodes[0]!)
  const others = omitted ? `. ${omitted} more of this kind ${omitted === 1 ? 'is' : 'are'} not listed` : ''
  return {
    kind,
    severity,
    component,
    contexts: context === undefined ? [] : [context],
    nodes: isClusterWide ? [] : nodes,
    ...(subject !== undefined && { subject }),
    title: isClusterWide ? title : `${title} on ${formatList(nodes)}`,
    meaning: `${meaning}${others}`,
    ...remedyFields(
      command
        ? advise`${remedy}: ${onlyIf(isCommandOptional ? 'chosen' : undefined, formatCommand(command, node, facts))}`
        : withVerification(remedy, facts)
    )
  }
}

function describeByKind({ component, kind, context }: ProblemReport): NonNullable<ProblemReport['text']> {
  return {
    title: `The health component ${component} reports ${kind}${context === undefined ? '' : ` in ${context}`}`,
    meaning: 'There are too many problems to describe each one',
    remedy: `See docs/reference/findings.md#${kind.toLowerCase()}`
  }
}
