import { counter, gauge, type Measurement, type Tags } from '../../src/kernel/index.js'
import type { GrpcServer } from './grpc-server.js'
import type { MethodCounters } from './method-table.js'

/** Yields the metrics of the connections and of every method that has been called at least once. */
export function* grpcMeasurements(server: GrpcServer): Iterable<Measurement> {
  for (const { method, counters } of server.methods.methods)
    if (counters.calls > 0) yield* methodMeasurements(counters, { method: method.path.slice(1) })
  const { connections } = server
  yield gauge('grpc.server.connections', 'Open connections', connections.open)
  const refused = 'Connections rejected because myelin.grpc.max-connections was reached'
  yield counter('grpc.server.connections.refused', refused, connections.dropped)
  yield* server.transport.measurements()
}

function* methodMeasurements(counters: MethodCounters, tags: Tags): Iterable<Measurement> {
  yield counter('grpc.server.calls', 'Calls started', counters.calls, tags)
  yield gauge('grpc.server.calls.active', 'Calls in progress', counters.active, tags)
  yield counter('grpc.server.errors', 'Calls that ended with an error status', counters.errors, tags)
  const cancelled = 'Calls cancelled by the client or by a lost connection'
  yield counter('grpc.server.cancelled', cancelled, counters.cancelled, tags)
  yield counter('grpc.server.messages.received', 'Messages received', counters.messagesReceived, tags)
  yield counter('grpc.server.messages.sent', 'Messages sent', counters.messagesSent, tags)
  yield counter('grpc.server.received', 'Bytes received', counters.bytesReceived, tags, 'bytes')
  yield counter('grpc.server.sent', 'Bytes sent', counters.bytesSent, tags, 'bytes')
}
