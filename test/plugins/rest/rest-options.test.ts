import t from 'tap'
import { restOptions } from '../../../plugins/rest/rest-options.js'
import { createSettings } from '../../../src/kernel/config/configuration.js'

function options(properties: Record<string, string | number | boolean> = {}) {
  return restOptions(createSettings(properties))
}

t.test('by default there is one port on all addresses, and /actuator with details and probes', async t => {
  t.match(options(), {
    hosts: ['::', '0.0.0.0'],
    port: 8024,
    contextPath: '',
    trustProxy: false,
    actuatorPort: undefined,
    actuatorPath: '/actuator',
    showsDetails: 'always',
    probes: true,
    livenessState: true,
    readinessState: true,
    showsInfo: true
  })
  const { exposes } = options()
  t.same(['health', 'info', 'metrics', 'prometheus', 'shutdown'].map(exposes), [
    true,
    true,
    true,
    true,
    false
  ])
})

t.test('listens only on the configured address', async t => {
  t.same(options({ 'server.address': '127.0.0.1' }).hosts, ['127.0.0.1'])
})

t.test('the actuator has its own port only when a different one is set', async t => {
  t.equal(options({ 'server.port': 9000 }).actuatorPort, undefined)
  t.equal(options({ 'server.port': 9000, 'management.server.port': 9000 }).actuatorPort, undefined)
  t.equal(options({ 'server.port': 9000, 'management.server.port': 9001 }).actuatorPort, 9001)
})

t.test('probes are enabled unless the property disables them', async t => {
  const property = 'management.endpoint.health.probes.enabled'
  t.equal(options({ [property]: false }).probes, false)
  t.equal(options({ [property]: true }).probes, true)
})

t.test('an endpoint that is both included and excluded is hidden', async t => {
  const exposure = 'management.endpoints.web.exposure'
  const { exposes } = options({ [`${exposure}.include`]: '*', [`${exposure}.exclude`]: 'metrics' })
  t.same(['health', 'metrics'].map(exposes), [true, false])
  t.equal(options({ [`${exposure}.exclude`]: '*' }).exposes('health'), false)
})

t.test('health details are shown to all callers, to authorized callers, or to none', async t => {
  for (const [value, shown] of Object.entries({
    always: 'always',
    never: 'never',
    'when-authorized': 'when-authorized'
  })) {
    t.equal(options({ 'management.endpoint.health.show-details': value }).showsDetails, shown, value)
  }
})

t.test('removes trailing slashes from a path, and rejects an invalid path', async t => {
  const property = 'server.servlet.context-path'
  for (const [value, path] of [
    ['/', ''],
    ['/axon', '/axon'],
    ['/a/b-c.d/', '/a/b-c.d']
  ] as const) {
    t.equal(options({ [property]: value }).contextPath, path)
  }
  for (const value of ['axon', '/a b', '/a/:id', '/*', '//a']) {
    t.throws(() => options({ [property]: value }), {
      message: `${property} is "${value}", but must start with "/" and contain only letters, digits, "-", "_", "." and "~"`
    })
  }
  t.throws(() => options({ 'management.endpoints.web.base-path': 'manage' }), {
    message: /base-path is "manage"/
  })
})

t.test('the HTTP code of each health status can be configured', async t => {
  const prefix = 'management.endpoint.health.status.http-mapping'
  const { healthCode } = options({ [`${prefix}.warn`]: 503, [`${prefix}.out-of-service`]: 200 })
  t.same((['WARN', 'OUT_OF_SERVICE', 'DOWN', 'UP'] as const).map(healthCode), [503, 200, 503, 200])
})

t.test('every way of disabling an endpoint takes effect', async t => {
  const rows: readonly [Record<string, string>, string][] = [
    [{ 'endpoints.web.exposure.exclude': 'ENV' }, 'health loggers'],
    [{ 'endpoint.env.enabled': 'no' }, 'health loggers'],
    [{ 'endpoint.Env.access': 'NONE' }, 'health loggers'],
    [{ 'endpoint.loggers.access': 'read_only' }, 'health env'],
    [{ 'endpoints.enabled-by-default': 'false', 'endpoint.health.enabled': 'true' }, 'health'],
    [{ 'endpoints.access.default': 'none', 'endpoint.health.access': 'read-only' }, 'health'],
    [
      { 'endpoints.access.max-permitted': 'read-only', 'endpoint.loggers.access': 'unrestricted' },
      'health env'
    ]
  ]
  for (const [properties, expected] of rows) {
    const { exposes } = options(
      Object.fromEntries(Object.entries(properties).map(([key, value]) => [`management.${key}`, value]))
    )
    t.equal(['health', 'env', 'loggers'].filter(exposes).join(' '), expected, JSON.stringify(properties))
  }
})
