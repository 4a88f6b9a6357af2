import { AccessAdministration, AccessControl, Authenticator } from '../../src/access/index.js'
import { Administration } from '../../src/cluster/index.js'
import { Clock, definePlugin, Logger, MetricsSource, type Settings, token } from '../../src/kernel/index.js'
import { GrpcService } from '../../src/wire/grpc/index.js'
import { AccessGate, Interceptor } from '../../src/wire/index.js'
import { accessMetrics } from './access-metrics.js'
import { applicationAdminService } from './application-admin-service.js'
import { authenticationService } from './authentication-service.js'
import { FixedTokens } from './fixed-tokens.js'
import { auditInterceptor } from './message-audit.js'
import { userAdminService } from './user-admin-service.js'

const PREFIX = 'axoniq.axonserver'
const AccessControlToken = token<AccessControl>('access-control/AccessControl@1')
const FixedTokensToken = token<FixedTokens>('access-control/FixedTokens@1')
const RECHECK_INTERVAL_MS = 5_000

/** Provides access control for the client gRPC port and the HTTP port. */
export default definePlugin({
  name: 'access-control',
  version: '1.0.0',
  kernel: '*',
  provides: [FixedTokensToken, AccessControlToken, AccessGate],
  requires: [AccessAdministration, Administration, Clock, Logger],
  collects: [Authenticator],
  extends: [Authenticator, Interceptor, GrpcService, MetricsSource],
  register: ({ services, settings }) => {
    services.bind(AccessControlToken, bound => {
      const administration = bound.get(AccessAdministration)
      const control = new AccessControl({
        isClosed: settings.boolean(`${PREFIX}.accesscontrol.enabled`),
        state: () => administration.state,
        passwords: administration.passwords,
        authenticators: bound.all(Authenticator),
        loginTtlMs: settings.number(`${PREFIX}.accesscontrol.cache-ttl`),
        clock: bound.get(Clock),
        audit: bound.get(Logger).child({ logger: 'AUDIT.access' })
      })
      administration.onChange(() => control.changed())
      return control
    })
    services.bind(AccessGate, bound => bound.get(AccessControlToken))
    services.bind(FixedTokensToken, () => new FixedTokens())
    services.add(Authenticator, bound => bound.get(FixedTokensToken))
    if (settings.boolean('myelin.audit.messages'))
      services.add(Interceptor, bound =>
        auditInterceptor(bound.get(Logger).child({ logger: 'AUDIT.messages' }))
      )
    services.add(GrpcService, bound => authenticationService(bound.get(AccessControlToken), settings))
    services.add(GrpcService, bound => applicationAdminService(bound.get(AccessAdministration)))
    services.add(GrpcService, bound => userAdminService(bound.get(AccessAdministration)))
    services.add(MetricsSource, bound =>
      accessMetrics(bound.get(AccessControlToken), bound.get(AccessAdministration))
    )
  },
  start: async ({ services, settings, log }) => {
    const control = services.get(AccessControlToken)
    const fixedTokens = services.get(FixedTokensToken)
    if (!control.isClosed) {
      for (const { name } of services.all(Authenticator).filter(other => other !== fixedTokens))
        log.warn(
          `access control is disabled, so the authenticator ${name} is not used and every caller has all permissions: set ${PREFIX}.accesscontrol.enabled=true`
        )
      return undefined
    }
    const problem = checkInternalToken(settings, services.get(Administration).nodes().length)
    if (problem !== undefined) throw new Error(problem)
    await fixedTokens.load(settings, log)
    return services.get(Clock).every(RECHECK_INTERVAL_MS, () => void control.recheck())
  },
  stop: (_context, rechecks) => rechecks?.cancel(),
  check: async settings => {
    const isOn = settings.boolean(`${PREFIX}.accesscontrol.enabled`)
    const problem = isOn ? checkInternalToken(settings, 1) : undefined
    const isPlain = isOn && !settings.boolean(`${PREFIX}.ssl.enabled`)
    return {
      problems: problem === undefined ? [] : [problem],
      warnings: isPlain
        ? [
            'Access control is enabled but TLS is disabled: anyone who can read the network traffic can capture client tokens'
          ]
        : [],
      notes: []
    }
  }
})

/** Returns an error message if the node has peers or is configured to join a cluster, but no internal token is set. */
function checkInternalToken(settings: Settings, nodes: number): string | undefined {
  const hasToken = settings.string(`${PREFIX}.accesscontrol.internal-token`) !== undefined
  const hasPeers = nodes > 1 || settings.string(`${PREFIX}.autocluster.first`) !== undefined
  if (hasToken || !hasPeers) return undefined
  return `Access control is enabled and this node has peers: set ${PREFIX}.accesscontrol.internal-token to the same value on all nodes`
}
