import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'
import type { Messaging } from '../../src/messaging/index.js'

/** Returns the metrics of connected applications. */
export function connectionMetrics({ clients, instructions, topology }: Messaging): MetricsSource {
  return {
    *measurements() {
      const { connects, disconnects, connectedMs, longestMs } = clients.stats
      yield counter(
        'axon.applications.throughput.connect.count',
        'Application connections since startup',
        connects
      )
      yield counter(
        'axon.applications.throughput.disconnect.count',
        'Application disconnections since startup',
        disconnects
      )
      yield gauge(
        'axon.applications.saturation.connected.count',
        'Currently connected applications',
        clients.size
      )
      yield {
        name: 'axon.applications.duration.connection',
        kind: 'timer',
        unit: 'seconds',
        description: 'Duration of closed application connections',
        value: disconnects,
        totalSeconds: connectedMs / 1000,
        maxSeconds: longestMs / 1000
      }
      yield gauge(
        'myelin.instructions.awaited',
        'Outstanding client responses to instructions',
        instructions.awaited
      )
      yield gauge(
        'myelin.topology.subscribers',
        'Clients subscribed to handler topology changes',
        topology.subscribers
      )
    }
  }
}

/** Returns metrics on the balancing of clients and segments, and on messages that await another node or a reconnecting handler. */
export function peerMetrics(messaging: Messaging): MetricsSource {
  const { balancer, commands, peers, processorBalancer, queries } = messaging
  return {
    *measurements() {
      for (const [kind, title, router] of [
        ['commands', 'Commands', commands],
        ['queries', 'Queries', queries]
      ] as const) {
        const help = `${title} waiting for a handler to reconnect`
        for (const { name: context, awaited } of router.contexts())
          yield gauge(`myelin.${kind}.awaiting.client`, help, awaited.waiting, { context })
      }
      for (const { context, node, waiting } of peers?.links.queues() ?? []) {
        const help = 'Commands and queries queued for another node'
        yield gauge('myelin.messages.waiting.for.node', help, waiting, { context, node })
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
