import { extensionPoint } from './di/token.js'
import type { QuoteSource } from './quote.js'

export type HealthStatus = 'UP' | 'WARN' | 'DOWN' | 'OUT_OF_SERVICE' | 'UNKNOWN'

/**
 * One component of `/actuator/health`. The node runs every check about once a second, and sends the problems to the other nodes, so that
 * they appear as findings in `myelin status`, on the dashboard and in the metrics. A check must therefore be cheap.
 */
export interface HealthCheck {
  readonly name: string
  /** Marks a component whose status is derived from the findings, and which therefore must not add any. */
  readonly isSummary?: boolean
  check(): Health | Promise<Health>
}

export const HealthCheck = extensionPoint<HealthCheck>('kernel/HealthCheck@1')

/** The result of a health check. Create it with `healthOf`, so that the status and the problems agree. */
export interface Health {
  readonly status: HealthStatus
  readonly details?: Readonly<Record<string, unknown>>
  /** Why the status is not UP. An unhealthy component that lists no problem gets a generic `componentUnhealthy` finding. */
  readonly problems?: readonly Problem[]
}

/**
 * Something that an operator should act on. The texts have no final period, and may have names that a client has chosen: the node removes
 * control characters, truncates them, and limits the number of problems per context. All but `quote` are logged.
 */
export interface Problem {
  /** One of the `findings` in the plugin's manifest, or a kind that the core's components report. Any other becomes `componentUnhealthy`. */
  readonly kind?: string | undefined
  /** `degraded` is a WARNING in `myelin status`, and `broken` is CRITICAL. */
  readonly severity: 'degraded' | 'broken'
  /** The affected context. Only callers with a role in it see the finding. A problem without a context must name nothing of a tenant. */
  readonly context?: string | undefined
  /** The name of what is affected in `context`, such as the id of a persistent stream. The kind says what it is. */
  readonly subject?: string | undefined
  /** What is wrong, such as "Disk space is low". The finding appends " on NODE", unless `isClusterWide` is set. */
  readonly title: string
  /** The cause, and the impact on applications. */
  readonly meaning: string
  /** Text that may contain data, such as a handler's error. Only callers who may read its source in `context` see it. */
  readonly quote?: string | undefined
  /** Defaults to `events`. */
  readonly quoteSource?: QuoteSource | undefined
  /** What to do. If there is a `command`, the finding appends it after a colon. */
  readonly remedy: string
  /**
   * The arguments of the `myelin` command that fixes or inspects the problem, such as `['backup', 'create']`. The finding quotes them for
   * the shell, and adds `-S` with the URL of this node. Without a command, the finding ends with `myelin status`, to verify the fix.
   */
  readonly command?: readonly string[] | undefined
  /**
   * The node to which `command` must be sent instead, such as a member of `_admin` for a change to a context. If several nodes report the
   * problem, the finding prefers a report that sets this.
   */
  readonly commandNode?: string | undefined
  /** Whether `command` is an alternative that an operator has to choose, and that a program must not run by itself. */
  readonly isCommandOptional?: boolean | undefined
  /** Whether other nodes may report the same problem. Reports with the same kind, context and title become one finding. */
  readonly isClusterWide?: boolean | undefined
  /** Whether the node cannot work at all. The component is then DOWN, and responds with 503. Ignored for a problem in one context. */
  readonly isDown?: boolean | undefined
  /**
   * Marks a symptom, whose cause the cluster normally reports with a better remedy. It becomes a finding only after it has lasted for some
   * seconds without any other finding about `node` (by default this node), or about the problem's context or Raft group.
   */
  readonly symptomOf?: { readonly node?: string; readonly group?: number } | undefined
}

/** Returns the health of a component that has these problems: UP if there are none, and otherwise WARN or DOWN. */
export function healthOf(problems: readonly Problem[], details?: Health['details']): Health {
  const isDown = problems.some(({ isDown, context }) => isDown && context === undefined)
  const status = isDown ? 'DOWN' : problems.length > 0 ? 'WARN' : 'UP'
  return { status, ...(details && { details }), ...(problems.length > 0 && { problems }) }
}
