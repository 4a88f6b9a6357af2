import {
  type Administration,
  type ContextDescription,
  type Finding,
  scheduleContextScan
} from '../../src/cluster/index.js'
import type { Clock, Logger, Timer } from '../../src/kernel/index.js'

const POLL_MS = 1000
/** How long a problem must last to be logged. `broken` is longer than a normal election, and `degraded` longer than a node restart. */
const LOG_DELAY_MS = { broken: 3000, degraded: 10_000 }
/** The interval between repeated log messages about a broken context. */
const REPEAT_MS = 60_000

/** Logs health findings, leader changes and recoveries, each with the names of the affected contexts. */
export class HealthLog {
  /** For each broken context, when the problem started and when it was last logged. */
  readonly #broken = new Map<string, { readonly since: number; loggedAtMs: number }>()
  #degraded: ReadonlySet<string> = new Set()
  #leaders: ReadonlyMap<string, string | null> = new Map()
  readonly #timer: Timer

  constructor(
    private readonly administration: Pick<Administration, 'contexts' | 'health'>,
    private readonly clock: Clock,
    private readonly log: Logger
  ) {
    this.#timer = scheduleContextScan(
      clock,
      POLL_MS,
      () => this.#leaders.size,
      () => this.#poll()
    )
  }

  stop(): void {
    this.#timer.cancel()
  }

  #poll(): void {
    const { findings } = this.administration.health()
    const persistent = findings.filter(
      ({ severity, since }) => this.clock.now() - since >= LOG_DELAY_MS[severity]
    )
    this.#logLeaderChanges(this.administration.contexts())
    this.#logRecoveries(new Set(findings.filter(isOutage).flatMap(({ contexts }) => contexts)))
    for (const finding of persistent.filter(isOutage)) this.#logBroken(finding)
    const degraded = persistent.filter(finding => !isOutage(finding))
    const added = new Map(degraded.map(finding => [keyOf(finding), finding]))
    for (const [key, finding] of added)
      if (!this.#degraded.has(key))
        this.#logFinding(finding.severity === 'broken' ? 'error' : 'warn', finding)
    this.#degraded = new Set(added.keys())
  }

  #logBroken(finding: Finding): void {
    const nowMs = this.clock.now()
    const isDue = (name: string) => nowMs - (this.#broken.get(name)?.loggedAtMs ?? 0) >= REPEAT_MS
    if (!finding.contexts.some(isDue)) return
    for (const name of finding.contexts) this.#broken.set(name, { since: finding.since, loggedAtMs: nowMs })
    this.#logFinding('error', finding)
  }

  #logFinding(level: 'warn' | 'error', { kind, title, meaning, remedy, since }: Finding): void {
    this.log[level]({ since: new Date(since).toISOString(), kind }, `${title}. ${meaning}. ${remedy}`)
  }

  #logRecoveries(broken: ReadonlySet<string>): void {
    const ended = [...this.#broken].filter(([name]) => !broken.has(name))
    if (ended.length === 0) return
    for (const [name] of ended) this.#broken.delete(name)
    const sinceMs = Math.min(...ended.map(([, { since }]) => since))
    const seconds = Math.round((this.clock.now() - sinceMs) / 1000)
    const contexts = abbreviateNames(ended.map(([name]) => name))
    this.log.info({ contexts, afterSeconds: seconds }, 'appends are possible again')
  }

  /** Logs leader changes. Contexts with the same change share one line, because a node may lead a thousand contexts. */
  #logLeaderChanges(contexts: readonly ContextDescription[]): void {
    const previousLeader = (context: string) => this.#leaders.get(context) ?? null
    const changes = Map.groupBy(
      contexts.filter(({ context, leader }) => leader !== previousLeader(context)),
      ({ context, leader }) => JSON.stringify([previousLeader(context), leader])
    )
    this.#leaders = new Map(contexts.map(({ context, leader }) => [context, leader]))
    for (const [change, changed] of changes) {
      const [before, leader] = JSON.parse(change) as (string | null)[]
      const contexts = abbreviateNames(changed.map(({ context }) => context))
      if (leader === null)
        this.log.warn(
          { contexts, before },
          'no leader: appends on this node are blocked until it hears from one'
        )
      else this.log.info({ contexts, leader, ...(before !== null && { before }) }, 'new leader')
    }
  }
}

function isOutage({ severity, component }: Finding): boolean {
  return severity === 'broken' && component === undefined
}

/** The title is not part of the key, because a client could then add log lines by varying the names that it sends. */
function keyOf({ kind, severity, nodes, component, contexts }: Finding): string {
  return JSON.stringify([kind, severity, nodes, component && [component, contexts]])
}

const NAMES_MAX = 10

/** Joins up to ten names for a log line, followed by the number of omitted names. */
export function abbreviateNames(names: readonly string[]): string {
  const shown = names.slice(0, NAMES_MAX).join(', ')
  return names.length > NAMES_MAX ? `${shown} and ${names.length - NAMES_MAX} more` : shown
}
