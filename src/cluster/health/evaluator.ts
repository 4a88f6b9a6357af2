import { describeComponentProblem, findComponentProblems } from './component-findings.js'
import type { ClusterObservation } from './observation.js'
import type { FindingDraft } from './phrases.js'
import { findProblems, type HealthProblem, isCorruption } from './problems.js'
import type { Finding, HealthReport } from './report.js'
import { describeFinding } from './texts.js'

/** How long a symptom must last without a known cause. The report of the cause may arrive later, or be withdrawn earlier. */
const SYMPTOM_DELAY_MS = 5000

/** Derives the health report from the cluster facts, and tracks when each problem was first seen. */
export class HealthEvaluator {
  /** Maps each problem key to the time at which the problem was first observed, in milliseconds since the epoch. */
  #sinceMs: ReadonlyMap<string, number> = new Map()

  /** Returns the health report, omitting the contexts for which `isVisible` returns false. */
  evaluate(
    facts: ClusterObservation,
    nowMs: number,
    isVisible: (context: string) => boolean = () => true
  ): HealthReport {
    const problems = findProblems(facts)
    const reported = findComponentProblems(facts, problems)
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
        .map(problem => ({ ...describeComponentProblem(problem, facts), since: sinceOf(problem.key) }))
    ]
    const findings = [...all.filter(isBroken), ...all.filter(finding => !isBroken(finding))]
    return { severity: findings[0]?.severity ?? 'works', findings }
  }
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
  const byCause = new Map<string, HealthProblem[]>()
  for (const problem of problems) {
    const { kind, severity, nodes, variant, context } = problem
    const cause = JSON.stringify([kind, severity, nodes, variant, isCorruption(kind) && context])
    const existing = byCause.get(cause)
    if (existing === undefined) byCause.set(cause, [problem])
    else existing.push(problem)
  }
  const hasBrokenFinding = problems.some(({ severity }) => severity === 'broken')
  const findings = [...byCause.values()].map(same => {
    const subject = subjectOf(same, hasBrokenFinding)
    const { kind, severity, contexts, nodes } = subject
    const since = same.reduce((earliest, problem) => Math.min(earliest, sinceOf(problem)), Infinity)
    return { kind, severity, contexts, nodes, since, ...describeFinding(subject, facts) }
  })
  const broken = findings.filter(isBroken)
  // Omit a `degraded` finding if all its nodes already appear in a `broken` finding.
  const named = new Set(broken.flatMap(({ kind, nodes }) => (isCorruption(kind) ? [] : nodes)))
  const degraded = findings.filter(
    ({ kind, severity, nodes }) =>
      severity === 'degraded' &&
      (kind === 'changeFailing' ||
        kind === 'storageFailed' ||
        kind === 'notJoined' ||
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
