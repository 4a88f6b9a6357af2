import {
  type Clock,
  formatAddress,
  isSameHost,
  type Logger,
  parseAddress,
  reasonOf,
  sleep,
  token
} from '../../kernel/index.js'
import type { PeerAddress } from '../../peers/index.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import { DEFAULT_INTERNAL_PORT } from '../metadata/node-info.js'
import type { BootstrapGuard, BootstrapPolicy } from './bootstrap-guard.js'
import type { JoinOptions } from './joiner.js'

export interface AutoclusterOptions {
  /** The node that bootstraps the cluster (`autocluster.first`). */
  readonly first: PeerAddress
  /** The contexts that the first node creates and the other nodes join (`autocluster.contexts`). */
  readonly contexts: readonly string[]
  /** The subset of `contexts` to create as DCB contexts (`autocluster.dcb`). */
  readonly dcbContexts?: readonly string[]
  /** This node's role (`myelin.autocluster.role`). The default is PRIMARY, which the first node must be. */
  readonly role?: string | undefined
  /** Overrides how the cluster is bootstrapped. The default is to initialise it with `contexts`. */
  readonly bootstrap?: () => Promise<void>
  /** This node's internal address. */
  readonly own: PeerAddress
  readonly administration: {
    readonly isInitialised: boolean
    initialise(contexts: readonly string[], dcbContexts?: readonly string[]): Promise<void>
    join(request: JoinOptions): Promise<void>
  }
  readonly guard: Pick<BootstrapGuard, 'findCluster' | 'findMember' | 'bootstrapProvisionally'>
  readonly policy: BootstrapPolicy
  readonly clock: Clock
  readonly log: Logger
  /** Called with the reason why the node has not joined yet. Called with undefined once the node has joined. */
  readonly onWaiting: (reason: string | undefined) => void
}

/** How long the first node, if empty, waits for peers before bootstrapping. Peers redial a disconnected member at least once a second. */
const LISTEN_MS = 2000
const RETRY_MS = 1000
/** The interval at which an unchanged failure is logged again. */
const REPEAT_LOG_MS = 60_000

/**
 * Forms a cluster without operator commands, and resolves once this node is a member. The nodes may start in any order. If the first node
 * restarts with an empty disk, it rejoins the others instead of bootstrapping a second cluster; see `BootstrapGuard`.
 */
export async function autocluster(options: AutoclusterOptions): Promise<void> {
  const { first, own, contexts, role, administration, guard, clock, log } = options
  const isOwn = (address: PeerAddress) => isSameAddress(address, own)
  const join = (through: PeerAddress) =>
    administration.join({ first: through, contexts, role, isAutomatic: true })
  const policy = { ...options.policy, peers: options.policy.peers.filter(peer => !isOwn(peer)) }
  // The first node may be down, or gone for good after a failover.
  const joinThroughPeer = async (error: unknown) => {
    const member = await guard.findMember(policy.peers)
    if (member === undefined || isSameAddress(member, first)) throw error
    await join(member)
  }
  // Nodes that start together routinely wait for each other, which does not merit a warning.
  if (!isOwn(first)) return retryUntilJoined(options, 'info', () => join(first).catch(joinThroughPeer))
  await sleep(clock, LISTEN_MS)
  // All other nodes depend on this one, so retry after any failure. The disk may be only temporarily full, for example.
  await retryUntilJoined(options, 'warn', async () => {
    const member = await guard.findCluster(policy)
    if (administration.isInitialised) return
    if (member !== undefined) {
      await join(member)
      log.warn(
        { through: formatAddress(member.host, member.port) },
        'this node started empty but its cluster still exists; rejoining it instead of bootstrapping a new one'
      )
      return
    }
    const names = contexts.filter(name => name !== ADMIN_CONTEXT)
    await guard.bootstrapProvisionally(
      options.bootstrap ?? (() => administration.initialise(names, options.dcbContexts))
    )
  })
}

/** Parses the `host[:port]` of an autocluster property. */
export function parsePeerAddress(text: string): PeerAddress {
  return { host: text, port: DEFAULT_INTERNAL_PORT, ...parseAddress(text) }
}

export function isSameAddress(one: PeerAddress, other: PeerAddress): boolean {
  return isSameHost(one.host, other.host) && one.port === other.port
}

/** Repeats `attempt` until this node is in a cluster. Failures are logged at `firstLevel` for one minute, and then as warnings. */
async function retryUntilJoined(
  { first, administration, clock, log, onWaiting }: AutoclusterOptions,
  firstLevel: 'info' | 'warn',
  attempt: () => Promise<void>
): Promise<void> {
  const startedMs = clock.monotonicMs()
  let logged = { reason: '', atMs: Number.NEGATIVE_INFINITY }
  while (!administration.isInitialised) {
    try {
      await attempt()
    } catch (error) {
      const reason = reasonOf(error)
      const nowMs = clock.monotonicMs()
      onWaiting(reason)
      if (reason !== logged.reason || nowMs - logged.atMs >= REPEAT_LOG_MS) {
        const level = nowMs - startedMs >= REPEAT_LOG_MS ? 'warn' : firstLevel
        const address = formatAddress(first.host, first.port)
        log[level]({ first: address, reason }, 'this node has not joined the cluster yet; retrying')
        logged = { reason, atMs: nowMs }
      }
      await sleep(clock, RETRY_MS)
    }
  }
  onWaiting(undefined)
}

/** The status of automatic cluster formation on this node, for health reports. */
export interface FormationStatus {
  /** Why the node has not joined yet. Undefined if it is in a cluster, or is waiting for an operator command. */
  reason?: string | undefined
  /** Explains why the configured cluster template was not applied. */
  unusedTemplate?: string | undefined
}

export const FormationStatus = token<FormationStatus>('cluster/ClusterWait@1')
