import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clusterRoutes } from '../../../plugins/cluster/routes/cluster-routes.js'
import { createNodes } from '../../cluster/memory/memory-nodes.js'
import { ServerProcess } from '../../support/server-process.js'
import { serve } from './fixtures.js'

t.test('the access check of a request cannot be bypassed', { timeout: 60_000 }, async t => {
  const server = await ServerProcess.start({
    properties: { 'axoniq.axonserver.accesscontrol.enabled': 'true' }
  })
  t.teardown(() => server.remove())
  const system = readFileSync(join(server.directory, 'security', '.token'), 'utf8').trim()
  const ask = (path: string, method: string, headers: Record<string, string>, body?: object) =>
    fetch(server.url + path, {
      method,
      redirect: 'manual',
      headers: { 'Content-Type': 'application/json', ...headers },
      ...(body !== undefined && { body: JSON.stringify(body) })
    })
  const asSystem = { 'AxonIQ-Access-Token': system }
  t.equal((await ask('/v1/context', 'POST', asSystem, { context: 'own' })).status, 202)
  const roles = [{ context: 'own', roles: ['USE_CONTEXT'] }]
  const created = await ask('/v1/applications', 'POST', asSystem, { name: 'shop', roles })
  const token = { 'AxonIQ-Access-Token': await created.text() }

  await t.test('the context that is checked is the one that the request acts on', async t => {
    const pause = async (parameters: string, headers: Record<string, string> = {}) => {
      const path = `/v1/components/c/processors/p/pause?tokenStoreIdentifier=s&${parameters}`
      return (await ask(path, 'PATCH', { ...token, ...headers })).status
    }
    t.equal(await pause('context=own'), 404, 'access is granted, but there is no such processor')
    t.equal(await pause('context=own&AxonIQ-Context=own', { 'AxonIQ-Context': 'own' }), 404)
    t.equal(await pause('context=default'), 403)
    t.equal(await pause('context=default&AxonIQ-Context=own'), 400)
    t.equal(await pause('context=default&AxonIQ-Context=', { 'AxonIQ-Context': 'own' }), 400)
    t.equal(await pause('context=default&AxonIQ-Context=null', { 'AxonIQ-Context': 'own' }), 400)
  })

  await t.test('the dashboard shows only the contexts in which the caller has a role', async t => {
    const contexts = async (headers: Record<string, string>) => {
      const state = await (await ask('/internal/dashboard/state?details=true', 'GET', headers)).text()
      return ['_admin', 'default', 'own'].filter(name => state.includes(`"${name}"`))
    }
    t.same(await contexts(asSystem), ['_admin', 'default', 'own'])
    t.same(await contexts(token), ['own'])
  })

  await t.test('rejected requests do not flood the log', async t => {
    const before = server.output.length
    const path = `/${'x'.repeat(5000)}`
    const statuses = new Set<number>()
    for (let i = 0; i < 100; i++) statuses.add((await ask(path, 'POST', {})).status)
    t.same([...statuses], [401])
    for (let i = 0; i < 100; i++) await ask('/v1/public/user', 'GET', { 'AxonIQ-Access-Token': `${i}` })
    t.ok(server.output.length - before < 10_000)
  })
})

t.test('without access control, cross-origin requests cannot change anything', async t => {
  const { administration } = await createNodes(t).start('node-1')
  const app = await serve(t, [clusterRoutes(administration)])
  const begin = async (headers: Record<string, string>) =>
    (await app.inject({ method: 'POST', url: '/v1/context/init', headers })).statusCode
  t.equal(await begin({ 'Sec-Fetch-Site': 'cross-site' }), 403)
  t.equal(await begin({ Host: 'node-1:8024', Origin: 'http://other.example' }), 403)
  t.notOk(administration.isInitialised)
  t.equal(await begin({ Host: 'node-1:8024', Origin: 'http://node-1:8024' }), 202)
})
