import {
  type Clock,
  coalesced,
  type Health,
  type HealthCheck,
  type Problem,
  withTimeout
} from '../../kernel/index.js'
import type { ProblemReport } from '../rpc/protocol.js'
import { limitProblems } from './problem-limits.js'

/** How long a refresh waits for the checks. The result of a slower check is used by a later refresh. */
const WAIT_MS = 500
/** A check that takes longer than this is a problem in itself. */
const HANG_MS = 10_000

/** Runs this node's health checks, and holds their problems in the form that is sent to the other nodes. */
export class ComponentMonitor {
  /** Runs all checks and updates `problems`. Concurrent callers share one run. Never rejects. */
  readonly refresh: () => Promise<void>
  readonly #results = new Map<HealthCheck, readonly Problem[]>()
  /** The monotonic start time of each check that has not returned yet. */
  readonly #runningSinceMs = new Map<HealthCheck, number>()
  #problems: readonly ProblemReport[] = []

  constructor(
    private readonly checks: () => readonly HealthCheck[],
    private readonly clock: Clock
  ) {
    this.refresh = coalesced(clock, () => this.#refresh())
  }

  get problems(): readonly ProblemReport[] {
    return this.#problems
  }

  async #refresh(): Promise<void> {
    const { clock } = this
    const checks = this.checks().filter(({ isSummary }) => !isSummary)
    const idle = checks.filter(check => !this.#runningSinceMs.has(check))
    await withTimeout({ clock, timeoutMs: WAIT_MS }, () => Promise.all(idle.map(check => this.#run(check))))
    this.#problems = limitProblems(
      checks.flatMap(check => this.#problemsOf(check).map(problem => ({ ...problem, component: check.name })))
    )
  }

  async #run(check: HealthCheck): Promise<void> {
    this.#runningSinceMs.set(check, this.clock.monotonicMs())
    try {
      this.#results.set(check, explain(check.name, await check.check()))
    } catch {
      this.#results.set(check, [genericProblem(check.name, 'broken', 'fails with an error')])
    }
    this.#runningSinceMs.delete(check)
  }

  #problemsOf(check: HealthCheck): readonly Problem[] {
    const nowMs = this.clock.monotonicMs()
    const isHanging = nowMs - (this.#runningSinceMs.get(check) ?? nowMs) >= HANG_MS
    return isHanging
      ? [genericProblem(check.name, 'degraded', 'does not respond')]
      : (this.#results.get(check) ?? [])
  }
}

/** Returns a component's problems, which are never empty if it is unhealthy. */
function explain(name: string, { status, problems = [] }: Health): readonly Problem[] {
  if (problems.length > 0 || status === 'UP' || status === 'UNKNOWN')
    return problems.map(problem => ({ ...problem }))
  return [genericProblem(name, status === 'WARN' ? 'degraded' : 'broken', `is ${status}`)]
}

/** The component's details and errors are left out, because they may name contexts that the reader of the finding must not see. */
function genericProblem(name: string, severity: Problem['severity'], predicate: string): Problem {
  return {
    severity,
    title: `The health component ${name} ${predicate}`,
    meaning: `The node shows the details at /actuator/health/${name}`,
    remedy: "Fix the cause that the details or the node's log name"
  }
}
