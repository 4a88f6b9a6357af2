import { Type } from '../../../src/api/index.js'
import {
  type Health,
  type HealthCheck,
  type HealthStatus,
  reasonOf,
  systemClock,
  TIMED_OUT,
  withTimeout
} from '../../../src/kernel/index.js'
import { BadRequest, defineRoute, type HttpRequest, type HttpRoute } from '../../../src/wire/index.js'
import type { RestOptions } from '../rest-options.js'
import { ACTUATOR_ROUTE_DEFAULTS, actuatorMediaType, describeActuatorResponse } from './actuator-json.js'
import { HealthDetails } from './health-details.js'
import { forEachInTurns, sharedRounds } from './shared-rounds.js'
import { type Viewer, viewerOf } from './viewer.js'

/** Requests share their runs of the checks, so a check that never finished would block all later requests. */
const CHECK_TIMEOUT_MS = 30_000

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
  const responder = (
    checks: readonly HealthCheck[],
    render: (components: readonly Component[], viewer: Viewer | undefined) => Rendered
  ) => {
    const round = sharedRounds<Component[], Rendered>(() => runChecks(checks))
    return async (request: Pick<HttpRequest, 'headers' | 'rights'>) => {
      const isDetailed =
        showsDetails === 'always' || (showsDetails === 'when-authorized' && request.rights.isIdentified)
      const viewer = isDetailed ? viewerOf(request.rights) : undefined
      const { status, body } = await round(viewer?.key ?? '', components => render(components, viewer))
      return { status: healthCode(status), type: actuatorMediaType(request), body }
    }
  }
  const componentResponder = (check: HealthCheck) =>
    responder([check], ([component], viewer) => ({
      status: component!.status,
      body: Buffer.from(componentJson(component!, viewer))
    }))
  const checks = [...options.checks].sort((a, b) => (a.name < b.name ? -1 : 1))
  const responders = new Map(checks.map(check => [check.name, componentResponder(check)]))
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
      handle: responder(checks, (components, viewer) => nodeHealth(components, viewer, probes))
    }),
    defineRoute({
      ...ACTUATOR_ROUTE_DEFAULTS,
      path: `${basePath}/health/:component`,
      summary: 'Get the health of one component',
      params: Type.Object({ component: Type.String({ description: 'Component name', examples: ['raft'] }) }),
      responses: COMPONENT_RESPONSES,
      handle(request) {
        const respond = responders.get(request.params.component)
        if (respond === undefined) throw new BadRequest('No such health component', 404)
        return respond(request)
      }
    }),
    ...(probes ? Object.entries(PROBES) : []).map(([probe, component]) =>
      defineRoute({
        ...ACTUATOR_ROUTE_DEFAULTS,
        path: `${basePath}/health/${probe}`,
        summary: `Get the result of the ${probe} probe`,
        responses: COMPONENT_RESPONSES,
        handle:
          responders.get(component) ??
          componentResponder({ name: component, check: () => ({ status: 'UNKNOWN' }) })
      })
    )
  ]
}

/** The result of a check, with its details already bounded. */
interface Component {
  readonly name: string
  readonly status: HealthStatus
  readonly details?: HealthDetails | undefined
}

interface Rendered {
  readonly status: HealthStatus
  readonly body: Buffer
}

async function runChecks(checks: readonly HealthCheck[]): Promise<Component[]> {
  const running: Promise<Health>[] = []
  await forEachInTurns(checks, check => running.push(runCheck(check)))
  const components: Component[] = []
  for (const [index, { name }] of checks.entries()) {
    const { status, details } = await running[index]!
    components.push({ name, status, details: details && (await HealthDetails.of(name, details)) })
  }
  return components
}

/** Runs a check. If the check throws or hangs, its component is reported as DOWN and the request does not fail. */
async function runCheck(check: HealthCheck): Promise<Health> {
  try {
    const health = await withTimeout({ clock: systemClock, timeoutMs: CHECK_TIMEOUT_MS }, () => check.check())
    if (health !== TIMED_OUT) return health
    return {
      status: 'DOWN',
      details: { error: `The check did not finish within ${CHECK_TIMEOUT_MS / 1000} s` }
    }
  } catch (error) {
    return { status: 'DOWN', details: { error: reasonOf(error) } }
  }
}

/** Renders one component. Without a viewer, the details are left out. */
function componentJson({ status, details }: Component, viewer: Viewer | undefined): string {
  const json = viewer && details?.json(viewer)
  return `{"status":${JSON.stringify(status)}${json === undefined ? '' : `,"details":${json}`}}`
}

/** Renders the health of the node. Without a viewer, the components are left out. */
function nodeHealth(
  components: readonly Component[],
  viewer: Viewer | undefined,
  hasProbes: boolean
): Rendered {
  const status = SEVERITY.find(worst => components.some(({ status }) => status === worst)) ?? 'UNKNOWN'
  const members = [`"status":"${status}"`]
  if (viewer !== undefined) {
    const listed = components.map(one => `${JSON.stringify(one.name)}:${componentJson(one, viewer)}`)
    members.push(`"components":{${listed.join(',')}}`)
  }
  if (hasProbes) members.push(`"groups":${JSON.stringify(Object.keys(PROBES))}`)
  return { status, body: Buffer.from(`{${members.join(',')}}`) }
}
