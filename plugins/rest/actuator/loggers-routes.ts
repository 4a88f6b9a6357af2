import { LoggerJson, LoggersJson, Type } from '../../../src/api/index.js'
import {
  isAuditLogger,
  LOG_LEVELS,
  type LoggerControl,
  type LoggerLevel,
  parseLevel
} from '../../../src/kernel/index.js'
import { BadRequest, defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { ACTUATOR_ROUTE_DEFAULTS, actuatorMediaType, describeActuatorResponse } from './actuator-json.js'

export interface LoggersRoutesOptions {
  readonly basePath: string
  readonly logging: Pick<LoggerControl, 'logger' | 'levels' | 'setLevel'>
}

/** The levels that are listed to clients. FATAL is accepted too, but nothing is logged at that level. */
const OFFERED = [...LOG_LEVELS].reverse().filter(level => level !== 'FATAL')
const LOGGER_NAME = /^[\w$-]+(\.[\w$-]+)*$/
const COMMON = { ...ACTUATOR_ROUTE_DEFAULTS, operation: 'ADMINISTER_NODE', adminContext: true } as const
const LoggerParams = Type.Object({ name: Type.String({ description: 'Logger name', examples: ['ROOT'] }) })

/** Returns the routes of `/actuator/loggers`, which show the log levels and change them until the next restart. */
export function loggersRoutes({ basePath, logging }: LoggersRoutesOptions): HttpRoute[] {
  const log = logging.logger.child({ logger: 'io.axoniq.axonserver.logging' })
  return [
    defineRoute({
      ...COMMON,
      path: `${basePath}/loggers`,
      summary: 'List the log levels',
      responses: { 200: describeActuatorResponse('The log levels, keyed by logger name', LoggersJson) },
      handle(request) {
        const loggers = Object.fromEntries(
          [...logging.levels()].map(([name, level]) => [name, describe(level)])
        )
        return { type: actuatorMediaType(request), json: { levels: OFFERED, loggers, groups: {} } }
      }
    }),
    defineRoute({
      ...COMMON,
      path: `${basePath}/loggers/:name`,
      summary: 'Get the level of a logger',
      params: LoggerParams,
      responses: {
        200: describeActuatorResponse('`configuredLevel` is null if the level is inherited', LoggerJson)
      },
      handle(request) {
        const requested = request.params.name.toLowerCase()
        const [, level] = [...logging.levels()].find(([name]) => name.toLowerCase() === requested) ?? []
        if (level === undefined) throw new BadRequest('No such logger', 404)
        return { type: actuatorMediaType(request), json: describe(level) }
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: `${basePath}/loggers/:name`,
      summary: 'Set the level of a logger until the next restart',
      params: LoggerParams,
      body: Type.Object(
        { configuredLevel: Type.Optional(Type.String()) },
        { description: `${OFFERED.join(', ')}, or null to inherit`, examples: [{ configuredLevel: 'INFO' }] }
      ),
      audit: ({ body }) => ({ level: body.configuredLevel ?? null }),
      responses: { 204: { description: 'The level was set' } },
      handle({ params: { name }, body: { configuredLevel } }) {
        if (!LOGGER_NAME.test(name)) throw new BadRequest(`"${name}" is not a valid logger name`)
        const level = configuredLevel === undefined ? undefined : parseLevel(configuredLevel)
        if (configuredLevel !== undefined && level === undefined)
          throw new BadRequest(
            `configuredLevel is ${JSON.stringify(configuredLevel)}, but must be ${OFFERED.join(', ')}, or null to inherit`
          )
        if (!logging.setLevel(name, level))
          throw new BadRequest(
            isAuditLogger(name)
              ? 'The audit log cannot be turned down while the node runs. Set logging.level.AUDIT, and restart the node'
              : 'Too many loggers have their own level. Reset some with {"configuredLevel":null}'
          )
        log.info({ name, configured: level ?? 'inherited' }, 'changed a log level until the next restart')
        return { status: 204 }
      }
    })
  ]
}

function describe({ configured, effective }: LoggerLevel) {
  return { configuredLevel: configured ?? null, effectiveLevel: effective }
}
