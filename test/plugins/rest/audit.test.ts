import t from 'tap'
import { clusterRoutes } from '../../../plugins/cluster/routes/cluster-routes.js'
import { raftRoutes } from '../../../plugins/cluster/routes/raft-routes.js'
import { logSecuritySettings } from '../../../plugins/rest/audit.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { trustedProxies } from '../../../src/kernel/index.js'
import { createLogger } from '../../../src/kernel/logging/index.js'
import { MemoryAdministration } from '../../support/memory-administration.js'
import { inject, plainNodeRoutes, serve } from './fixtures.js'

t.test('the audit log records who changed what, and how the node is protected', async t => {
  const lines: string[] = []
  const logging = createLogger(createSettings({}), { write: line => lines.push(line) > 0 }, t.testdir())
  const audit = logging.logger.child({ logger: 'AUDIT.rest' })
  logSecuritySettings(createSettings({ 'axoniq.axonserver.devmode.enabled': 'true' }), audit)
  t.match(lines, [/AUDIT\.rest .*SSL is disabled, access control is disabled/, /development mode is enabled/])

  lines.length = 0
  const administration = new MemoryAdministration('node-1')
  const app = await serve(
    t,
    [plainNodeRoutes(administration), clusterRoutes(administration), raftRoutes(administration)],
    { audit }
  )
  await administration.initialise([])
  const url = '/v1/context/init?context=a%0Ab&AxonIQ-Access-Token=geheim'
  await inject(app, { method: 'POST', url })
  await inject(app, '/v1/cluster')
  t.equal(lines.length, 1, 'a read-only request is not logged')
  t.match(
    lines[0],
    /\[<anonymous>\] POST \/v1\/context\/init parameters=.*a\\nb.* from=127\.0\.0\.1 status=202\n$/
  )
  t.notMatch(lines[0], /geheim/)
  await inject(app, '/internal/context/default/stepdown')
  t.match(
    lines[1],
    /GET \/internal\/context\/default\/stepdown /,
    'this GET changes the leader, so it is logged'
  )
})

t.test('only a listed proxy can report the address of a caller', async t => {
  /** The request arrives from 127.0.0.1. */
  const addressWith = async (proxies: Record<string, string>) => {
    const lines: string[] = []
    const settings = createSettings({ 'server.forward-headers-strategy': 'native', ...proxies })
    const logging = createLogger(settings, { write: line => lines.push(line) > 0 }, t.testdirName)
    const app = await serve(t, [], { audit: logging.logger, trustProxy: trustedProxies(settings) })
    const headers = { 'X-Forwarded-For': '203.0.113.1, 192.168.0.7, fd00::2, ::ffff:10.0.0.2' }
    await inject(app, { method: 'POST', url: '/', headers })
    return /from=(\S+) /.exec(lines[0]!)?.[1]
  }
  const [internal, trusted] = [
    'server.tomcat.remoteip.internal-proxies',
    'server.tomcat.remoteip.trusted-proxies'
  ]
  t.equal(await addressWith({}), '127.0.0.1', 'no proxy is listed')
  t.equal(await addressWith({ [internal]: '10.0.0.0/8' }), '127.0.0.1', 'the sender is not listed')
  t.equal(await addressWith({ [internal]: '127.0.0.1, 10.0.0.0/8' }), 'fd00::2')
  t.equal(await addressWith({ [internal]: '127.0.0.1', [trusted]: '10.0.0.2,fd00::/8' }), '192.168.0.7')
  const pattern = String.raw`(127|10)\.\d{1,3}\.0\.\d|fd00:0:0:0:0:0:0:2|192\.168`
  t.equal(await addressWith({ [internal]: pattern }), '192.168.0.7', 'a pattern must match the whole address')
})
