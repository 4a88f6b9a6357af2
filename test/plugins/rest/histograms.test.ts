import t from 'tap'
import { metricJson } from '../../../plugins/rest/actuator/metric-json.js'
import { prometheusLines } from '../../../plugins/rest/actuator/prometheus-text.js'
import { DurationHistogram, histogram } from '../../../src/kernel/index.js'

function latencies(context: string, ...durationsMs: number[]) {
  const durations = new DurationHistogram()
  for (const durationMs of durationsMs) durations.record(durationMs)
  return histogram('a.duration', 'Latency', durations, { context })
}

t.test('Prometheus gets cumulative buckets in seconds, with inclusive bounds', async t => {
  const lines = [...prometheusLines([latencies('x', 0, 1, 1.5, 40_000)])].join('').split('\n')
  for (const line of [
    '# TYPE a_duration_seconds histogram',
    'a_duration_seconds_bucket{context="x",le="0.00025"} 1',
    'a_duration_seconds_bucket{context="x",le="0.001"} 2',
    'a_duration_seconds_bucket{context="x",le="0.0025"} 3',
    'a_duration_seconds_bucket{context="x",le="30"} 3',
    'a_duration_seconds_bucket{context="x",le="+Inf"} 4',
    'a_duration_seconds_count{context="x"} 4',
    'a_duration_seconds_sum{context="x"} 40.0025'
  ])
    t.ok(lines.includes(line), line)
})

t.test('the JSON of a histogram has the count and the total time of all its series', async t => {
  t.same(JSON.parse(metricJson([latencies('x', 500), latencies('y', 250, 250)])).measurements, [
    { statistic: 'COUNT', value: 3 },
    { statistic: 'TOTAL_TIME', value: 1 }
  ])
})
