import type { Administration, NodeAndRole } from '../../src/cluster/index.js'
import type { Clock, HealthCheck, KernelInfo } from '../../src/kernel/index.js'

/** A context counts as ready if it lags by at most this many entries. Under load, some recent entries are always still being applied. */
const LAG_ENTRIES_MAX = 1000
const POLL_INTERVAL_MS = 1000

export interface ReadinessOptions {
  /** When to stop waiting, because a context may need other nodes that an orchestrator does not start until this node is ready. */
  readonly timeoutMs: number
  /** Whether to keep waiting after the timeout while this node is cut off from its cluster, or has not fully joined it. */
  readonly requiresCluster: boolean
  /** Returns whether this node is cut off from all its leaders, while other nodes evidently are not. */
  readonly isIsolated: () => boolean
}

/**
 * Returns the `readinessState` health component. It is UP from the time all ports are open until shutdown starts or the node is
 * unregistered. After startup, it first waits for this node's contexts to be ready, so that a rolling restart does not move on before
 * this node is serving them again. Later, the lack of a leader alone does not make it unready: without a quorum that would hold on every
 * node, and stop commands and queries.
 */
export function readinessHealth(
  info: Pick<KernelInfo, 'phase'>,
  administration: Administration,
  clock: Clock,
  { timeoutMs, requiresCluster, isIsolated }: ReadinessOptions
): HealthCheck {
  let readySinceMs: number | undefined
  let isSettled = false
  const reason = () => {
    if (info.phase !== 'ready') return `The server is ${info.phase}`
    if (administration.isUnregistered) {
      // If the node is registered again, it has to catch up like a new one.
      isSettled = false
      readySinceMs = undefined
      return 'This node was removed from its cluster. To use it again, run "myelin register-node"'
    }
    readySinceMs ??= clock.now()
    if (isIsolated()) return 'This node is cut off from the leaders of its contexts, which other nodes serve'
    if (isSettled) return undefined
    const why = notReadyReason(administration)
    if (requiresCluster && !isPartOfCluster(administration))
      return why ?? 'This node is not in a cluster, or is cut off from it'
    isSettled = why === undefined || clock.now() - readySinceMs >= timeoutMs
    return isSettled ? undefined : why
  }
  // Do not rely on probes to notice that startup is over. If the first one came during an outage, it would take that for startup.
  const poll = () => {
    reason()
    if (!isSettled && (info.phase === 'starting' || info.phase === 'ready'))
      clock.after(POLL_INTERVAL_MS, poll)
  }
  clock.after(POLL_INTERVAL_MS, poll)
  return {
    name: 'readinessState',
    check: () => {
      const why = reason()
      return why === undefined ? { status: 'UP' } : { status: 'OUT_OF_SERVICE', details: { reason: why } }
    }
  }
}

/** Returns whether this node has all its roles, and knows the leader of at least one context, if it has any. */
function isPartOfCluster(administration: Administration): boolean {
  if (!administration.isInitialised || administration.isJoining || administration.isRejoining) return false
  const contexts = administration.contexts()
  return contexts.length === 0 || contexts.some(({ leader }) => leader !== null)
}

/** Returns why a context of this node is not ready yet, or undefined if all are ready. */
function notReadyReason(administration: Administration): string | undefined {
  if (administration.isJoining) return 'This node has not fully joined the cluster yet'
  if (administration.isRejoining)
    return 'This node lost its journal and has not fully rejoined the cluster yet'
  const replicas = administration.replicas()
  const stored = new Set(replicas.map(({ context }) => context))
  // Skip contexts whose local replica is not open. That replica is corrupt: the health check reports it, and waiting would not help.
  const canServe = (context: string, { node, role }: NodeAndRole) =>
    node === administration.node && (role === 'MESSAGING_ONLY' || stored.has(context))
  const own = administration
    .contexts()
    .filter(({ context, roles }) => roles.some(member => canServe(context, member)))
  const leaderless = own.find(({ leader }) => leader === null)
  if (leaderless !== undefined) return `Context ${leaderless.context} has no leader yet`
  const running = new Set(replicas.flatMap(({ context, failure }) => (failure === undefined ? context : [])))
  const lagging =
    replicas.find(({ applied, committed }) => committed - applied > LAG_ENTRIES_MAX) ??
    own.find(({ context }) => running.has(context) && !administration.hasCaughtUp(context))
  return lagging === undefined ? undefined : `Context ${lagging.context} has not caught up on this node yet`
}
