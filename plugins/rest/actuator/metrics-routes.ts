import { MetricJson, MetricNames, Type } from '../../../src/api/index.js'
import type { LoggerControl, Measurement } from '../../../src/kernel/index.js'
import { BadRequest, type CallRights, defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { ACTUATOR_ROUTE_DEFAULTS, actuatorMediaType, describeActuatorResponse } from './actuator-json.js'
import { metricJson, percentileJson } from './metric-json.js'
import { prometheusLines, prometheusName } from './prometheus-text.js'
import { type Metrics, Scrape, type ScrapeOptions } from './scrape.js'
import { hasPercentiles, PERCENTILE_SUFFIX, QUANTILES } from './series.js'
import { forEachInTurns, sharedRounds } from './shared-rounds.js'
import { viewerOf } from './viewer.js'

const CHUNK_LENGTH = 64 * 1024

const SELECTION = {
  diagnostic: Type.Optional(
    Type.Boolean({ description: 'Include the diagnostic metrics, which any release may change or remove' })
  )
}

interface ScrapeRequest {
  readonly rights: CallRights
  readonly query: { readonly diagnostic?: boolean | undefined }
}

export interface MetricsRoutesOptions extends ScrapeOptions {
  readonly basePath: string
  readonly logging: Pick<LoggerControl, 'logger'>
}

/** Returns the routes of `/actuator/metrics`. Concurrent requests share one collection of the metrics. */
export function metricsRoutes(options: MetricsRoutesOptions): HttpRoute[] {
  const respond = scrapes(options)
  return [
    defineRoute({
      ...ACTUATOR_ROUTE_DEFAULTS,
      path: `${options.basePath}/metrics`,
      summary: 'List the metrics of this node',
      query: Type.Object(SELECTION),
      responses: { 200: describeActuatorResponse('The metric names', MetricNames) },
      async handle(request) {
        const body = await respond(request, 'names', metrics =>
          JSON.stringify({ names: [...metrics.values()].flatMap(([first]) => namesOf(first!)).sort() })
        )
        return { type: actuatorMediaType(request), body: body! }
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
        ),
        ...SELECTION
      }),
      responses: { 200: describeActuatorResponse('The sum over the matching series', MetricJson) },
      async handle(request) {
        const { name } = request.params
        const tags = parseTags(request.query.tag)
        const body = await respond(request, JSON.stringify([name, tags]), metrics =>
          meter(metrics, name, tags)
        )
        if (body === undefined)
          throw new BadRequest(
            'No metric has this name and these tags. A diagnostic one needs ?diagnostic=true',
            404
          )
        return { type: actuatorMediaType(request), body }
      }
    })
  ]
}

/** Returns the route of `/actuator/prometheus`. Concurrent requests share one scrape. */
export function prometheusRoute(options: MetricsRoutesOptions): HttpRoute {
  const respond = scrapes(options)
  return defineRoute({
    ...ACTUATOR_ROUTE_DEFAULTS,
    path: `${options.basePath}/prometheus`,
    summary: 'Get all metrics for Prometheus',
    query: Type.Object(SELECTION),
    responses: {
      200: {
        description: 'Text exposition format 0.0.4',
        type: 'text/plain',
        schema: Type.String({ examples: ['process_uptime_seconds{axonserver="node-1"} 12.5\n'] })
      }
    },
    handle: async request => ({
      type: 'text/plain; version=0.0.4; charset=utf-8',
      body: (await respond(request, 'text', prometheusText))!
    })
  })
}

function namesOf(measurement: Measurement): string[] {
  const { name } = measurement
  return hasPercentiles(measurement) ? [name, name + PERCENTILE_SUFFIX] : [name]
}

type TagFilter = readonly (readonly [key: string, value: string])[]

/** Returns the JSON of a metric, or undefined if no metric has this name and these tags. */
function meter(metrics: Metrics, name: string, tags: TagFilter): string | undefined {
  const named = metrics.get(name) ?? []
  if (named.length > 0 || !name.endsWith(PERCENTILE_SUFFIX)) {
    const matching = filterByTags(named, tags)
    return matching.length === 0 ? undefined : metricJson(matching)
  }
  const timers = (metrics.get(name.slice(0, -PERCENTILE_SUFFIX.length)) ?? []).filter(hasPercentiles)
  const phi = tags.find(([key]) => key === 'phi')?.[1]
  const otherTags = tags.filter(([key]) => key !== 'phi')
  const matching = filterByTags(timers, otherTags)
  const isKnown = phi === undefined || QUANTILES.includes(phi)
  return matching.length === 0 || !isKnown ? undefined : percentileJson(matching, phi)
}

function filterByTags(measurements: readonly Measurement[], tags: TagFilter): Measurement[] {
  return measurements.filter(measurement => tags.every(([key, value]) => measurement.tags?.[key] === value))
}

/** Returns a function that renders a response from the metrics that the caller may see. `what` identifies the response. */
function scrapes(options: MetricsRoutesOptions) {
  const round = sharedRounds<Scrape, Buffer | undefined>(() =>
    Scrape.collect(options, options.logging.logger)
  )
  return (
    { rights, query: { diagnostic = false } }: ScrapeRequest,
    what: string,
    render: (metrics: Metrics) => string | undefined | Promise<Buffer>
  ) => {
    const viewer = viewerOf(rights)
    return round(`${viewer.key} ${diagnostic} ${what}`, async scrape => {
      const visible = await scrape.visibleTo(viewer)
      const body = await render(diagnostic ? visible : withoutDiagnostic(visible))
      return typeof body === 'string' ? Buffer.from(body) : body
    })
  }
}

function withoutDiagnostic(metrics: Metrics): Metrics {
  return new Map([...metrics].filter(([, [first]]) => !first!.isDiagnostic))
}

async function prometheusText(metrics: Metrics): Promise<Buffer> {
  const chunks: Buffer[] = []
  let text = ''
  // Different names may become the same name in Prometheus, which accepts only one heading per name.
  for (const alike of Map.groupBy(metrics.values(), ([first]) => prometheusName(first!)).values())
    await forEachInTurns(prometheusLines(alike.flat()), lines => {
      text += lines
      if (text.length < CHUNK_LENGTH) return
      chunks.push(Buffer.from(text))
      text = ''
    })
  return Buffer.concat([...chunks, Buffer.from(text)])
}

function parseTags(tags: readonly string[] = []): TagFilter {
  return tags.map(text => {
    const colon = text.indexOf(':')
    if (colon < 1) throw new BadRequest(`Invalid tag filter tag=${text}: expected tag=key:value`)
    return [text.slice(0, colon), text.slice(colon + 1)]
  })
}
