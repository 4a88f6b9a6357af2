import type { ClusterFacts } from './facts.js'
import { isCorruption, type Problem, problemsOf } from './problems.js'
import type { HealthReport } from './report.js'
import { type Subject, textsOf } from './texts.js'

/** Makes the health report from the facts, and remembers since when there is each problem. */
export class HealthEvaluator {
  /** In milliseconds since the epoch, by the key of the problem. */
  #sinceMs: ReadonlyMap<string, number> = new Map()

  /** `isVisible`: the contexts that the health report may name. */
  evaluate(
    facts: ClusterFacts,
    nowMs: number,
    isVisible: (context: string) => boolean = () => true
  ): HealthReport {
    const problems = problemsOf(facts)
    const before = this.#sinceMs
    this.#sinceMs = new Map(problems.map(keyOf).map(key => [key, before.get(key) ?? nowMs]))
    const visible = problems.filter(({ context }) => context === undefined || isVisible(context))
    return reportOn(visible, facts, problem => this.#sinceMs.get(keyOf(problem))!)
  }
}

/** While nothing can be stored in a context, the reason may change: first there is no leader, then nodes turn out to be missing. */
function keyOf({ kind, severity, context, nodes }: Problem): string {
  return JSON.stringify(severity === 'broken' ? [severity, context] : [kind, context, nodes])
}

/** Problems with the same cause in several contexts are one finding. */
function reportOn(
  problems: readonly Problem[],
  facts: ClusterFacts,
  sinceOf: (problem: Problem) => number
): HealthReport {
  const byCause = new Map<string, Problem[]>()
  for (const problem of problems) {
    const cause = JSON.stringify([
      problem.kind,
      problem.severity,
      problem.nodes,
      problem.variant,
      isCorruption(problem.kind) && problem.context
    ])
    const known = byCause.get(cause)
    if (known === undefined) byCause.set(cause, [problem])
    else known.push(problem)
  }
  const isWorse = problems.some(({ severity }) => severity === 'broken')
  const findings = [...byCause.values()].map(same => {
    const subject = subjectOf(same, isWorse)
    const { kind, severity, contexts, nodes } = subject
    const since = same.reduce((earliest, problem) => Math.min(earliest, sinceOf(problem)), Infinity)
    return { kind, severity, contexts, nodes, since, ...textsOf(subject, facts) }
  })
  const broken = findings.filter(({ severity }) => severity === 'broken')
  // What is broken names the missing nodes already.
  const named = new Set(broken.flatMap(({ kind, nodes }) => (isCorruption(kind) ? [] : nodes)))
  const degraded = findings.filter(
    ({ kind, severity, nodes }) =>
      severity === 'degraded' &&
      (kind === 'changeFailing' ||
        kind === 'storageFailed' ||
        isCorruption(kind) ||
        !nodes.every(node => named.has(node)))
  )
  const severity = broken.length > 0 ? 'broken' : degraded.length > 0 ? 'degraded' : 'works'
  return { severity, findings: [...broken, ...degraded] }
}

function subjectOf(problems: readonly Problem[], isWorse: boolean): Subject {
  const { kind, severity, nodes } = problems[0]!
  const contextsOf = (some: readonly Problem[]) => some.flatMap(({ context }) => context ?? [])
  const atRisk = contextsOf(problems.filter(({ isAtRisk }) => isAtRisk))
  return { kind, severity, nodes, contexts: contextsOf(problems), atRisk, isWorse }
}
