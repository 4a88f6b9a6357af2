import { clientNetworkKey, LogRateLimiter } from '../../src/access/index.js'
import { type Logger, type PropertyName, type Settings, systemClock } from '../../src/kernel/index.js'
import { type IncomingRequest, requestPath } from './incoming-request.js'

const READING_METHODS = new Set(['GET', 'HEAD', 'OPTIONS'])
const SECRET_PARAMETER = /token|password|secret|credential/i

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

const LIMITED_PATH_MAX = 200

/** The status that is logged if a handler gave up because its caller had disconnected, as in nginx. The change may have been made. */
export const CLIENT_CLOSED_REQUEST = 499

/**
 * Returns a function that logs a completed mutating request with its caller, path, address and status. If access control is enabled,
 * rejections, logins and logouts are logged at a limited rate, because anyone can trigger them.
 */
export function requestAuditor(
  audit: Logger,
  isGuarded: boolean
): (request: IncomingRequest, status: number) => void {
  const byNetwork = new LogRateLimiter(systemClock)
  const byIdentity = new LogRateLimiter(systemClock)
  const limitedFields = (request: IncomingRequest) => {
    if (!request.rights.isIdentified) return byNetwork.next(clientNetworkKey(request.ip))
    const fields = byIdentity.next(request.rights.identity.id)
    return fields && request.url.length <= LIMITED_PATH_MAX
      ? { ...maskedParameters(request), ...fields }
      : fields
  }
  return (request, status) => {
    const { method, ip: from, rights, route } = request
    // The step-down route is a GET, but it changes the leader.
    if (READING_METHODS.has(method) && route?.operation !== 'RAFT_STEPDOWN') return
    const isRejected = status >= 400 && status < 500 && status !== CLIENT_CLOSED_REQUEST
    const isLimited = isGuarded && (!rights.isIdentified || isRejected || route?.operation === 'OPEN')
    const fields = isLimited ? limitedFields(request) : maskedParameters(request)
    if (fields === undefined) return
    const path = requestPath(request).slice(0, isLimited ? LIMITED_PATH_MAX : undefined)
    audit.info({ ...fields, from, status }, `[${rights.identity.name}] ${method} ${path}`)
  }
}

function maskedParameters({ query }: IncomingRequest): Record<string, unknown> {
  const masked = Object.entries(query).map(([name, value]) => [
    name,
    SECRET_PARAMETER.test(name) ? '******' : value
  ])
  return masked.length === 0 ? {} : { parameters: Object.fromEntries(masked) }
}
