import type { EventStore } from '../../src/eventstore/index.js'
import { gauge, type MetricsSource, maxGauge } from '../../src/kernel/index.js'
import type { Messaging } from '../../src/messaging/index.js'

/**
 * Creates the metrics of the event processors whose clients are connected to this node, so that each series appears once per cluster.
 * The lag is measured against the local replica. A node without one reports only the position.
 */
export function processorMetrics({ processors }: Messaging, eventStore: EventStore): MetricsSource {
  return {
    *measurements() {
      const lastTokens = new Map(eventStore.stores().map(store => [store.name, store.lastToken()]))
      for (const { client, info } of processors.localReports()) {
        const tags = { context: client.context, processor: info.processorName, client: client.clientId }
        const segments = info.segmentStatus
        const failing = segments.filter(({ errorState }) => errorState !== '').length
        yield gauge(
          'myelin.processors.running',
          '1 while the client runs the event processor, and 0 while it is paused',
          Number(info.running),
          tags
        )
        yield gauge(
          'myelin.processors.failing',
          '1 while the client reports an error for the event processor or one of its segments',
          Number(info.error || failing > 0),
          tags
        )
        yield gauge(
          'myelin.processors.segments',
          'Segments of the event processor that the client has claimed',
          segments.length,
          tags
        )
        yield gauge(
          'myelin.processors.segments.failing',
          'Claimed segments for which the client reports an error',
          failing,
          tags
        )
        if (segments.length === 0) continue
        const slowest = segments.reduce(
          (min, { tokenPosition }) => Math.min(min, tokenPosition),
          Number.POSITIVE_INFINITY
        )
        yield gauge(
          'myelin.processors.position',
          "Token that the client's slowest segment has reached",
          slowest,
          tags
        )
        const lastToken = lastTokens.get(client.context)
        if (lastToken === undefined) continue
        yield maxGauge(
          'myelin.processors.lag',
          "Number of events by which the client's slowest segment is behind; absent on a node that does not store the context",
          Math.max(0, lastToken - slowest),
          tags
        )
      }
    }
  }
}
