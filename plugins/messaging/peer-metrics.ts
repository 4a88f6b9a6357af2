import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'
import type { Messaging } from '../../src/messaging/index.js'

/** Metrics of messages for handlers on other nodes, and of clients and segments that are moved. */
export function peerMetrics({
  balancer,
  commands,
  peers,
  processorBalancer,
  queries
}: Messaging): MetricsSource {
  return {
    *measurements() {
      for (const { name, awaited } of commands.contexts()) {
        yield gauge(
          'myelin.commands.awaiting.client',
          'Commands that wait for a handler that is reconnecting',
          awaited.waiting,
          { context: name }
        )
      }
      for (const { name: context, awaited } of queries.contexts()) {
        yield gauge(
          'myelin.queries.awaiting.client',
          'Queries that wait for a handler that is reconnecting',
          awaited.waiting,
          { context }
        )
      }
      for (const { context, node, waiting } of peers?.links.queues() ?? []) {
        yield gauge(
          'myelin.messages.waiting.for.node',
          'Commands and queries that wait to be sent to another node',
          waiting,
          {
            context,
            node
          }
        )
      }
      const { attempts, failures } = processorBalancer.stats
      yield counter(
        'myelin.processors.balancing.attempts',
        'Automatic attempts to balance an event processor',
        attempts
      )
      yield counter(
        'myelin.processors.balancing.failures',
        'Automatic attempts to balance that failed',
        failures
      )
      yield counter('myelin.clients.moved', 'Clients sent to a node with fewer clients', balancer.moved)
    }
  }
}
