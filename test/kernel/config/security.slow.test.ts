import assert from 'node:assert/strict'
import t from 'tap'
import { toEnvVarName } from '../../../src/kernel/config/index.js'
import { loadConfiguration, readConfiguration } from '../../support/declarations.js'

type Decision = 'refused' | 'exposed' | 'warned' | 'accepted'

/** `_` stands for `axoniq.axonserver`. The first property in each row is the one under test. */
const TLS = '_.ssl.enabled=true'
const HTTPS = 'security.require-ssl=true'
const ACCESS = '_.accesscontrol.enabled=true'
const PROXIED = 'server.forward-headers-strategy=native'
const CLIENTS_ONLY = `_.ssl.client-auth=require ${TLS}`
const MUTUAL = `${CLIENTS_ONLY} _.ssl.internal-client-auth=require`

const ROWS: Record<Decision, readonly string[]> = {
  refused: [
    '_.ssl.client-auth=require',
    '_.ssl.client-auth=REQUIRE _.ssl.enabled=false',
    `_.ssl.client-auth=require ${HTTPS}`,
    '_.ssl.internal-client-auth=require',
    `server.ssl.client-auth=need ${TLS}`,
    'server.ssl.enabled-protocols=TLSv1.3',
    'server.ssl.protocol=TLSv1.3',
    '_.ssl.ciphers=TLS_AES_256_GCM_SHA384',
    'server.ssl.bundle=web',
    `server.ssl.trust-store=ca.p12 server.ssl.client-auth=need ${HTTPS}`,
    `server.ssl.crl-file=revoked.pem ${HTTPS}`,
    `server.ssl.invented-later=strict ${HTTPS}`,
    `_.ssl.require-client-certificate=true ${TLS}`,
    `_.ssl.internal-trust-manger-file=ca.pem ${TLS}`,
    `_.ssl.allow-plaintext=false ${TLS}`,
    `_.ssl.min-version=TLSv1.3 ${TLS}`,
    '_.ssl.enable=true',
    '_.tls.enabled=true',
    '_.acesscontrol.enabled=true',
    '_.accesscontrol.enable=true _.accesscontrol.enabled=false',
    'axoniq.axonsever.ssl.enabled=true',
    'myelin.accesscontrol.enabled=true',
    `_.accesscontrol.token-ttl=1h ${ACCESS}`,
    `_.accesscontrol.token=\${MISSING} ${ACCESS}`,
    `_.accesscontrol.internal-token={cipher}abc ${ACCESS}`,
    'security.requires-ssl=true',
    'server.adress=127.0.0.1',
    '_.bind-address=127.0.0.1',
    'grpc.server.address=127.0.0.1',
    'management.server.address=127.0.0.1',
    'management.server.ssl.enabled=true',
    'management.server.ssl.key-store=actuator.p12',
    `management.server.ssl.client-auth=need ${HTTPS}`,
    'management.security.enabled=true',
    'management.endpoint.health.show-components=never',
    'management.endpoint.health.roles=ADMIN',
    'management.endpoint.env.show-values=never',
    'management.prometheus.metrics.export.enabled=false',
    '_.enterprise.ldap.enabled=true',
    '_.enterprise.oauth2.enabled=true',
    '_.enterprise.oauth2.enabled=true myelin.plugins=+oidc',
    'myelin.oidc.audience=myelin',
    'myelin.oidc.roles.ops=ADMIN myelin.plugins=+oidc',
    'spring.security.user.password=hunter2',
    'spring.security.oauth2.resourceserver.jwt.issuer-uri=https://example.com',
    `server.servlet.session.cookie.max-age=5m ${ACCESS}`,
    `server.tomcat.remoteip.internal-proxies=proxy.example.com ${PROXIED}`,
    `server.tomcat.remoteip.internal-proxies=10.0.0.0/33 ${PROXIED}`,
    `server.tomcat.remoteip.trusted-proxies=10.(0|1 ${PROXIED}`,
    `server.tomcat.remoteip.remote-ip-header=X-Real-IP ${PROXIED}`,
    'management.endpoints.web.exposure.exlude=env',
    'management.endpoint.web.exposure.include=health',
    'management.endpoint.health.show-detail=never',
    '_.event.encryption.enabled=true',
    '_.experimental.encryption=true',
    'myelin.storage.encryption-key=hunter2',
    'spring.config.activate.on-cloud-platform=kubernetes',
    'spring.cloud.config.uri=https://example.com',
    `spring.profiles.active=\${MISSING}`
  ],
  exposed: [
    MUTUAL,
    `${MUTUAL} ${ACCESS}`,
    `${CLIENTS_ONLY} ${HTTPS}`,
    `${CLIENTS_ONLY} ${HTTPS} myelin.cluster.bind-address=10.0.0.1`,
    `${CLIENTS_ONLY} ${HTTPS} _.accesscontrol.internal-token=hunter2`,
    `${MUTUAL} server.address=10.0.0.1`,
    `${MUTUAL} ${HTTPS} server.ssl.client-auth=none`,
    `${MUTUAL} ${HTTPS} server.ssl.client-auth=want`,
    `server.ssl.client-auth=need ${HTTPS}`,
    `server.ssl.client-auth=need ${HTTPS} ${TLS}`,
    `server.ssl.client-auth=need ${HTTPS} myelin.grpc.bind-address=127.0.0.1`,
    `${MUTUAL} ${HTTPS} management.server.port=9000`
  ],
  warned: [
    '_.accesscontrol.token=hunter2',
    '_.accesscontrol.admin-token=hunter2',
    '_.accesscontrol.internal-token=hunter2',
    '_.accesscontrol.systemtokenfile=token',
    '_.ssl.cert-chain-file=node.pem',
    '_.ssl.private-key-file=node.key',
    '_.ssl.trust-manager-file=ca.pem',
    '_.ssl.client-auth=optional',
    'server.ssl.key-store=node.p12 server.ssl.enabled=false',
    'server.ssl.key-password=hunter2',
    'management.server.ssl.key-store-password=hunter2',
    'server.ssl.trust-store=ca.p12',
    'server.ssl.enabled-protocols=TLSv1.2,TLSv1.3',
    'server.ssl.ciphers=TLS_AES_256_GCM_SHA384 server.ssl.enabled=false',
    'spring.ssl.bundle.pem.web.keystore.certificate=node.pem',
    `management.server.ssl.enabled=true ${HTTPS}`,
    `_.enterprise.ldap.enabled=true ${ACCESS}`,
    `spring.security.user.password=hunter2 ${ACCESS}`,
    `_.accesscontrol.enable=true ${ACCESS}`,
    '_.tls.enabled=false',
    '_.event.encryption.enabled=false',
    '_.bind-address=0.0.0.0',
    '_.access-log.enabled=true',
    'axoniq.console.authentication=hunter2',
    PROXIED,
    'server.tomcat.remoteip.internal-proxies=10.0.0.1',
    `server.tomcat.remoteip.internal-proxies=0.0.0.0/0 ${PROXIED}`,
    `server.tomcat.remoteip.internal-proxies=.* ${PROXIED}`,
    'server.tomcat.remoteip.remote-ip-header=X-Forwarded-For',
    'server.use-forward-headers=true',
    `_.ssl.trust-manager-file=ca.pem ${TLS}`,
    `_.ssl.trust-manager-file=ca.pem ${HTTPS}`,
    `server.ssl.trust-certificate=ca.pem ${HTTPS}`,
    `_.ssl.client-cert-principal=cn ${TLS} ${ACCESS}`,
    `_.ssl.client-cert-principal=cn ${MUTUAL} ${HTTPS}`,
    `_.accesscontrol.admin-token=hunter2 _.accesscontrol.token=hunter2 ${ACCESS}`,
    `_.accesscontrol.internal-token=hunter2 _.accesscontrol.token=hunter2 ${ACCESS}`,
    '_.accesscontrol.cache-ttl=1s',
    'server.servlet.session.timeout=5m',
    'server.servlet.session.cookie.secure=true',
    `server.session.cookie.secure=true ${ACCESS}`,
    `server.servlet.session.cookie.domain=example.com ${ACCESS}`,
    '_.enterprise.ldap.initial-bind-password=hunter2',
    'spring.security.oauth2.client.registration.google.client-secret=hunter2',
    'spring.security.oauth2.client.registration.okta.client-secret=hunter2',
    `_.enterprise.oauth2.enabled=true ${ACCESS}`,
    `myelin.oidc.audience=myelin myelin.plugins=+oidc,-oidc ${ACCESS}`,
    `spring.security.oauth2.client.provider.okta.jwk-set-uri=https://example.com myelin.plugins=+oidc ${ACCESS}`,
    'spring.ldap.urls=ldaps://example.com',
    `myelin.http.allowed-hosts=example.com ${ACCESS}`,
    'management.endpoints.web.exposure.exclude=env;loggers',
    'management.endpoint.evn.enabled=false',
    'management.endpoint.evn.access=none',
    'management.endpoints.web.path-mapping.env=hidden',
    'management.endpoint.health.group.readiness.show-details=never',
    'management.metrics.enable.all=false',
    'management.port=9000',
    'management.address=127.0.0.1',
    'server.tomcat.accesslog.enabled=true',
    'server.tomcat.connection-timeout=5s',
    'server.max-http-request-header-size=4KB',
    'server.error.include-message=never',
    'security.headers.hsts=all',
    'security.enable-csrf=true',
    'spring.main.web-application-type=none'
  ],
  accepted: [
    '_.ssl.client-auth=none',
    'server.ssl.protocol=TLS',
    `server.ssl.enabled-protocols=TLSv1.3 ${HTTPS}`,
    `_.ssl.trust-manager-file=ca.pem server.ssl.client-auth=need ${HTTPS} ${ACCESS}`,
    `_.ssl.client-cert-principal=cn ${MUTUAL} ${HTTPS} ${ACCESS}`,
    `${MUTUAL} ${HTTPS} management.server.port=9000 ${ACCESS}`,
    `${MUTUAL} ${HTTPS} management.server.port=9000 management.endpoints.web.exposure.exclude=env,loggers`,
    `${MUTUAL} ${HTTPS}`,
    `${CLIENTS_ONLY} ${HTTPS} ${ACCESS}`,
    `${CLIENTS_ONLY} ${HTTPS} myelin.cluster.bind-address=127.0.0.1`,
    `${MUTUAL} server.address=127.0.0.1`,
    `${MUTUAL} server.address=::1`,
    `${MUTUAL} myelin.plugins=-rest,-dashboard`,
    `${MUTUAL} ${ACCESS} server.ssl.client-auth=none`,
    'management.server.address=0.0.0.0',
    'management.server.address=127.0.0.1 server.address=127.0.0.1',
    'management.server.address=127.0.0.1 management.server.port=9000',
    'management.server.ssl.enabled=false',
    `management.server.ssl.enabled=\${MISSING:false}`,
    'management.security.enabled=false',
    'management.endpoint.shutdown.enabled=false',
    'management.endpoint.health.show-components=always',
    'management.endpoint.health.show-components=never management.endpoint.health.show-details=never',
    'management.endpoint.env.show-values=never management.endpoints.web.exposure.include=health',
    '_.enterprise.ldap.enabled=false',
    `_.enterprise.oauth2.enabled=true myelin.oidc.audience=myelin myelin.plugins=+oidc ${ACCESS}`,
    '_.enterprise.ldap.initial-bind-password=hunter2 _.enterprise.ldap.enabled=false',
    `spring.security.oauth2.client.registration.google.client-secret=hunter2 ${ACCESS}`,
    `server.servlet.session.timeout=5m ${ACCESS}`,
    'myelin.http.allowed-hosts=example.com',
    `myelin.http.allowed-hosts=example.com server.address=127.0.0.1 ${ACCESS}`,
    'management.endpoints.web.exposure.exclude=env,heapdump',
    'management.endpoints.web.discovery.enabled=false',
    'management.endpoint.health.probes.enabled=false',
    'management.endpoints.jmx.exposure.exclude=*',
    'server.error.include-stacktrace=never',
    'server.compression.enabled=true',
    'server.servlet.session.cookie.http-only=true',
    'server.servlet.session.cookie.same-site=strict',
    `server.tomcat.remoteip.internal-proxies=10.0.0.1,fd00::/8 ${PROXIED}`,
    `server.tomcat.internal-proxies=10\\.0\\..* ${PROXIED}`,
    'axon.axonserver.ssl-enabled=true',
    'spring.config.on-not-found=ignore',
    'spring.security.filter.order=10',
    'sql.enabled=true'
  ]
}

type Pairs = readonly (readonly [string, string])[]
interface Inputs {
  readonly argv?: readonly string[]
  readonly env?: NodeJS.ProcessEnv
}

const camelCase = (key: string) => key.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase())
const SPELLINGS: Record<string, (pairs: Pairs) => Inputs> = {
  arguments: pairs => ({ argv: pairs.map(([key, value]) => `--${key}=${value}`) }),
  'camel case': pairs => ({ argv: pairs.map(([key, value]) => `-D${camelCase(key)}=${value}`) }),
  environment: pairs => ({
    env: Object.fromEntries(pairs.map(([key, value]) => [toEnvVarName(key), value]))
  }),
  'environment without dashes': pairs => ({
    env: Object.fromEntries(pairs.map(([key, value]) => [toEnvVarName(key.replaceAll('-', '')), value]))
  })
}

function pairsOf(row: string): Pairs {
  return row.split(' ').map(pair => pair.replace(/^_/, 'axoniq.axonserver').split('=') as [string, string])
}

const empty = t.testdir()

function review({ argv = [], env = {} }: Inputs, cwd = empty) {
  const { problems, refusals, exposures, warnings } = readConfiguration({ argv, env, cwd })
  const found = Object.entries({ invalid: problems, refused: refusals, exposed: exposures, warned: warnings })
  const [decision = 'accepted', messages = []] = found.find(([, messages]) => messages.length > 0) ?? []
  return { decision, text: messages.join('\n') }
}

for (const [expected, rows] of Object.entries(ROWS)) {
  t.test(`settings that are ${expected}, in every spelling`, async () => {
    const [usual, ...others] = Object.values(SPELLINGS)
    for (const [i, row] of rows.entries()) {
      const pairs = pairsOf(row)
      // In the short form, the rows take turns with the other spellings.
      const spellings = [usual!, ...(process.env.CI_FULL === '1' ? others : [others[i % others.length]!])]
      const results = spellings.map(spell => review(spell(pairs)))
      assert.deepEqual([...new Set(results.map(({ decision }) => decision))], [expected], row)
      const { text } = results[0]!
      assert.doesNotMatch(text, /hunter2/, `${row}: no value is shown`)
      if (expected === 'refused')
        assert(text.includes(`${pairs[0]![0]} (argument`), `the key and its source are missing in: ${text}`)
    }
  })
}

t.test('rejects JVM options that would restrict TLS', async t => {
  const decision = (option: string, row = TLS) =>
    review({ ...SPELLINGS.arguments!(pairsOf(row)), env: { JDK_JAVA_OPTIONS: `-D${option}` } }).decision
  t.equal(decision('jdk.tls.server.protocols=TLSv1.3'), 'refused')
  t.equal(decision('jdk.tls.server.protocols=TLSv1.2,TLSv1.3'), 'accepted')
  t.equal(decision('jdk.tls.disabledAlgorithms=SSLv3,TLSv1.1'), 'accepted')
  t.equal(decision('javax.net.ssl.trustStore=ca.jks'), 'refused')
  t.equal(decision('javax.net.ssl.trustStore=ca.jks', ACCESS), 'accepted')
})

t.test(
  'the highest-priority source wins, even for an unknown key, and a blank value cannot disable a protection',
  async t => {
    const yaml =
      'management:\n  server:\n    ssl:\n      enabled: true\naxoniq.axonserver.accesscontrol.enabled: true\n'
    const cwd = t.testdir({ 'axonserver.yml': yaml })
    t.match(review({}, cwd), {
      decision: 'refused',
      text: 'management.server.ssl.enabled (axonserver.yml:4)'
    })
    const env = { MANAGEMENT_SERVER_SSL_ENABLED: 'false' }
    t.equal(review({ env }, cwd).decision, 'accepted')
    const access = (value: string) =>
      review({ env: { ...env, AXONIQ_AXONSERVER_ACCESSCONTROL_ENABLED: value } }, cwd)
    t.match(access(''), { decision: 'refused', text: /is empty, which would disable/ })
    t.equal(access('false').decision, 'accepted')
  }
)

t.test('rejects YAML in a properties file if it contains security settings', async t => {
  const cwd = t.testdir({
    'axonserver.properties': 'axoniq:\n  axonserver:\n    accesscontrol:\n      enabled: true\n'
  })
  t.match(review({}, cwd), { decision: 'refused', text: /looks like YAML/ })
})

t.test('accepts a key that a plugin declares', async t => {
  const name = 'spring.security.user.name'
  const declarations = [{ name, type: 'string', default: null, doc: 'A user.' }] as const
  t.doesNotThrow(() => loadConfiguration({ argv: [`--${name}=ann`], env: {}, cwd: empty, declarations }))
})
