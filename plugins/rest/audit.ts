import type { FastifyInstance, FastifyRequest } from 'fastify'
import { LogRateLimiter, networkOf } from '../../src/access/index.js'
import { type Logger, type PropertyName, type Settings, systemClock } from '../../src/kernel/index.js'

const READING_METHODS = new Set(['GET', 'HEAD', 'OPTIONS'])
const SECRET_PARAMETER = /token|password|secret|credential/i

/** Logs at the start whether TLS, access control and development mode are on. */
export function auditProtection(settings: Settings, audit: Logger): void {
  const state = (property: PropertyName) => (settings.boolean(property) ? 'enabled' : 'disabled')
  audit.info(
    `SSL is ${state('axoniq.axonserver.ssl.enabled')}, access control is ${state('axoniq.axonserver.accesscontrol.enabled')}`
  )
  if (settings.boolean('axoniq.axonserver.devmode.enabled')) {
    audit.info('development mode is enabled: the events of the context default can be deleted over HTTP')
  }
}

const LIMITED_PATH_MAX = 200

/**
 * Logs every request for a change: caller, path, address and status. With access control, the lines that a caller can
 * cause without any right are limited: refusals, logins and logouts.
 */
export function auditRequests(app: FastifyInstance, audit: Logger, isGuarded: boolean): void {
  const strangers = new LogRateLimiter(systemClock)
  const known = new LogRateLimiter(systemClock)
  const limitedLine = (request: FastifyRequest) => {
    if (!request.rights.isIdentified) return strangers.next(networkOf(request.ip))
    const line = known.next(request.rights.identity.id)
    return line && request.url.length <= LIMITED_PATH_MAX ? { ...parametersOf(request), ...line } : line
  }
  app.addHook('onResponse', (request, reply, done) => {
    const { method, ip: from, rights, routeOptions } = request
    const { statusCode: status } = reply
    const [path = ''] = request.url.split('?')
    // This GET makes a leader step down, so it is a change.
    const isReading = READING_METHODS.has(method) && routeOptions.config?.operation !== 'RAFT_STEPDOWN'
    done()
    if (isReading) return
    const isRefused = status >= 400 && status < 500
    const isLimited =
      isGuarded && (!rights.isIdentified || isRefused || routeOptions.config?.operation === 'OPEN')
    const line = isLimited ? limitedLine(request) : parametersOf(request)
    if (line === undefined) return
    const shown = isLimited ? path.slice(0, LIMITED_PATH_MAX) : path
    audit.info({ ...line, from, status }, `[${rights.identity.name}] ${method} ${shown}`)
  })
}

function parametersOf({ query }: FastifyRequest): Record<string, unknown> {
  const given = Object.entries(query as Record<string, unknown>)
  const shown = given.map(([name, value]) => [name, SECRET_PARAMETER.test(name) ? '******' : value])
  return given.length === 0 ? {} : { parameters: Object.fromEntries(shown) }
}
