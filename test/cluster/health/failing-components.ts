import type { Test } from 'tap'
import { backupHealth } from '../../../plugins/add-ons/backup/health.js'
import { configurationHealth } from '../../../plugins/cluster/configuration-health.js'
import { diskSpaceHealth } from '../../../plugins/cluster/disk-space.js'
import { upgradeHealth } from '../../../plugins/cluster/health.js'
import { retentionHealth } from '../../../plugins/cluster/retention-status.js'
import { eventStoreHealth } from '../../../plugins/eventstore/health.js'
import { streamHealth } from '../../../plugins/eventstore/streams/stream-health.js'
import { processorHealth, routerHealth } from '../../../plugins/messaging/health.js'
import { ruleHealth } from '../../../plugins/messaging/rule-health.js'
import { peersHealth } from '../../../plugins/peers/health.js'
import { stateStoreHealth } from '../../../plugins/rocksdb/health.js'
import { tlsHealth } from '../../../plugins/tls/expiry.js'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { pluginHealth } from '../../../src/activation/index.js'
import { PluginReports } from '../../../src/cluster/routing/plugin-reports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { type HealthCheck, silentLogger, systemClock } from '../../../src/kernel/index.js'
import { rulesOf } from '../../../src/messaging/index.js'
import { InterceptorStats } from '../../../src/wire/index.js'
import { smallAdmission, testOwner } from '../../support/admission.js'

const DAY_MS = 86_400_000

/**
 * Returns the real health components, each looking at a faulty input that would be slow or impossible to produce in a server. All problems
 * concern the context `x`, or none. `properties` must enable TLS, with a certificate that is valid for 100 days.
 */
export async function failingComponents(
  t: Test,
  properties: Readonly<Record<string, string>>
): Promise<HealthCheck[]> {
  const tls = new TlsPorts({ clock: systemClock, log: silentLogger, checkIntervalMs: 0 })
  await tls.start(
    portConfigs(createSettings({ ...properties, 'axoniq.axonserver.hostname': 'localhost' }, '/'))
  )
  t.teardown(() => tls.stop())
  const inDays = (days: number) => ({ ...systemClock, now: () => Date.now() + days * DAY_MS })
  const { config, material } = tls.ports[0]!
  let nowMs = 0
  const hurried = { ...systemClock, monotonicMs: () => (nowMs += 60_000) }
  const handler = {
    kind: 'command',
    context: 'x',
    clientId: '1@shop',
    componentName: 'shop',
    responses: 0,
    hasUnfinishedMessages: true
  }
  const handlers = [0, 100].map(sentSinceResponse => ({
    ...handler,
    sentSinceResponse,
    queue: { waiting: 1, permits: 0 }
  }))
  const router = routerHealth('command', { handlers: () => handlers } as never, hurried)
  await router.check()
  const streams = {
    monitor: { isPaused: () => false, isOverdue: Boolean },
    records: [
      { errors: { 0: 'boom' } },
      { stalls: { 0: { sinceMs: 1 } } },
      { abandonedSinceMs: 1 },
      { parked: [{ token: 0 }] }
    ].map(problem => ({ id: 'mail', positions: [0], errors: {}, ...problem }))
  }
  const rules = rulesOf({
    'idempotency.payments.commands': 'Pay'
  })
  const admission = smallAdmission()
  admission.memory.reserve(testOwner('1@shop', 'x')).refuse(1)
  const interceptors = new InterceptorStats(systemClock, silentLogger)
  interceptors.recordFailure(interceptors.of('mask', 'append'), 'x', new Error('boom'))
  return [
    admission,
    interceptors,
    failingPlugins(),
    { name: 'thirdParty', check: () => ({ status: 'WARN' }) },
    router,
    backupHealth({ status: {} } as never, { list: () => [] }, {
      clock: systemClock,
      ageMsMax: 0,
      schedule: { status: {}, isUnsealed: true }
    } as never),
    diskSpaceHealth({ stores: () => new Map([['state', '/']]), thresholdBytes: Number.MAX_SAFE_INTEGER }),
    diskSpaceHealth({ stores: () => new Map([['state', '/dev/null/data']]), thresholdBytes: 0 }),
    stateStoreHealth({ info: {}, get: async () => {}, writeFailure: 'EIO' } as never),
    stateStoreHealth({ info: { isFallback: true }, get: async () => {} } as never),
    tlsHealth(tls, inDays(90)),
    tlsHealth({ ports: [{ config, material, reloadError: 'The key does not match' } as never] }, inDays(101)),
    processorHealth({
      progress: {
        stalled: () => [{ context: 'x', name: 'invoices', progress: { lag: 1, nextToken: 0 } }],
        abandoned: () => [],
        localReports: () => []
      },
      processors: { failing: () => [{ context: 'x', name: 'orders', clientId: '1@shop' }] }
    } as never),
    ruleHealth(
      {
        commands: { allHandlers: () => [handler] },
        served: { rules: () => rules },
        ruleMonitor: { mismatches: () => [{ context: 'x', rule: 'consistency.r', meaning: 'It is missing' }] }
      } as never,
      { monitor: { unprotected: () => [{ name: 'Pay', lacks: 'receipt' }] } } as never
    ),
    streamHealth({ stores: () => [{ name: 'x', feature: () => streams }] } as never),
    upgradeHealth({ reports: { versions: () => [{ node: 'a', version: '1' }, { node: 'b' }] } } as never),
    peersHealth({ peers: () => [{ node: 'c', isConnected: false }], isMember: () => true } as never),
    retentionHealth({ retention: { status: () => [{ context: 'x', problem: 'EIO' }] } } as never),
    eventStoreHealth({
      corruptContexts: [['x', 'bad checksum']],
      stores: () => [],
      unavailable: { list: () => [] }
    } as never),
    configurationHealth(
      createSettings(
        {
          ...properties,
          'axoniq.axonserver.accesscontrol.enabled': false,
          'axoniq.axonserver.ssl.client-auth': 'require',
          'axoniq.axonserver.ssl.internal-client-auth': 'none'
        },
        '/'
      ),
      { securityWarnings: [] } as never,
      {
        reports: { restrictionsElsewhere: () => [] },
        view: {
          reports: { plugins: { on: () => ({}) } },
          metadata: () => ({
            snapshot: () => ({ restore: { unconfirmed: { takenAtMs: 0 } } }),
            groupOf: () => ({ members: [] })
          })
        }
      } as never
    )
  ]
}

/** Node b cannot run the plugin of `x`, and lacks a node-wide plugin of node a. Another plugin is paused, and one has refused a schedule. */
function failingPlugins(): HealthCheck {
  const plugins = new PluginReports()
  const failing = [{ plugin: 'mask', reason: 'it is missing', isBlocking: true }]
  plugins.set('a', {
    loaded: [{ name: 'audit', version: '1.0.0', isNodeWide: true, isPerContext: false }],
    contexts: []
  })
  plugins.set('b', { loaded: [], contexts: [{ contextId: 1, running: 1, stored: 1, failing }] })
  const records = [{ name: 'paused', isActive: false, intercepts: true }]
  const features = { hasValues: async () => true, lastRefusal: { token: 't', atMs: Date.now() } }
  const eventStore = { find: () => ({ feature: () => features }) }
  const metadata = {
    contexts: [{ name: 'x', plugins: { records } }],
    findById: () => ({ name: 'x' }),
    membersOf: () => [{ node: 'b', role: 'PRIMARY' }]
  }
  const reports = { plugins, leaderOf: () => 'b' }
  return pluginHealth(
    { view: { node: 'b', metadata: () => metadata, reports, eventStore, connected: () => ['a'] } } as never,
    [],
    systemClock
  )
}
