import { SingleFlight, type Timer } from '../kernel/index.js'
import type { MessagingComponents } from './components.js'
import { GRACE_MS, INTERVAL_MS } from './progress/progress-monitor.js'
import type { ProgressWaits } from './progress/progress-waits.js'
import { matchesName } from './rules.js'

/** A rule that names a message or a consumer which no application has. */
interface Mismatch {
  readonly context: string
  /** The prefix of its properties, such as `consistency.orders`. */
  readonly rule: string
  /** The finding's explanation of what does not match, and what that puts at risk. */
  readonly meaning: string
  readonly sinceMs: number
}

/** Compares the rules with the connected applications. A rule with a misspelt name would otherwise protect nothing, and go unnoticed. */
export class RuleMonitor {
  #mismatches = new Map<string, Mismatch>()
  #timer: Timer | undefined

  constructor(private readonly deps: MessagingComponents & { readonly waits: ProgressWaits }) {}

  start(): void {
    const checking = new SingleFlight()
    this.#timer = this.deps.clock.every(INTERVAL_MS, () => void checking.run(() => this.#checkAll()))
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Returns the rules that have not matched for at least a minute, each with its first mismatch. */
  mismatches(): Mismatch[] {
    const cutoffMs = this.deps.clock.monotonicMs() - GRACE_MS
    return [...this.#mismatches.values()].filter(({ sinceMs }) => sinceMs <= cutoffMs)
  }

  async #checkAll(): Promise<void> {
    const { served, clock } = this.deps
    const mismatches = new Map<string, Mismatch>()
    // A context that cannot be read has findings of its own.
    await Promise.allSettled(
      [...served.peers.keys()].map(context =>
        this.#check(context, (rule, meaning) => {
          const key = `${context}/${rule}`
          const sinceMs = this.#mismatches.get(key)?.sinceMs ?? clock.monotonicMs()
          mismatches.getOrInsertComputed(key, () => ({ context, rule, meaning, sinceMs }))
        })
      )
    )
    this.#mismatches = mismatches
  }

  async #check(context: string, report: (rule: string, meaning: string) => void): Promise<void> {
    const { served, waits, scheduler } = this.deps
    const checkNames = (rule: string, kind: 'commands' | 'queries', patterns: readonly string[]) =>
      scheduler.forEach(context, patterns, pattern => {
        for (const { name } of this.deps[kind].registrations(context)) if (matchesName(pattern, name)) return
        report(rule, `Its ${kind} may be unprotected, because no application handles ${pattern}`)
      })
    const { consistency, idempotency } = served.rules(context)
    for (const { name, commands } of idempotency)
      await checkNames(`idempotency.${name}`, 'commands', commands)
    for (const rule of consistency) {
      const { mismatch } = await waits.view(context, rule)
      if (mismatch === undefined) await checkNames(`consistency.${rule.name}`, 'queries', rule.queries)
      else report(`consistency.${rule.name}`, `Its queries can time out, because ${mismatch}`)
    }
  }
}
