import { counter, diagnostic, gauge, type MetricsSource } from '../../src/kernel/index.js'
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
      yield diagnostic(
        gauge(
          'myelin.instructions.awaited',
          'Outstanding client responses to instructions',
          instructions.awaited
        )
      )
      yield diagnostic(
        gauge(
          'myelin.topology.subscribers',
          'Clients subscribed to handler topology changes',
          topology.subscribers
        )
      )
    }
  }
}
