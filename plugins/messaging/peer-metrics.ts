import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'
import type { Messaging } from '../../src/messaging/index.js'

/** Returns the metrics of messages that wait for other nodes or reconnecting handlers, and of client and segment balancing. */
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
          'Commands waiting for a handler to reconnect',
          awaited.waiting,
          { context: name }
        )
      }
      for (const { name: context, awaited } of queries.contexts()) {
        yield gauge(
          'myelin.queries.awaiting.client',
          'Queries waiting for a handler to reconnect',
          awaited.waiting,
          { context }
        )
      }
      for (const { context, node, waiting } of peers?.links.queues() ?? []) {
        yield gauge(
          'myelin.messages.waiting.for.node',
          'Commands and queries queued for another node',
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
        'Failed automatic attempts to balance an event processor',
        failures
      )
      yield counter(
        'myelin.clients.moved',
        'Clients moved to another node by automatic balancing',
        balancer.moved
      )
    }
  }
}
