import { type AuditLog, outcomeOf } from '../../src/access/index.js'
import type { Logger, PropertyName, Settings } from '../../src/kernel/index.js'
import {
  type AuditDetails,
  type HttpRequest,
  type HttpRoute,
  isAuditedRoute,
  type RouteInput
} from '../../src/wire/index.js'
import { type IncomingRequest, requestPath } from './incoming-request.js'

const READING_METHODS = new Set(['GET', 'HEAD', 'OPTIONS'])

/** Logs whether TLS, access control and development mode are enabled. Called at startup. */
export function logSecuritySettings(settings: Settings, audit: Logger): void {
  const state = (property: PropertyName) => (settings.boolean(property) ? 'enabled' : 'disabled')
  audit.info(
    `SSL is ${state('axoniq.axonserver.ssl.enabled')}, access control is ${state('axoniq.axonserver.accesscontrol.enabled')}`
  )
  if (settings.boolean('axoniq.axonserver.devmode.enabled')) {
    audit.info('development mode is enabled: the events of the default context can be deleted over HTTP')
  }
}

/** Returns what a route declares about a valid request. One that cannot be described is still recorded, and its handler refuses it. */
export function describeRequest(
  { audit }: HttpRoute,
  request: HttpRequest,
  input: RouteInput
): AuditDetails | undefined {
  if (!audit) return undefined
  try {
    return audit === true ? input.query : audit(request, input)
  } catch {
    return undefined
  }
}

/** Records a completed request, if its route is audited. Without a route, it is recorded unless its method is one that only reads. */
export function auditRequest(log: AuditLog, request: IncomingRequest, status: number): void {
  const { method, ip: from, rights, route, auditDetails: details } = request
  if (route === undefined ? READING_METHODS.has(method) : !isAuditedRoute(route)) return
  const action = `${method} ${requestPath(request)}`
  log.write({
    rights,
    action,
    from,
    details,
    outcome: outcomeOf(status),
    status,
    isOpen: route?.operation === 'OPEN'
  })
}
