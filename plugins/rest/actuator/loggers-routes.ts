import { LEVELS, type LoggerControl, type LoggerLevel, parseLevel } from '../../../src/kernel/index.js'
import { ACTUATOR } from '../descriptions/actuator.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import { BadRequest, objectBody, pathParameter } from '../parameters.js'
import { sendActuatorJson } from './actuator-json.js'

export interface LoggersRoutesOptions {
  readonly basePath: string
  readonly logging: Pick<LoggerControl, 'logger' | 'levels' | 'setLevel'>
}

/** The levels that tools offer. FATAL is accepted too, but no record has this level. */
const OFFERED = [...LEVELS].reverse().filter(level => level !== 'FATAL')
const LOGGER_NAME = /^[\w$-]+(\.[\w$-]+)*$/

/** `/actuator/loggers`: the levels of the log, which can be changed until the next start. */
export function loggersRoutes({ basePath, logging }: LoggersRoutesOptions): Routes {
  const log = logging.logger.child({ logger: 'io.axoniq.axonserver.logging' })
  return app => {
    app.get(`${basePath}/loggers`, needs('ADMINISTER_NODE', ACTUATOR.loggers), async (request, reply) => {
      const loggers = Object.fromEntries(
        [...logging.levels()].map(([name, level]) => [name, describe(level)])
      )
      const all = { levels: OFFERED, loggers, groups: {} }
      return sendActuatorJson(request, reply, JSON.stringify(all))
    })
    app.get(
      `${basePath}/loggers/:name`,
      needs('ADMINISTER_NODE', ACTUATOR.logger),
      async (request, reply) => {
        const name = pathParameter(request, 'name').toLowerCase()
        const found = [...logging.levels()].find(([known]) => known.toLowerCase() === name)
        if (found === undefined) return reply.callNotFound()
        return sendActuatorJson(request, reply, JSON.stringify(describe(found[1])))
      }
    )
    app.post(
      `${basePath}/loggers/:name`,
      needs('ADMINISTER_NODE', ACTUATOR.setLevel),
      async (request, reply) => {
        const name = pathParameter(request, 'name')
        if (!LOGGER_NAME.test(name)) throw new BadRequest(`"${name}" is no name of a logger`)
        const level = levelOf(objectBody(request).configuredLevel)
        if (!logging.setLevel(name, level)) {
          throw new BadRequest(
            'Too many loggers have a level of their own. Take some away with {"configuredLevel":null}'
          )
        }
        log.info(
          { name, configured: level ?? 'inherited' },
          'the level of a logger was changed until the next start'
        )
        return reply.code(204).send()
      }
    )
  }
}

function levelOf(value: unknown) {
  if (value === undefined || value === null) return undefined
  const level = typeof value === 'string' ? parseLevel(value) : undefined
  if (level === undefined) {
    throw new BadRequest(
      `configuredLevel is ${JSON.stringify(value)}: it may be ${OFFERED.join(', ')}, or null to inherit`
    )
  }
  return level
}

function describe({ configured, effective }: LoggerLevel) {
  return { configuredLevel: configured ?? null, effectiveLevel: effective }
}
