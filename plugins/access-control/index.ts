import {
  AccessAdministration,
  AccessControl,
  Authenticator,
  TokenUsageRecorder
} from '../../src/access/index.js'
import { Administration } from '../../src/cluster/index.js'
import {
  all,
  Clock,
  contribute,
  definePlugin,
  Logger,
  MetricsSource,
  provide,
  type Resolved,
  Settings,
  withTimeout
} from '../../src/kernel/index.js'
import { GrpcService } from '../../src/wire/grpc/index.js'
import { AccessGate, Interceptor } from '../../src/wire/index.js'
import { accessMetrics } from './access-metrics.js'
import { applicationAdminService, userAdminService } from './admin-services.js'
import { authenticationService } from './authentication-service.js'
import { FixedTokens } from './fixed-tokens.js'
import { auditInterceptor } from './message-audit.js'

const PREFIX = 'axoniq.axonserver'
const RECHECK_INTERVAL_MS = 5_000
const TOKEN_INTERVAL_MS = 1000
const CONTROL = {
  accounts: AccessAdministration,
  authenticators: all(Authenticator),
  settings: Settings,
  clock: Clock,
  log: Logger
}

/** Provides access control for the client gRPC port and the HTTP port. */
export default definePlugin({
  name: 'access-control',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(AccessControl, CONTROL, createAccessControl),
    provide(AccessGate, AccessControl),
    provide(FixedTokens, {}, () => new FixedTokens()),
    contribute(Authenticator, FixedTokens),
    contribute(
      Interceptor,
      { settings: Settings, log: Logger },
      ({ settings, log }) =>
        settings.boolean('myelin.audit.messages') && auditInterceptor(log.child({ logger: 'AUDIT.messages' }))
    ),
    contribute(GrpcService, { control: AccessControl, settings: Settings }, ({ control, settings }) =>
      authenticationService(control, settings)
    ),
    contribute(GrpcService, AccessAdministration, applicationAdminService),
    contribute(GrpcService, AccessAdministration, userAdminService),
    contribute(MetricsSource, AccessControl, accessMetrics)
  ],
  inject: { ...CONTROL, control: AccessControl, fixedTokens: FixedTokens, administration: Administration },
  start: async ({ control, accounts, fixedTokens, authenticators, administration, settings, clock, log }) => {
    if (!control.isClosed) {
      for (const { name } of authenticators.filter(other => other !== fixedTokens))
        log.warn(
          `access control is disabled, so the authenticator ${name} is not used and every caller has all permissions: set ${PREFIX}.accesscontrol.enabled=true`
        )
      return undefined
    }
    const problem = checkInternalToken(settings, administration.nodes().length)
    if (problem !== undefined) throw new Error(problem)
    await fixedTokens.load(settings, log)
    const usage = new TokenUsageRecorder(control.usedTokens, accounts, clock, log)
    const timers = [
      clock.every(RECHECK_INTERVAL_MS, () => void control.recheck()),
      clock.every(TOKEN_INTERVAL_MS, () => {
        control.checkExpiry()
        void usage.flush()
      })
    ]
    return { usage, timers }
  },
  async stop({ clock }, running) {
    if (running === undefined) return
    for (const timer of running.timers) timer.cancel()
    await withTimeout({ clock, timeoutMs: TOKEN_INTERVAL_MS }, () => running.usage.flush())
  },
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

function createAccessControl({
  accounts,
  authenticators,
  settings,
  clock,
  log
}: Resolved<typeof CONTROL>): AccessControl {
  const control = new AccessControl({
    isClosed: settings.boolean(`${PREFIX}.accesscontrol.enabled`),
    state: () => accounts.state,
    passwords: accounts.passwords,
    authenticators,
    loginTtlMs: settings.number(`${PREFIX}.accesscontrol.cache-ttl`),
    clock,
    audit: log.child({ logger: 'AUDIT.access' })
  })
  accounts.onChange(() => control.changed())
  return control
}

/** Returns an error message if the node has peers or is configured to join a cluster, but no internal token is set. */
function checkInternalToken(settings: Settings, nodes: number): string | undefined {
  const hasToken = settings.string(`${PREFIX}.accesscontrol.internal-token`) !== undefined
  const hasPeers = nodes > 1 || settings.string(`${PREFIX}.autocluster.first`) !== undefined
  if (hasToken || !hasPeers) return undefined
  return `Access control is enabled and this node has peers: set ${PREFIX}.accesscontrol.internal-token to the same value on all nodes`
}
