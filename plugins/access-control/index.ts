import { join } from 'node:path'
import {
  AccessAdministration,
  AccessControl,
  type FixedToken,
  FULL_RIGHTS,
  hashToken
} from '../../src/access/index.js'
import { Administration } from '../../src/cluster/index.js'
import { Clock, definePlugin, Logger, MetricsSource, type Settings, token } from '../../src/kernel/index.js'
import { GrpcService } from '../../src/wire/grpc/index.js'
import { AccessGate } from '../../src/wire/index.js'
import { accessMetrics } from './access-metrics.js'
import { applicationAdminService } from './application-admin-service.js'
import { fixedTokens } from './fixed-tokens.js'
import { readSystemToken } from './system-token.js'
import { userAdminService } from './user-admin-service.js'

const PREFIX = 'axoniq.axonserver'
const AccessControlToken = token<AccessControl>('access-control/AccessControl@1')

/** Access control of this node, for the ports for clients and for HTTP. */
export default definePlugin({
  name: 'access-control',
  version: '1.0.0',
  kernel: '^0.2.0',
  provides: [AccessControlToken, AccessGate],
  requires: [AccessAdministration, Administration, Clock, Logger],
  extends: [GrpcService, MetricsSource],
  register: ({ services, settings }) => {
    services.bind(AccessControlToken, bound => {
      const administration = bound.get(AccessAdministration)
      const control = new AccessControl({
        isClosed: settings.boolean(`${PREFIX}.accesscontrol.enabled`),
        state: () => administration.state,
        passwords: administration.passwords,
        loginTtlMs: settings.number(`${PREFIX}.accesscontrol.cache-ttl`),
        clock: bound.get(Clock),
        audit: bound.get(Logger).child({ logger: 'AUDIT.access' })
      })
      administration.onChange(() => control.changed())
      return control
    })
    services.bind(AccessGate, bound => bound.get(AccessControlToken))
    services.add(GrpcService, bound => applicationAdminService(bound.get(AccessAdministration)))
    services.add(GrpcService, bound => userAdminService(bound.get(AccessAdministration)))
    services.add(MetricsSource, bound =>
      accessMetrics(bound.get(AccessControlToken), bound.get(AccessAdministration))
    )
  },
  start: async ({ services, settings, log }) => {
    const control = services.get(AccessControlToken)
    if (!control.isClosed) return
    const problem = openNeighbours(settings, services.get(Administration).nodes().length)
    if (problem !== undefined) throw new Error(problem)
    control.addTokens([...fixedTokens(settings, log), await systemToken(settings, log)])
  },
  check: async settings => {
    const isOn = settings.boolean(`${PREFIX}.accesscontrol.enabled`)
    const problem = isOn ? openNeighbours(settings, 1) : undefined
    const isPlain = isOn && !settings.boolean(`${PREFIX}.ssl.enabled`)
    return {
      problems: problem === undefined ? [] : [problem],
      warnings: isPlain
        ? [
            'Access control is on and TLS is off: anyone who can read the network traffic learns the tokens of clients'
          ]
        : [],
      notes: []
    }
  }
})

async function systemToken(settings: Settings, log: Logger): Promise<FixedToken> {
  const given = settings.string(`${PREFIX}.accesscontrol.systemtokenfile`)
  const file = given ?? join(settings.string(`${PREFIX}.accesscontrol.token-dir`)!, '.token')
  const text = await readSystemToken(file, given !== undefined, log)
  return { name: 'system', tokenHash: hashToken(text), grants: FULL_RIGHTS }
}

/** The problem if a node with access control has other nodes beside it, but no token for them. */
function openNeighbours(settings: Settings, nodes: number): string | undefined {
  const hasToken = settings.string(`${PREFIX}.accesscontrol.internal-token`) !== undefined
  const hasNeighbours = nodes > 1 || settings.string(`${PREFIX}.autocluster.first`) !== undefined
  if (hasToken || !hasNeighbours) return undefined
  return `Access control is on, and this node has others beside it: set ${PREFIX}.accesscontrol.internal-token, the same on all nodes`
}
