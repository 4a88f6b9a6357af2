import type { FastifyReply, FastifyRequest } from 'fastify'
import {
  coalesced,
  type Health,
  type HealthCheck,
  type HealthStatus,
  reasonOf,
  systemClock
} from '../../../src/kernel/index.js'
import { ACTUATOR } from '../descriptions/actuator.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import { pathParameter } from '../parameters.js'
import type { RestOptions } from '../rest-options.js'
import { sendActuatorJson } from './actuator-json.js'

/** Most severe first. */
const SEVERITY: readonly HealthStatus[] = ['DOWN', 'OUT_OF_SERVICE', 'WARN', 'UP', 'UNKNOWN']

export interface HealthRoutesOptions {
  readonly checks: readonly HealthCheck[]
  readonly basePath: string
  readonly showsDetails: RestOptions['showsDetails']
  readonly probes: boolean
  /** HTTP status for a status of health. */
  readonly healthCode: (status: HealthStatus) => number
}

/** The component that each probe checks. */
const PROBES = { liveness: 'livenessState', readiness: 'readinessState' }

/** `/actuator/health`: its status is the worst one of its components. */
export function healthRoutes(options: HealthRoutesOptions): Routes {
  const { checks, basePath, showsDetails, probes, healthCode } = options
  const isShown = ({ rights }: FastifyRequest) =>
    showsDetails === 'always' || (showsDetails === 'to the known' && rights.isIdentified)
  const send = (request: FastifyRequest, reply: FastifyReply, body: { readonly status: HealthStatus }) =>
    sendActuatorJson(request, reply.code(healthCode(body.status)), JSON.stringify(body))
  const sorted = checks.map(shared).sort((a, b) => (a.name < b.name ? -1 : 1))
  const groups = probes ? { groups: Object.keys(PROBES) } : {}
  return app => {
    app.get(`${basePath}/health`, needs('OPEN', ACTUATOR.health), async (request, reply) => {
      const components = await checkAll(sorted)
      const status = worst(Object.values(components).map(component => component.status))
      const parts = isShown(request) ? { components } : {}
      return send(request, reply, { status, ...parts, ...groups })
    })
    app.get(`${basePath}/health/:component`, needs('OPEN', ACTUATOR.component), async (request, reply) => {
      const check = sorted.find(({ name }) => name === pathParameter(request, 'component'))
      if (check === undefined) return reply.callNotFound()
      const health = await ask(check)
      return send(request, reply, isShown(request) ? health : { status: health.status })
    })
    if (!probes) return
    for (const [probe, component] of Object.entries(PROBES)) {
      const check = sorted.find(({ name }) => name === component)
      app.get(`${basePath}/health/${probe}`, needs('OPEN', ACTUATOR.probe), async (request, reply) => {
        const health: Health = check === undefined ? { status: 'UNKNOWN' } : await ask(check)
        return send(request, reply, isShown(request) ? health : { status: health.status })
      })
    }
  }
}

/** Anybody may ask for health, so callers share the work. */
function shared(check: HealthCheck): HealthCheck {
  return { name: check.name, check: coalesced(systemClock, () => check.check()) }
}

async function checkAll(checks: readonly HealthCheck[]): Promise<Record<string, Health>> {
  const results = await Promise.all(checks.map(async check => [check.name, await ask(check)] as const))
  return Object.fromEntries(results)
}

/** If a check throws, its component is DOWN, and the request still succeeds. */
async function ask(check: HealthCheck): Promise<Health> {
  try {
    return await check.check()
  } catch (error) {
    return { status: 'DOWN', details: { error: reasonOf(error) } }
  }
}

function worst(statuses: readonly HealthStatus[]): HealthStatus {
  return SEVERITY.find(status => statuses.includes(status)) ?? 'UNKNOWN'
}
