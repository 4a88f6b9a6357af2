import {
  type Clock,
  coalesced,
  type Health,
  type HealthCheck,
  type Problem,
  withTimeout
} from '../../kernel/index.js'
import type { ProblemReport } from '../rpc/protocol.js'
import { CLUSTER_FINDING_KINDS, MERGED_INTO, PROBLEM_KINDS } from './finding-kinds.js'

/** How long a refresh waits for the checks. The result of a slower check is used by a later refresh. */
const WAIT_MS = 500
/** A check that takes longer than this is a problem in itself. */
const HANG_MS = 10_000

/** A node reports at most this many problems per component, kind and context, and only counts the others. */
export const PROBLEMS_PER_KIND_MAX = 5
/** The number of problems in a node's report that have their texts. Each takes up to about 2,600 characters. */
export const DESCRIBED_PROBLEMS_MAX = 100

const NAME_LENGTH_MAX = 100
const TITLE_LENGTH_MAX = 250
const TEXT_LENGTH_MAX = 600
const COMMAND_LENGTH_MAX = 600
/** Control characters, line separators, bidirectional overrides and lone surrogates, with which a client could forge output. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]+/gu

type ComponentProblem = Problem & { readonly component: string }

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
    private readonly clock: Clock,
    /** The kinds of finding that the plugins declare. */
    private readonly declaredKinds: readonly string[] = []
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
      checks.flatMap(check =>
        this.#problemsOf(check).map(problem => ({ ...problem, component: check.name }))
      ),
      this.declaredKinds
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
    // Plugins may not be type-checked, so fill in any fields that a problem lacks.
    return problems.map(problem => ({ ...genericProblem(name, 'degraded', 'has a problem'), ...problem }))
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

/**
 * Bounds the number and the size of a node's problems. The node's own problems come first, and then the contexts round-robin, so that no
 * context can push out another. Beyond `DESCRIBED_PROBLEMS_MAX`, each component, kind and context keeps one entry without texts.
 */
export function limitProblems(
  problems: readonly ComponentProblem[],
  declaredKinds: readonly string[] = []
): ProblemReport[] {
  const bySeverity = [...problems].sort(
    (a, b) => Number(b.severity === 'broken') - Number(a.severity === 'broken')
  )
  const groups = Map.groupBy(bySeverity, ({ component, kind, context, symptomOf }) =>
    JSON.stringify([component, kind, context, symptomOf])
  )
  const ranked = [...groups.values()].flatMap(group =>
    group.slice(0, PROBLEMS_PER_KIND_MAX).map((problem, rank) => ({ problem, rank, group }))
  )
  ranked.sort((a, b) => a.rank - b.rank)
  const interleaved = [...Map.groupBy(ranked, ({ problem }) => problem.context)]
    .flatMap(([context, own]) =>
      own.map((entry, round) => ({ ...entry, round: context === undefined ? -1 : round }))
    )
    .sort((a, b) => a.round - b.round)
  const retained = interleaved.filter(({ rank }, i) => i < DESCRIBED_PROBLEMS_MAX || rank === 0)
  const retainedByGroup = Map.groupBy(retained, ({ group }) => group)
  return retained.map(({ problem, rank, group }, i) => {
    const omitted = rank === 0 ? group.length - retainedByGroup.get(group)!.length : 0
    return {
      ...identify(problem, declaredKinds),
      ...(omitted > 0 && { omitted }),
      ...(i < DESCRIBED_PROBLEMS_MAX && { text: describe(problem) })
    }
  })
}

function identify(
  { component, kind, severity, context, isClusterWide, symptomOf }: ComponentProblem,
  declaredKinds: readonly string[]
): ProblemReport {
  return {
    component: printable(component, NAME_LENGTH_MAX),
    kind: kind !== undefined && isReportable(kind, declaredKinds) ? kind : 'componentUnhealthy',
    severity: severity === 'broken' ? 'broken' : 'degraded',
    ...(context !== undefined && { context: printable(context, TITLE_LENGTH_MAX) }),
    ...(isClusterWide && { isClusterWide }),
    ...(symptomOf && { symptomOf })
  }
}

/** The kind is a metric label, so only declared ones are accepted. Those that the cluster derives itself are reserved. */
function isReportable(kind: string, declaredKinds: readonly string[]): boolean {
  if (Object.hasOwn(PROBLEM_KINDS, kind) || Object.hasOwn(MERGED_INTO, kind)) return true
  return declaredKinds.includes(kind) && !Object.hasOwn(CLUSTER_FINDING_KINDS, kind)
}

function describe({
  subject,
  title,
  meaning,
  quote,
  quoteSource,
  remedy,
  command,
  commandNode,
  isCommandOptional
}: Problem): NonNullable<ProblemReport['text']> {
  // A command with an altered argument would act on something else, so it is either printed exactly or left out.
  const line = Array.isArray(command) ? command.join(' ') : undefined
  const isPrintable = line !== undefined && printable(line, COMMAND_LENGTH_MAX) === line
  return {
    ...(subject && { subject: printable(subject, TITLE_LENGTH_MAX) }),
    title: printable(title, TITLE_LENGTH_MAX),
    meaning: printable(meaning, TEXT_LENGTH_MAX),
    ...(quote && { quote: printable(quote, TEXT_LENGTH_MAX), ...(quoteSource && { quoteSource }) }),
    remedy: printable(remedy, TEXT_LENGTH_MAX),
    ...(isPrintable && {
      command: command!.map(String),
      ...(commandNode && { commandNode }),
      ...(isCommandOptional && { isCommandOptional: true })
    })
  }
}

/** Returns `text` on one line, without unprintable characters, and truncated to `lengthMax` characters. */
function printable(text: string, lengthMax: number): string {
  const whole = String(text)
  const shown = whole.length > lengthMax ? `${whole.slice(0, lengthMax - 1)}…` : whole
  return shown.replace(UNPRINTABLE, ' ')
}
