import { gauge, type MetricsSource, maxGauge } from '../../src/kernel/index.js'
import { type Messaging, segmentLag } from '../../src/messaging/index.js'

/**
 * Creates the metrics of the event processors whose clients are connected to this node, so that each series appears once per cluster.
 * Progress comes from the latest sample, which is a few seconds old.
 */
export function processorMetrics({ processors, progress, waits }: Messaging): MetricsSource {
  return {
    *measurements() {
      for (const [context, count] of waits.counts)
        yield gauge(
          'myelin.processors.waits',
          'Queries and requests that are waiting for a processor or a stream to catch up',
          count,
          { context }
        )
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
        const sample = progress.sampleOf({
          context: client.context,
          name: info.processorName,
          tokenStoreIdentifier: info.tokenStoreIdentifier
        })
        if (sample?.progress.lag === undefined) continue
        yield maxGauge(
          'myelin.processors.lag',
          "Number of events by which the client's slowest segment is behind",
          segments.reduce((max, segment) => Math.max(max, segmentLag(sample, segment)!), 0),
          tags
        )
        const { lagMs } = sample.progress
        if (lagMs === undefined) continue
        yield maxGauge(
          'myelin.processors.behind',
          'Age of the oldest event that the event processor has yet to handle',
          lagMs / 1000,
          tags,
          'seconds'
        )
      }
    }
  }
}
