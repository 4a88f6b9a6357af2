import type { ContextStore } from '../../../../src/eventstore/index.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { pick } from '../../world/randoms.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { Server } from '../machines/server.js'
import type { History } from '../oracle/history.js'

export const CONTEXT_NAMES = ['default', 'seats', 'orders']

/** The replica of a context on one node. */
export interface Replica {
  readonly server: Server
  readonly store: ContextStore
  readonly history: History
}

export function replicaOn(server: Server, context: string): Replica | undefined {
  const record = server.metadata.find(context)
  const store = record && server.eventStore.find(record)
  return store && { server, store, history: server.machine.world.ledger.historyOf(record) }
}

/** Picks a random node that accepts clients of the context, and returns the replica to which it would route the call. */
export function route(
  world: ClusterWorld,
  random: SeededRandom,
  context: string,
  target: 'leader' | 'store'
): Replica | undefined {
  const groupOn = ({ metadata }: Server) => metadata.find(context)?.group ?? -1
  // A node that has missed the recreation of a context finds no leader, and sends its clients to the nodes that do (ADR 54). That takes
  // a few seconds, which matter only in the liveness phase.
  const groupMin = world.core === undefined ? 0 : Math.max(0, ...world.reachableServers.map(groupOn))
  const entries = world.reachableServers.filter(
    server => groupOn(server) >= groupMin && server.router.refusal(context, 'messages') === undefined
  )
  return entries.length === 0 ? undefined : routeFrom(pick(random, entries), context, target)
}

/** Returns the replica to which a node would route the call. */
export function routeFrom(entry: Server, context: string, target: 'leader' | 'store'): Replica | undefined {
  const node = entry.router.nodeFor(context, target)
  const server = entry.machine.world.reachableServers.find(({ name }) => name === node)
  if (server === undefined || server.router.refusal(context, 'events') !== undefined) return undefined
  return replicaOn(server, context)
}
