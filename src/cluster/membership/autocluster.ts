import { type Clock, formatAddress, isSameHost, type Logger, reasonOf, sleep } from '../../kernel/index.js'
import type { PeerAddress } from '../../peers/index.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import type { FoundingGuard, FoundingPolicy } from './founding-guard.js'
import type { JoinRequest } from './joiner.js'

export interface AutoclusterOptions {
  /** `autocluster.first`: the node that begins the cluster. */
  readonly first: PeerAddress
  /** `autocluster.contexts`: the contexts that the first node creates, and the others join. */
  readonly contexts: readonly string[]
  /** `autocluster.dcb`: those that it creates as DCB contexts. */
  readonly dcbContexts?: readonly string[]
  /** Begins the cluster in another way than with `contexts`. */
  readonly found?: () => Promise<void>
  /** Where other nodes reach this one. */
  readonly own: PeerAddress
  readonly administration: {
    readonly isInitialised: boolean
    initialise(contexts: readonly string[], dcbContexts?: readonly string[]): Promise<void>
    join(request: JoinRequest): Promise<void>
  }
  readonly guard: Pick<FoundingGuard, 'findCluster' | 'foundProvisionally'>
  readonly rules: FoundingPolicy
  readonly clock: Clock
  readonly log: Logger
  /** Called with the reason why the node is not in its cluster yet, and with undefined once it is. */
  readonly onWaiting: (reason: string | undefined) => void
}

/** How long an empty first node waits for a call. Nodes call a member that they have lost at least once a second. */
const LISTEN_MS = 2000
const RETRY_MS = 1000
/** The same failure is logged again after this time. */
const REPEAT_LOG_MS = 60_000

/**
 * Forms a cluster without commands. The nodes may start in any order. Resolves when this node is in the cluster. If the first node
 * comes back empty, it joins the others again instead of founding a second cluster: see `FoundingGuard`.
 */
export async function autocluster(options: AutoclusterOptions): Promise<void> {
  const { first, own, contexts, administration, guard, clock, log } = options
  const isOwn = ({ host, port }: PeerAddress) => isSameHost(host, own.host) && port === own.port
  const join = (through: PeerAddress) => administration.join({ first: through, contexts, isAutomatic: true })
  // Nodes that are started together wait for each other at first, which is no reason for a warning.
  if (!isOwn(first)) return untilInside(options, 'info', () => join(first))
  const rules = { ...options.rules, peers: options.rules.peers.filter(peer => !isOwn(peer)) }
  await sleep(clock, LISTEN_MS)
  // All others wait for this node, so it tries again after a failure: its disk may be full for a while.
  await untilInside(options, 'warn', async () => {
    const member = await guard.findCluster(rules)
    if (administration.isInitialised) return
    if (member !== undefined) {
      await join(member)
      log.warn(
        { through: formatAddress(member.host, member.port) },
        'this node was empty, and its cluster still lives: it joins again instead of beginning another one'
      )
      return
    }
    const names = contexts.filter(name => name !== ADMIN_CONTEXT)
    await guard.foundProvisionally(
      options.found ?? (() => administration.initialise(names, options.dcbContexts))
    )
  })
}

/** Tries until this node is in a cluster. `firstLevel`: log level of failures in the first minute. */
async function untilInside(
  { first, administration, clock, log, onWaiting }: AutoclusterOptions,
  firstLevel: 'info' | 'warn',
  attempt: () => Promise<void>
): Promise<void> {
  const startedMs = clock.monotonicMs()
  let told = { reason: '', atMs: Number.NEGATIVE_INFINITY }
  while (!administration.isInitialised) {
    try {
      await attempt()
    } catch (error) {
      const reason = reasonOf(error)
      const nowMs = clock.monotonicMs()
      onWaiting(reason)
      if (reason !== told.reason || nowMs - told.atMs >= REPEAT_LOG_MS) {
        const level = nowMs - startedMs >= REPEAT_LOG_MS ? 'warn' : firstLevel
        const place = formatAddress(first.host, first.port)
        log[level]({ first: place, reason }, 'this node is not in the cluster yet, and tries again')
        told = { reason, atMs: nowMs }
      }
      await sleep(clock, RETRY_MS)
    }
  }
  onWaiting(undefined)
}
