import type { FastifyRequest } from 'fastify'
import {
  coalesced,
  type Logger,
  type LoggerControl,
  type Measurement,
  type MetricsSource,
  systemClock
} from '../../../src/kernel/index.js'
import { ACTUATOR } from '../descriptions/actuator.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import { BadRequest, pathParameter } from '../parameters.js'
import { sendActuatorJson } from './actuator-json.js'
import { inSlices } from './in-slices.js'
import { metricJson, percentileJson } from './metric-json.js'
import { hasPercentiles, PERCENTILE_SUFFIX, PHIS } from './percentiles.js'
import { prometheusLines } from './prometheus-text.js'

export interface MetricsRoutesOptions {
  readonly basePath: string
  readonly sources: readonly MetricsSource[]
  /** Added to every metric as the tag `axonserver`. */
  readonly nodeName: string
  readonly logging: Pick<LoggerControl, 'logger'>
}

/** `/actuator/metrics`, collected once for the requests that arrive together. */
export function metricsRoutes(options: MetricsRoutesOptions): Routes {
  const { basePath } = options
  const collected = coalesced(systemClock, () => collect(options), { isSerial: true })
  return app => {
    app.get(`${basePath}/metrics`, needs('OPEN', ACTUATOR.metrics), async (request, reply) => {
      const names = [...new Set((await collected()).flatMap(namesOf))].sort()
      return sendActuatorJson(request, reply, JSON.stringify({ names }))
    })
    app.get(`${basePath}/metrics/:name`, needs('OPEN', ACTUATOR.metric), async (request, reply) => {
      const json = meter(await collected(), pathParameter(request, 'name'), tagsOf(request))
      return json === undefined ? reply.callNotFound() : sendActuatorJson(request, reply, json)
    })
  }
}

/** `/actuator/prometheus`. */
export function prometheusRoutes(options: MetricsRoutesOptions): Routes {
  const text = coalesced(systemClock, () => scrape(options), { isSerial: true })
  return app => {
    app.get(`${options.basePath}/prometheus`, needs('OPEN', ACTUATOR.prometheus), async (_request, reply) =>
      reply.type('text/plain; version=0.0.4; charset=utf-8').send(await text())
    )
  }
}

function namesOf(measurement: Measurement): string[] {
  const { name } = measurement
  return hasPercentiles(measurement) ? [name, name + PERCENTILE_SUFFIX] : [name]
}

type TagFilter = readonly (readonly [key: string, value: string])[]

/** Undefined: no metric has this name and these tags. */
function meter(all: readonly Measurement[], name: string, tags: TagFilter): string | undefined {
  const named = all.filter(measurement => measurement.name === name)
  if (named.length > 0 || !name.endsWith(PERCENTILE_SUFFIX)) {
    const wanted = having(named, tags)
    return wanted.length === 0 ? undefined : metricJson(wanted)
  }
  const timers = all.filter(timer => hasPercentiles(timer) && timer.name + PERCENTILE_SUFFIX === name)
  const phi = tags.find(([key]) => key === 'phi')?.[1]
  const wanted = having(
    timers,
    tags.filter(([key]) => key !== 'phi')
  )
  const isKnown = phi === undefined || PHIS.includes(phi)
  return wanted.length === 0 || !isKnown ? undefined : percentileJson(wanted, phi)
}

function having(measurements: readonly Measurement[], tags: TagFilter): Measurement[] {
  return measurements.filter(measurement => tags.every(([key, value]) => measurement.tags?.[key] === value))
}

async function scrape(options: MetricsRoutesOptions): Promise<Buffer> {
  const pieces: Buffer[] = []
  for await (const lines of inSlices(prometheusLines(await collect(options))))
    pieces.push(Buffer.from(lines.join('')))
  return Buffer.concat(pieces)
}

async function collect({ sources, nodeName, logging }: MetricsRoutesOptions): Promise<Measurement[]> {
  let all: Measurement[] = []
  for (const source of sources) all = all.concat(await read(source, nodeName, logging.logger))
  return all
}

/** Empty for a source that fails, so that the metrics of the others are still available. */
async function read(source: MetricsSource, axonserver: string, log: Logger): Promise<Measurement[]> {
  try {
    const all: Measurement[] = []
    for await (const slice of inSlices(source.measurements()))
      for (const one of slice) all.push({ ...one, tags: Object.assign({}, one.tags, { axonserver }) })
    return all
  } catch (error) {
    log.error({ error }, 'metrics are missing, because their source failed')
    return []
  }
}

function tagsOf(request: FastifyRequest): TagFilter {
  const { tag } = request.query as { readonly tag?: string | string[] }
  return [tag ?? []].flat().map(text => {
    const colon = text.indexOf(':')
    if (colon < 1) throw new BadRequest(`A tag is asked for as tag=key:value, not tag=${text}`)
    return [text.slice(0, colon), text.slice(colon + 1)]
  })
}
