import { diagnostic, gauge, type MetricsSource, maxGauge } from '../../src/kernel/index.js'
import { type Messaging, segmentLag } from '../../src/messaging/index.js'

/**
 * Creates the metrics of the event processors whose clients are connected to this node, so that each series appears once per cluster.
 * Progress comes from the latest sample, which is a few seconds old.
 */
export function processorMetrics({ progress, waits }: Messaging): MetricsSource {
  return {
    *measurements() {
      for (const [context, count] of waits.counts)
        yield diagnostic(
          gauge(
            'myelin.processors.waits',
            'Queries and requests that are waiting for a processor or a stream to catch up',
            count,
            { context }
          )
        )
      for (const { client, info } of progress.localReports()) {
        const tags = { context: client.context, processor: info.processorName, client: client.clientId }
        const segments = info.segmentStatus
        const isFailing = info.error || segments.some(({ errorState }) => errorState !== '')
        yield gauge(
          'myelin.processors.failing',
          '1 while the client reports an error for the event processor or one of its segments',
          Number(isFailing),
          tags
        )
        if (segments.length === 0) continue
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
