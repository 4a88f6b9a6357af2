import type { AdmissionControl, Clock, SharedResource } from '../../kernel/index.js'
import type { RouteResolver } from '../../wire/grpc/index.js'
import type { NodeCalls } from '../node-calls.js'
import type { RouteWatcher } from './route-watcher.js'
import type { ProxiedStreams } from './stream-proxy.js'

export interface ForwardingOptions {
  readonly routes: RouteResolver
  readonly calls: NodeCalls
  readonly clock: Clock
  /** How long a call may wait for a node that can serve it (`axoniq.axonserver.replication.wait-for-leader-timeout`). */
  readonly waitForLeaderMs: number
  readonly admission?: AdmissionControl
}

/** State shared by all forwarded calls. */
export interface ForwardingState extends ForwardingOptions {
  /** The calls that are open on other nodes. A peer connection carries a limited number, which one context must not use up. */
  readonly slots: SharedResource
  readonly watcher: RouteWatcher
  readonly proxied: ProxiedStreams
  readonly counts: ForwardingCounts
}

interface ForwardingCounts {
  /** Calls forwarded to other nodes. */
  sent: number
  /** Calls retried, on any node, after an earlier attempt failed. */
  retried: number
  /** Calls currently waiting for a node that can serve them. */
  waiting: number
}
