import { Type } from '../../../src/api/index.js'
import {
  coalesced,
  type Health,
  type HealthCheck,
  type HealthStatus,
  reasonOf,
  systemClock
} from '../../../src/kernel/index.js'
import { BadRequest, defineRoute, type HttpRequest, type HttpRoute } from '../../../src/wire/index.js'
import type { RestOptions } from '../rest-options.js'
import { ACTUATOR_ROUTE_DEFAULTS, actuatorMediaType, describeActuatorResponse } from './actuator-json.js'

/** Health statuses, most severe first. */
const SEVERITY: readonly HealthStatus[] = ['DOWN', 'OUT_OF_SERVICE', 'WARN', 'UP', 'UNKNOWN']

export interface HealthRoutesOptions {
  readonly checks: readonly HealthCheck[]
  readonly basePath: string
  readonly showsDetails: RestOptions['showsDetails']
  /** Whether to serve the liveness and readiness probes at their own paths. */
  readonly probes: boolean
  /** Maps a health status to an HTTP status. */
  readonly healthCode: (status: HealthStatus) => number
}

/** The component that each probe checks. */
const PROBES = { liveness: 'livenessState', readiness: 'readinessState' }

const Status = Type.String({ examples: ['UP'] })
const ComponentHealth = Type.Object({ status: Status, details: Type.Optional(Type.Object({})) })
const UNHEALTHY = {
  ...describeActuatorResponse('Unhealthy', Type.Object({ status: Status })),
  example: { status: 'DOWN' }
}
const COMPONENT_RESPONSES = { 200: describeActuatorResponse('Healthy', ComponentHealth), 503: UNHEALTHY }

/** Returns the routes of `/actuator/health`: the node as a whole, each component, and the probes. */
export function healthRoutes(options: HealthRoutesOptions): HttpRoute[] {
  const { basePath, showsDetails, probes, healthCode } = options
  const checks = options.checks.map(shared).sort((a, b) => (a.name < b.name ? -1 : 1))
  const findCheck = (component: string) => checks.find(({ name }) => name === component)
  const respond = (request: Pick<HttpRequest, 'headers' | 'rights'>, health: Health, always = {}) => {
    const isDetailed =
      showsDetails === 'always' || (showsDetails === 'when-authorized' && request.rights.isIdentified)
    const json = { ...(isDetailed ? health : { status: health.status }), ...always }
    return { status: healthCode(health.status), type: actuatorMediaType(request), json }
  }
  return [
    defineRoute({
      ...ACTUATOR_ROUTE_DEFAULTS,
      path: `${basePath}/health`,
      summary: 'Get the health of this node',
      responses: {
        200: describeActuatorResponse(
          'The overall status is that of the least healthy component',
          Type.Object({ status: Status, components: Type.Optional(Type.Dictionary(ComponentHealth)) })
        ),
        503: UNHEALTHY
      },
      async handle(request) {
        const results = await Promise.all(
          checks.map(async check => [check.name, await runCheck(check)] as const)
        )
        const worst = SEVERITY.find(status => results.some(([, health]) => health.status === status))
        const health = { status: worst ?? 'UNKNOWN', components: Object.fromEntries(results) }
        return respond(request, health, probes ? { groups: Object.keys(PROBES) } : {})
      }
    }),
    defineRoute({
      ...ACTUATOR_ROUTE_DEFAULTS,
      path: `${basePath}/health/:component`,
      summary: 'Get the health of one component',
      params: Type.Object({ component: Type.String({ description: 'Component name', examples: ['raft'] }) }),
      responses: COMPONENT_RESPONSES,
      async handle(request) {
        const check = findCheck(request.params.component)
        if (check === undefined) throw new BadRequest('No such health component', 404)
        return respond(request, await runCheck(check))
      }
    }),
    ...(probes ? Object.entries(PROBES) : []).map(([probe, component]) =>
      defineRoute({
        ...ACTUATOR_ROUTE_DEFAULTS,
        path: `${basePath}/health/${probe}`,
        summary: `Get the result of the ${probe} probe`,
        responses: COMPONENT_RESPONSES,
        async handle(request) {
          const check = findCheck(component)
          return respond(request, check === undefined ? { status: 'UNKNOWN' } : await runCheck(check))
        }
      })
    )
  ]
}

/** Makes concurrent requests share one run of a check, because the health routes need no credentials and could be flooded. */
function shared(check: HealthCheck): HealthCheck {
  return { name: check.name, check: coalesced(systemClock, () => check.check()) }
}

/** Runs a check. If the check throws, its component is reported as DOWN and the request does not fail. */
async function runCheck(check: HealthCheck): Promise<Health> {
  try {
    const { status, details } = await check.check()
    return { status, ...(details && { details }) }
  } catch (error) {
    return { status: 'DOWN', details: { error: reasonOf(error) } }
  }
}
