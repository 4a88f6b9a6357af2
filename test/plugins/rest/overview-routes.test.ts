import t, { type Test } from 'tap'
import { contextRoutes } from '../../../plugins/cluster/routes/context-routes.js'
import { clientRoutes } from '../../../plugins/messaging/routes/client-routes.js'
import { currentUserRoute } from '../../../plugins/rest/access/login-routes.js'
import { messagingWith } from '../../messaging/fixtures.js'
import { MemoryAdministration } from '../../support/memory-administration.js'
import { inject, plainNodeRoutes, serve } from './fixtures.js'

async function serveOverview(t: Test) {
  const { messaging } = messagingWith()
  t.teardown(() => messaging.stop())
  const administration = new MemoryAdministration('node-1')
  await administration.initialise(['default', 'other'])
  const app = await serve(t, [
    plainNodeRoutes(administration),
    contextRoutes(administration, { developmentMode: false }),
    clientRoutes(messaging),
    currentUserRoute()
  ])
  return { messaging, app }
}

t.test('a node describes itself with exactly the fields of the protocol', async t => {
  const { app } = await serveOverview(t)
  const node = {
    name: 'node-1',
    hostName: 'node-1.example.com',
    grpcPort: 8124,
    httpPort: 8024,
    internalHostName: 'node-1',
    grpcInternalPort: 8224
  }
  t.same((await inject(app, '/v1/public')).body, [{ ...node, role: 'PRIMARY', connected: true }])
  t.same((await inject(app, '/v1/public/me')).body, {
    ...node,
    authentication: false,
    clustered: true,
    ssl: false,
    adminNode: true,
    developmentMode: false,
    storageContextNames: ['default', 'other'],
    contextNames: ['_admin', 'default', 'other'],
    pluginsEnabled: true
  })
})

t.test('reports the edition, the absence of a logged-in user, and the visible contexts', async t => {
  const { app } = await serveOverview(t)
  t.same((await inject(app, '/v1/public/license')).body, {
    expiryDate: null,
    edition: 'Enterprise Edition',
    licensee: null,
    featureList: ['APP_AUTHENTICATION', 'AUTOMATIC_TRACKING_PROCESSOR_SCALING_BALANCING', 'MULTI_CONTEXT']
  })
  const user = await inject(app, '/v1/public/user')
  t.match(user, { status: 200, text: '' })
  t.notOk('content-type' in user.headers)
  t.same((await inject(app, '/v1/public/visiblecontexts')).body, ['default', 'other'])
  t.same((await inject(app, '/v1/public/visiblecontexts?includeAdmin=false')).body, ['default', 'other'])
  t.same((await inject(app, '/v1/public/visiblecontexts?includeAdmin=true')).body, [
    '_admin',
    'default',
    'other'
  ])
})

t.test('the overview lists each component once, with its instances and contexts', async t => {
  const { messaging, app } = await serveOverview(t)
  for (const [context, clientId, componentName] of [
    ['other', 'a', 'stock'],
    ['other', 'b', 'orders'],
    ['default', 'b', 'orders'],
    ['default', 'c', 'orders']
  ] as const)
    messaging.clients.connect(context, { clientId, componentName, tags: new Map(), version: '' })
  const connectedTo = ['node-1']
  t.same((await inject(app, '/v1/public/overview-list')).body, [
    { name: 'orders', instances: 3, contexts: ['default', 'other'], connectedTo },
    { name: 'stock', instances: 1, contexts: ['other'], connectedTo }
  ])
  t.same((await inject(app, '/v1/public/overview-list?for-context=default')).body, [
    { name: 'orders', instances: 2, contexts: ['default'], connectedTo }
  ])
})
