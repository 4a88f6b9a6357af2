import { once } from 'node:events'
import { connect } from 'node:net'
import t from 'tap'
import { clusterRoutes } from '../../../plugins/cluster/routes/cluster-routes.js'
import { raftRoutes } from '../../../plugins/cluster/routes/raft-routes.js'
import { createAuthGuard } from '../../../plugins/rest/access/guard.js'
import { Sessions } from '../../../plugins/rest/access/sessions.js'
import { logSecuritySettings } from '../../../plugins/rest/audit.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { trustedProxies } from '../../../src/kernel/index.js'
import { createLogger } from '../../../src/kernel/logging/index.js'
import { BadRequest, type HttpRoute } from '../../../src/wire/index.js'
import { createNodes } from '../../cluster/memory/memory-nodes.js'
import { accessControl } from '../../support/access-control.js'
import { manualScheduler } from '../../support/scheduler.js'
import { until } from '../../support/until.js'
import { inject, listener, plainNodeRoutes, serve } from './fixtures.js'

t.test('the audit log records who changed what, and how the node is protected', async t => {
  const lines: string[] = []
  const logging = createLogger(createSettings({}), { write: line => lines.push(line) > 0 }, t.testdir())
  const audit = logging.logger.child({ logger: 'AUDIT.rest' })
  logSecuritySettings(createSettings({ 'axoniq.axonserver.devmode.enabled': 'true' }), audit)
  t.match(lines, [/AUDIT\.rest .*SSL is disabled, access control is disabled/, /development mode is enabled/])

  lines.length = 0
  const { administration } = await createNodes(t).start('node-1')
  const app = await serve(
    t,
    [plainNodeRoutes(administration), clusterRoutes(administration), raftRoutes(administration)],
    { audit }
  )
  await administration.initialise([])
  const url = '/v1/context/init?context=a&note=a%0Ab&AxonIQ-Access-Token=geheim'
  await inject(app, { method: 'POST', url })
  await inject(app, '/v1/cluster')
  t.equal(lines.length, 1, 'a read-only request is not logged')
  t.match(
    lines[0],
    /\[<anonymous>\] POST \/v1\/context\/init request=\{"context":"a"\} from=127\.0\.0\.1 outcome=succeeded status=202\n$/
  )
  t.notMatch(lines[0], /geheim/)
  await inject(app, '/internal/context/default/stepdown')
  t.match(
    lines[1],
    /GET \/internal\/context\/default\/stepdown /,
    'this GET changes the leader, so it is logged'
  )
})

t.test('a change is audited even if its caller disconnects before the response', async t => {
  const { scheduler, clock, iterate } = manualScheduler()
  const lines: string[] = []
  const { logger } = createLogger(createSettings({}), { write: line => lines.push(line) > 0 }, t.testdir())
  const { gate } = accessControl({ app: ['ADMIN'] })
  const guard = createAuthGuard({ gate, sessions: new Sessions(clock, 1000), clientOf: () => undefined })
  const http = listener(t, { scheduler, guard, audit: logger })
  let started = 0
  const handle: HttpRoute['handle'] = async ({ params: { outcome }, signal }) => {
    started++
    if (outcome === 'waiting') {
      clock.advance(10)
      scheduler.mayFinish()
    } else await once(signal, 'abort')
    if (outcome === 'aborted') signal.throwIfAborted()
    if (outcome === 'failed') throw new BadRequest('refused')
    return { status: 202 }
  }
  await http.listen([{ method: 'POST', path: '/:outcome', operation: 'DELETE_CONTEXT', audit: true, handle }])
  // More requests are aborted than the rate limit for rejections would let through.
  const aborted = Array<[string, number]>(12).fill(['aborted', 499])
  for (const [outcome, status] of [['done', 202], ['failed', 400], ...aborted, ['waiting', 202]]) {
    started = 0
    const socket = connect(http.port, '127.0.0.1')
    socket.write(`POST /${outcome} HTTP/1.1\r\nHost: a\r\nAxonIQ-Access-Token: app\r\n\r\n`)
    await until('the handler has started', () => started === 1)
    socket.destroy()
    await until(`the ${outcome} request is audited`, () => lines.length > 0)
    await iterate()
    t.same(
      lines.splice(0).map(line => /\[app\] .*/.exec(line)?.[0].replace(/ outcome=\w+/, '')),
      [`[app] POST /${outcome} caller=application/app from=127.0.0.1 status=${status}`]
    )
  }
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
