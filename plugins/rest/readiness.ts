import type { Administration, NodeAndRole } from '../../src/cluster/index.js'
import type { Clock, HealthCheck, KernelInfo } from '../../src/kernel/index.js'

/** Readiness must not wait forever for contexts that need other nodes: an orchestrator may start those only when this node is ready. */
const WAIT_MS_MAX = 30_000
/** A context may be this many entries behind, because under load the newest entries are always still being applied. */
const LATE_ENTRIES = 1000

/**
 * Component `readinessState`: UP from the moment when all ports are open until the stop begins. After a start it also waits for the
 * contexts of this node, so that a rolling restart continues with the next node only when this one serves its contexts again.
 */
export function readiness(
  info: Pick<KernelInfo, 'phase'>,
  administration: Administration,
  clock: Clock
): HealthCheck {
  let readySinceMs: number | undefined
  let isSettled = false
  const reason = () => {
    if (info.phase !== 'ready') return `The server is ${info.phase}`
    readySinceMs ??= clock.now()
    const why = isSettled ? undefined : missing(administration)
    isSettled = why === undefined || clock.now() - readySinceMs >= WAIT_MS_MAX
    return isSettled ? undefined : why
  }
  return {
    name: 'readinessState',
    check: () => {
      const why = reason()
      return why === undefined ? { status: 'UP' } : { status: 'OUT_OF_SERVICE', details: { reason: why } }
    }
  }
}

/** Why a context of this node is not ready yet, or undefined if all are. */
function missing(administration: Administration): string | undefined {
  if (administration.isRejoining) return 'This node has lost its journal, and is not a full member again yet'
  const replicas = administration.replicas()
  const stored = new Set(replicas.map(({ context }) => context))
  // Ignores contexts without a replica here: their copy is damaged, which health reports and waiting does not repair.
  const canServe = (context: string, { node, role }: NodeAndRole) =>
    node === administration.node && (role === 'MESSAGING_ONLY' || stored.has(context))
  const own = administration
    .contexts()
    .filter(({ context, roles }) => roles.some(member => canServe(context, member)))
  const leaderless = own.find(({ leader }) => leader === null)
  if (leaderless !== undefined) return `Context ${leaderless.context} has no leader yet`
  const late = replicas.find(({ applied, committed }) => committed - applied > LATE_ENTRIES)
  return late === undefined ? undefined : `Context ${late.context} is not up to date yet on this node`
}
