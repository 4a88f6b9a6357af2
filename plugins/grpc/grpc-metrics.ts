import { gauge, type Measurement, type MetricsSource } from '../../src/kernel/index.js'
import type { GrpcServer } from './grpc-server.js'
import type { MethodCounters } from './method-table.js'

type MethodMetric = Pick<Measurement, 'name' | 'kind' | 'description' | 'unit'> & {
  readonly read: (counters: MethodCounters) => number
}

const METHOD_METRICS: readonly MethodMetric[] = [
  { name: 'grpc.server.calls', kind: 'counter', description: 'Calls started', read: stats => stats.calls },
  {
    name: 'grpc.server.calls.active',
    kind: 'gauge',
    description: 'Calls in progress',
    read: stats => stats.active
  },
  {
    name: 'grpc.server.errors',
    kind: 'counter',
    description: 'Calls that ended with an error status',
    read: stats => stats.errors
  },
  {
    name: 'grpc.server.cancelled',
    kind: 'counter',
    description: 'Calls cancelled by the client or by a lost connection',
    read: stats => stats.cancelled
  },
  {
    name: 'grpc.server.messages.received',
    kind: 'counter',
    description: 'Messages received',
    read: stats => stats.messagesReceived
  },
  {
    name: 'grpc.server.messages.sent',
    kind: 'counter',
    description: 'Messages sent',
    read: stats => stats.messagesSent
  },
  {
    name: 'grpc.server.received',
    kind: 'counter',
    unit: 'bytes',
    description: 'Bytes received',
    read: stats => stats.bytesReceived
  },
  {
    name: 'grpc.server.sent',
    kind: 'counter',
    unit: 'bytes',
    description: 'Bytes sent',
    read: stats => stats.bytesSent
  }
]

/** Returns the metrics of the connections and of every method that has been called at least once. */
export function grpcMetrics(server: GrpcServer): MetricsSource {
  return {
    *measurements() {
      for (const { method, counters } of server.methods.methods) {
        if (counters.calls === 0) continue
        const tags = { method: method.path.slice(1) }
        for (const { read, ...metric } of METHOD_METRICS) yield { ...metric, tags, value: read(counters) }
      }
      const { open, dropped } = server.connections
      yield {
        name: 'grpc.server.awaited',
        kind: 'gauge',
        unit: 'bytes',
        description: 'Bytes buffered for incomplete messages',
        value: server.reassembly.bytes
      }
      yield { name: 'grpc.server.connections', kind: 'gauge', description: 'Open connections', value: open }
      yield {
        name: 'grpc.server.connections.refused',
        kind: 'counter',
        description: 'Connections rejected because myelin.grpc.max-connections was reached',
        value: dropped
      }
      yield gauge(
        'grpc.server.anonymous.memory',
        'Memory reserved for calls that require no token',
        server.anonymousCalls.usedBytes,
        {},
        'bytes'
      )
      yield* server.transport.measurements()
    }
  }
}
