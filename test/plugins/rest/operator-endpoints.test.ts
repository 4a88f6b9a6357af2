import t from 'tap'
import { environmentRoutes } from '../../../plugins/rest/actuator/environment-routes.js'
import { loggersRoutes } from '../../../plugins/rest/actuator/loggers-routes.js'
import { createSettings, loadConfiguration } from '../../../src/kernel/config/index.js'
import { createLogger } from '../../../src/kernel/logging/index.js'
import { inject, serve } from './fixtures.js'

const change = (name: string, body: unknown) => ({
  method: 'POST' as const,
  url: `/actuator/loggers/${name}`,
  headers: { 'content-type': 'application/json' },
  payload: JSON.stringify(body)
})

t.test('a changed log level takes effect immediately, until it is reset', async t => {
  const lines: string[] = []
  const logging = createLogger(createSettings({}), { write: line => lines.push(line) > 0 }, t.testdir())
  const app = await serve(t, [loggersRoutes({ basePath: '/actuator', logging })])
  const log = logging.logger.child({ logger: 'io.axoniq.axonserver.grpc' })
  const logs = () => {
    lines.length = 0
    log.debug('?')
    return lines.length === 1
  }
  t.notOk(logs())
  t.match(await inject(app, change('io.axoniq.axonserver', { configuredLevel: 'debug' })), {
    status: 204,
    text: ''
  })
  t.ok(logs())
  t.same((await inject(app, '/actuator/loggers/io.axoniq.axonserver.grpc')).body, {
    configuredLevel: null,
    effectiveLevel: 'DEBUG'
  })
  const { body } = await inject(app, '/actuator/loggers')
  t.match(body, {
    levels: ['OFF', 'ERROR', 'WARN', 'INFO', 'DEBUG', 'TRACE'],
    loggers: { ROOT: { configuredLevel: 'WARN', effectiveLevel: 'WARN' } },
    groups: {}
  })
  t.match(await inject(app, change('io.axoniq.axonserver', { configuredLevel: null })), { status: 204 })
  t.notOk(logs())
  t.equal(logging.records().get('DEBUG'), 1)
})

t.test('rejects an invalid level, an invalid logger name, and too many loggers', async t => {
  const logging = createLogger(createSettings({}), { write: () => true }, t.testdir())
  const app = await serve(t, [loggersRoutes({ basePath: '/actuator', logging })])
  t.match(await inject(app, change('acme', { configuredLevel: 'LOUD' })), {
    status: 400,
    body: { message: /LOUD.*TRACE/ }
  })
  t.match(await inject(app, change('acme', { configuredLevel: 3 })), { status: 400 })
  t.match(await inject(app, change('a%20b', { configuredLevel: 'INFO' })), { status: 400 })
  t.match(await inject(app, '/actuator/loggers/unknown'), { status: 404 })
  for (let number = 0; number < 1000; number++) logging.setLevel(`acme.x${number}`, 'INFO')
  t.match(await inject(app, change('acme', { configuredLevel: 'INFO' })), {
    status: 400,
    body: { message: /Too many/ }
  })
  t.match(await inject(app, change('acme.x7', { configuredLevel: 'WARN' })), { status: 204 })
})

t.test('the environment shows values with their origin, and hides secrets', async t => {
  const cwd = t.testdir({
    'axonserver.properties': `axoniq.axonserver.accesscontrol.token=geheim
axoniq.axonserver.name=node-\${axoniq.axonserver.accesscontrol.token}
axoniq.axonserver.tags.apikey=geheim
info.app.description=see https://user:geheim@example.com/
spring.profiles.active=prod
`
  })
  const configuration = loadConfiguration({ argv: [], env: { AXONIQ_AXONSERVER_PORT: '9000' }, cwd })
  const options = { basePath: '/actuator', configuration, profiles: ['prod'] }
  const app = await serve(t, [environmentRoutes(options)])
  const { text, body } = await inject(app, '/actuator/env')
  t.notMatch(text, /geheim/)
  t.match(body, {
    activeProfiles: ['prod'],
    propertySources: [
      {
        name: 'configuration',
        properties: {
          'axoniq.axonserver.port': { value: '9000', origin: 'environment variable AXONIQ_AXONSERVER_PORT' },
          'axoniq.axonserver.accesscontrol.token': { value: '******', origin: 'axonserver.properties:1' },
          'info.app.description': { value: 'see https://user:******@example.com/' }
        }
      },
      { name: 'defaults', properties: { 'server.port': { value: '8024' } } }
    ]
  })
  t.match((await inject(app, '/actuator/env/axoniq.axonserver.port')).body, {
    property: { source: 'configuration', value: '9000' },
    propertySources: [{ name: 'configuration' }]
  })
  t.match(await inject(app, '/actuator/env/nothing'), { status: 404 })
})
