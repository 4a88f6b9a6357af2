import { MetricJson, MetricNames, Type } from '../../../src/api/index.js'
import {
  coalesced,
  type Logger,
  type LoggerControl,
  type Measurement,
  type MetricsSource,
  systemClock
} from '../../../src/kernel/index.js'
import { BadRequest, defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { ACTUATOR_ROUTE_DEFAULTS, actuatorMediaType, describeActuatorResponse } from './actuator-json.js'
import { inBatches } from './in-batches.js'
import { metricJson, percentileJson } from './metric-json.js'
import { hasPercentiles, PERCENTILE_SUFFIX, QUANTILES } from './percentiles.js'
import { prometheusLines } from './prometheus-text.js'

export interface MetricsRoutesOptions {
  readonly basePath: string
  readonly sources: readonly MetricsSource[]
  /** Added to every metric as the tag `axonserver`. */
  readonly nodeName: string
  readonly logging: Pick<LoggerControl, 'logger'>
}

/** Returns the routes of `/actuator/metrics`. Concurrent requests share one collection of the metrics. */
export function metricsRoutes(options: MetricsRoutesOptions): HttpRoute[] {
  const collected = coalesced(systemClock, () => collect(options), { isSerial: true })
  return [
    defineRoute({
      ...ACTUATOR_ROUTE_DEFAULTS,
      path: `${options.basePath}/metrics`,
      summary: 'List the metrics of this node',
      responses: { 200: describeActuatorResponse('The metric names', MetricNames) },
      async handle(request) {
        const names = [...new Set((await collected()).flatMap(namesOf))].sort()
        return { type: actuatorMediaType(request), json: { names } }
      }
    }),
    defineRoute({
      ...ACTUATOR_ROUTE_DEFAULTS,
      path: `${options.basePath}/metrics/:name`,
      summary: 'Get a metric',
      params: Type.Object({
        name: Type.String({ description: 'Metric name', examples: ['process.uptime'] })
      }),
      query: Type.Object({
        tag: Type.Optional(
          Type.Array(Type.String(), { description: 'Only series with these tags, each as `key:value`' })
        )
      }),
      responses: { 200: describeActuatorResponse('The sum over the matching series', MetricJson) },
      async handle(request) {
        const json = meter(await collected(), request.params.name, parseTags(request.query.tag))
        if (json === undefined) throw new BadRequest('No metric has this name and these tags', 404)
        return { type: actuatorMediaType(request), body: Buffer.from(json) }
      }
    })
  ]
}

/** Returns the route of `/actuator/prometheus`. Concurrent requests share one scrape. */
export function prometheusRoute(options: MetricsRoutesOptions): HttpRoute {
  const text = coalesced(systemClock, () => scrape(options), { isSerial: true })
  return defineRoute({
    ...ACTUATOR_ROUTE_DEFAULTS,
    path: `${options.basePath}/prometheus`,
    summary: 'Get all metrics for Prometheus',
    responses: {
      200: {
        description: 'Text exposition format 0.0.4',
        type: 'text/plain',
        schema: Type.String({ examples: ['process_uptime_seconds{axonserver="node-1"} 12.5\n'] })
      }
    },
    handle: async () => ({ type: 'text/plain; version=0.0.4; charset=utf-8', body: await text() })
  })
}

function namesOf(measurement: Measurement): string[] {
  const { name } = measurement
  return hasPercentiles(measurement) ? [name, name + PERCENTILE_SUFFIX] : [name]
}

type TagFilter = readonly (readonly [key: string, value: string])[]

/** Returns the JSON of a metric, or undefined if no metric has this name and these tags. */
function meter(all: readonly Measurement[], name: string, tags: TagFilter): string | undefined {
  const named = all.filter(measurement => measurement.name === name)
  if (named.length > 0 || !name.endsWith(PERCENTILE_SUFFIX)) {
    const matching = filterByTags(named, tags)
    return matching.length === 0 ? undefined : metricJson(matching)
  }
  const timers = all.filter(timer => hasPercentiles(timer) && timer.name + PERCENTILE_SUFFIX === name)
  const phi = tags.find(([key]) => key === 'phi')?.[1]
  const otherTags = tags.filter(([key]) => key !== 'phi')
  const matching = filterByTags(timers, otherTags)
  const isKnown = phi === undefined || QUANTILES.includes(phi)
  return matching.length === 0 || !isKnown ? undefined : percentileJson(matching, phi)
}

function filterByTags(measurements: readonly Measurement[], tags: TagFilter): Measurement[] {
  return measurements.filter(measurement => tags.every(([key, value]) => measurement.tags?.[key] === value))
}

async function scrape(options: MetricsRoutesOptions): Promise<Buffer> {
  const chunks: Buffer[] = []
  for await (const lines of inBatches(prometheusLines(await collect(options))))
    chunks.push(Buffer.from(lines.join('')))
  return Buffer.concat(chunks)
}

async function collect({ sources, nodeName, logging }: MetricsRoutesOptions): Promise<Measurement[]> {
  let all: Measurement[] = []
  for (const source of sources) all = all.concat(await read(source, nodeName, logging.logger))
  return all
}

/** Reads the measurements of one source. A failing source is logged and skipped, so that the other metrics remain available. */
async function read(source: MetricsSource, axonserver: string, log: Logger): Promise<Measurement[]> {
  try {
    const all: Measurement[] = []
    for await (const batch of inBatches(source.measurements()))
      for (const one of batch) all.push({ ...one, tags: Object.assign({}, one.tags, { axonserver }) })
    return all
  } catch (error) {
    log.error({ error }, 'failed to read a metrics source')
    return []
  }
}

function parseTags(tags: readonly string[] = []): TagFilter {
  return tags.map(text => {
    const colon = text.indexOf(':')
    if (colon < 1) throw new BadRequest(`Invalid tag filter tag=${text}: expected tag=key:value`)
    return [text.slice(0, colon), text.slice(colon + 1)]
  })
}
