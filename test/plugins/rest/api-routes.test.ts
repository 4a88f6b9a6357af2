import t, { type Test } from 'tap'
import { contextRoutes } from '../../../plugins/cluster/routes/context-routes.js'
import { clientRoutes } from '../../../plugins/messaging/routes/client-routes.js'
import { handlerRoutes } from '../../../plugins/messaging/routes/handler-routes.js'
import { currentUserRoute } from '../../../plugins/rest/access/login-routes.js'
import { yieldToEventLoop } from '../../../src/kernel/index.js'
import { ServerError } from '../../../src/wire/index.js'
import { createNodes } from '../../cluster/memory/memory-nodes.js'
import { handler } from '../../messaging/command-fixtures.js'
import { command, commandResponse, FakeStream, messagingWith } from '../../messaging/fixtures.js'
import { TestCluster } from '../../messaging/peers/cluster.js'
import { queryRequest, queryResponse } from '../../messaging/query/fixtures.js'
import { ErrorLog, inject, plainNodeRoutes, serve, textRoute } from './fixtures.js'

async function serveMessaging(t: Test) {
  const { messaging } = messagingWith()
  t.teardown(() => messaging.stop())
  const app = await serve(t, [clientRoutes(messaging), handlerRoutes(messaging)])
  const commandHandler = (context: string, clientId: string, componentName: string, commands: string[]) => {
    const out = new FakeStream()
    const stream = messaging.commands.openHandlerStream(context, out)
    for (const name of commands) stream.subscribe({ name, clientId, componentName, loadFactor: 100 })
    stream.addPermits(clientId, 100)
    return { out, stream }
  }
  const queryHandler = (context: string, clientId: string, componentName: string, queries: string[][]) => {
    const stream = messaging.queries.openHandlerStream(context, new FakeStream())
    for (const [query, result] of queries)
      stream.subscribe({ name: query!, resultName: result!, clientId, componentName })
    stream.addPermits(clientId, 100)
    return stream
  }
  const get = async (url: string) => (await inject(app, url)).body
  return { messaging, app, get, commandHandler, queryHandler }
}

t.test('applications are listed by component and context', async t => {
  const { messaging, app, get } = await serveMessaging(t)
  const connect = (context: string, clientId: string, componentName: string, tags: [string, string][] = []) =>
    messaging.clients.connect(context, { clientId, componentName, tags: new Map(tags), version: '4.6' })
  connect('default', 'a', 'orders', [['region', 'eu']])
  connect('other', 'b', 'orders')
  connect('default', 'c', 'my component/Ü')
  const a = { name: 'a', componentName: 'orders', context: 'default', axonServerNode: 'node-1' }
  t.same(await get('/v1/components/orders/instances?context=default'), [{ ...a, tags: { region: 'eu' } }])
  t.equal(((await get('/v1/components/clients')) as unknown[]).length, 3)
  for (const [context, count] of Object.entries({ '': 2, null: 2, 'default, other': 2, nowhere: 0 })) {
    const found = await get(`/v1/components/orders/instances?context=${encodeURIComponent(context)}`)
    t.equal((found as unknown[]).length, count, `context "${context}"`)
  }
  const encoded = encodeURIComponent('my component/Ü')
  t.match(await get(`/v1/components/${encoded}/instances?context=`), [{ name: 'c' }])
  t.match(await inject(app, '/v1/components/orders/instances'), {
    status: 400,
    body: { message: /'context' is missing/ }
  })
  const long = 'com.example.'.repeat(100)
  t.same(await get(`/v1/components/${long}/instances?context=`), [], 'a name of 1200 characters')
})

t.test('commands and queries of a component are sorted, without duplicates, with response types', async t => {
  const { get, commandHandler, queryHandler } = await serveMessaging(t)
  commandHandler('default', 'a', 'orders', ['Ship', 'Order'])
  commandHandler('default', 'b', 'orders', ['Order'])
  commandHandler('other', 'a', 'orders', ['Return'])
  commandHandler('default', 'c', 'stock', ['Count'])
  t.same(await get('/v1/components/orders/commands?context=default'), [{ name: 'Order' }, { name: 'Ship' }])
  t.same(await get('/v1/components/orders/commands?context=null'), [
    { name: 'Order' },
    { name: 'Return' },
    { name: 'Ship' }
  ])
  queryHandler('default', 'a', 'orders', [
    ['find', 'Order'],
    ['all', 'List']
  ])
  queryHandler('default', 'b', 'orders', [['find', 'Item']])
  queryHandler('other', 'b', 'orders', [['other', 'X']])
  queryHandler('default', 'c', 'stock', [['count', 'Long']])
  t.same(await get('/v1/components/orders/queries?context=default'), [
    { name: 'all', responseTypes: ['List'] },
    { name: 'find', responseTypes: ['Item', 'Order'] }
  ])
  t.match(await get('/v1/components/orders/queries?context='), [{ name: 'all' }, {}, { name: 'other' }])
  t.same(await get('/v1/components/nobody/queries?context='), [])
})

t.test('handlers, waiting messages and messages in progress can be listed', async t => {
  const { messaging, app, get, commandHandler, queryHandler } = await serveMessaging(t)
  const { stream } = commandHandler('default', 'a', 'orders', ['ship', 'order'])
  const client = `${stream.streamId}.default`
  for (let i = 0; i < 103; i++) messaging.commands.context('default').dispatch(command(), () => {})
  t.same(await get('/v1/commands'), [
    { client, component: 'orders', proxy: null, commands: ['order', 'ship'] }
  ])
  t.same(await get('/v1/commands/queues'), [{ client, count: 3 }], 'the handler has granted 100 permits')
  t.match(await inject(app, '/v1/commands/count'), { status: 200, body: 103 })
  const one = queryHandler('default', 'b', 'orders', [['find', 'Order']])
  const two = queryHandler('default', 'c', 'stock', [['find', 'Item']])
  t.same(await get('/v1/queries'), [
    {
      query: 'find',
      resultNames: ['Item', 'Order'],
      components: [
        { component: 'orders', clients: [`${one.streamId}.default`] },
        { component: 'stock', clients: [`${two.streamId}.default`] }
      ]
    }
  ])
})

t.test('stream ids are listed by channel', async t => {
  const { messaging, get, commandHandler, queryHandler } = await serveMessaging(t)
  const description = { clientId: 'p', componentName: 'orders', tags: new Map(), version: '' }
  const { streamId } = messaging.clients.connect('default', description)
  const { stream } = commandHandler('default', 'a', 'orders', ['Ship'])
  const queries = queryHandler('other', 'b', 'orders', [['find', 'Order']])
  messaging.commands.openHandlerStream('default', new FakeStream())
  t.same(await get('/v1/components/clientIds'), {
    PLATFORM: { [streamId]: 'p.default' },
    COMMAND: { [stream.streamId]: 'a.default' },
    QUERY: { [queries.streamId]: 'b.other' }
  })
})

t.test('messages are counted by handler, not by sender', async t => {
  const { messaging, get, commandHandler, queryHandler } = await serveMessaging(t)
  const { out, stream } = commandHandler('default', 'a', 'orders', ['order', 'ship'])
  commandHandler('other', 'a', 'orders', ['order'])
  out.onWrite = () => stream.respond(commandResponse(out.commandIds().at(-1)!))
  for (let i = 0; i < 3; i++) messaging.commands.context('default').dispatch(command(), () => {})
  const common = { clientId: 'a', componentName: 'orders' }
  t.same(await get('/v1/public/command-metrics'), [
    { ...common, command: 'order', context: 'default', count: 3 },
    { ...common, command: 'ship', context: 'default', count: 0 },
    { ...common, command: 'order', context: 'other', count: 0 }
  ])
  const queries = queryHandler('default', 'a', 'orders', [['find', 'Order']])
  messaging.queries.query('default', queryRequest({ id: 'q', query: 'find' }), new FakeStream())
  queries.respond(queryResponse('q'))
  queries.complete('q')
  t.same(await get('/v1/public/query-metrics'), [
    { ...common, queryDefinition: { queryName: 'find', context: 'default' }, context: 'default', count: 1 }
  ])
})

t.test('subscription queries are counted by component and by query', async t => {
  const { messaging, get } = await serveMessaging(t)
  const path = '/v1/components/callers/subscription-query-metric'
  const nothing = { totalSubscriptions: 0, activeSubscriptions: 0, updates: 0 }
  t.same(await get(`${path}?context=`), nothing)
  const { byQuery, byComponent } = (() => {
    messaging.queries.openSubscription('default', new FakeStream())
    messaging.queries.openSubscription('other', new FakeStream())
    return [...messaging.queries.contexts()].find(({ name }) => name === 'default')!.subscriptions
  })()
  Object.assign(byComponent.get('callers'), { total: 5, active: 2, updates: 7 })
  Object.assign(byQuery.get('find'), { total: 3, active: 1, updates: 4 })
  const ofComponent = { totalSubscriptions: 5, activeSubscriptions: 2, updates: 7 }
  t.same(await get(`${path}?context=default`), ofComponent)
  t.same(await get(`${path}?context=`), ofComponent)
  t.same(await get(`${path}?context=other`), nothing)
  t.same(await get(`${path}/query/find?context=default`), {
    totalSubscriptions: 3,
    activeSubscriptions: 1,
    updates: 4
  })
  t.same(await get(`${path}/query/none?context=default`), nothing)
})

t.test('a reconnect request always returns 200, even for a client that is not connected', async t => {
  const { messaging, app } = await serveMessaging(t)
  const out = new FakeStream()
  const session = messaging.platform.openStream('default', out)
  session.register({ clientId: 'a', componentName: 'orders', tags: new Map(), version: '' })
  const request = (client: string) =>
    inject(app, { method: 'PATCH', url: `/v1/instructions?client=${client}` })
  t.match(await request('a'), { status: 200, text: 'a: requested reconnect' })
  t.match(out.instructions(), [{ request: { $case: 'requestReconnect' } }])
  t.match(await request('b'), { status: 200, text: 'b: not connected to this server' })
})

t.test(
  'creating a context forwards all options, and an invalid request is rejected without changing anything',
  async t => {
    const { administration } = await createNodes(t).start('node-1')
    await administration.initialise([])
    const created = t.capture(administration, 'createContext', administration.createContext)
    const app = await serve(t, [contextRoutes(administration, { developmentMode: false })])
    const post = (payload: unknown, type = 'application/json') =>
      inject(app, {
        method: 'POST',
        url: '/v1/context',
        headers: { 'content-type': type },
        payload: typeof payload === 'string' ? payload : JSON.stringify(payload)
      })
    const wrong: [payload: unknown, message: RegExp, type?: string][] = [
      ['', /body is missing: send a JSON object/],
      ['{"context":', /not valid JSON/],
      ['[]', /must be a JSON object/],
      ['null', /must be a JSON object/],
      ['"orders"', /must be a JSON object/],
      [{}, /'context'/],
      [{ context: 5 }, /'context'/],
      [{ context: 'a', replicationGroup: 5 }, /'replicationGroup'/],
      [{ context: 'a', roles: 'node-1' }, /'roles'/],
      [{ context: 'a', roles: [null] }, /'roles\[0\]'/],
      [{ context: 'a', roles: [{ node: 'n', role: 5 }] }, /'roles\[0\]\.role'/],
      [{ context: 'a', metaData: [] }, /'metaData'/],
      [{ context: 'a', dcbContext: 'yes' }, /'dcbContext' must be true or false/]
    ]
    for (const [payload, message] of wrong) {
      t.match(await post(payload), { status: 400, body: { status: 400, error: 'Bad Request', message } })
    }
    t.match(await post('context=orders', 'application/x-www-form-urlencoded'), {
      status: 415,
      body: { message: /x-www-form-urlencoded.*application\/json/ }
    })
    t.match(await post(`{"context":"${'x'.repeat(1024 * 1024)}"}`), { status: 413 })
    t.same(created.args(), [])
    const body = {
      context: 'orders',
      replicationGroup: null,
      roles: [{ node: 'node-1' }],
      metaData: { a: 1 },
      leader: null,
      unknown: true
    }
    t.match(await post(body, 'application/json; charset=utf-8'), {
      status: 202,
      body: { success: true, message: 'Context orders created' }
    })
    t.match(await post({ context: 'old', nodes: ['node-1'] }, 'application/vnd.example+json'), {
      status: 202
    })
    t.match(created.args().flat(), [
      {
        context: 'orders',
        replicationGroup: undefined,
        roles: [{ node: 'node-1', role: 'PRIMARY' }],
        metaData: { a: '1' }
      },
      { context: 'old', roles: [{ node: 'node-1', role: 'PRIMARY' }] }
    ])
  }
)

t.test('server errors are text with a code, other errors are JSON objects, and bugs are logged', async t => {
  const log = new ErrorLog()
  const app = await serve(
    t,
    [
      textRoute('/own', '', {
        handle: () => Promise.reject(new ServerError('AXONIQ-1302', 'no such context'))
      }),
      textRoute('/bug', '', { handle: () => Promise.reject(new Error('broken')) }),
      textRoute('/thing/:id', 'ok', { method: 'PUT' }),
      textRoute('/thing/:id', 'ok')
    ],
    { log }
  )
  const own = await inject(app, '/own')
  t.match(own, { status: 404, text: '[AXONIQ-1302] no such context' })
  t.match(own.headers, { 'axoniq-errorcode': 'AXONIQ-1302', 'content-type': /^text\/plain/ })
  t.same(log.errors, [])
  const bug = await inject(app, '/bug?a=b')
  t.match(bug, {
    status: 500,
    body: {
      status: 500,
      error: 'Internal Server Error',
      path: '/bug',
      asVersion: '1.2.3',
      product: 'Product'
    }
  })
  t.match(log.errors, [
    { method: 'GET', path: '/bug', error: { message: /is not logged/, stack: /api-routes\.test/ } }
  ])
  t.match(await inject(app, '/nowhere'), { status: 404, body: { error: 'Not Found', path: '/nowhere' } })
  t.match(await inject(app, '/own/'), { status: 404 }, 'a trailing slash')
  const wrongMethod = await inject(app, { method: 'DELETE', url: '/thing/5' })
  t.match(wrongMethod, { status: 405, body: { error: 'Method Not Allowed' } })
  t.equal(wrongMethod.headers.allow, 'GET, HEAD, PUT')
  t.match(await inject(app, '/thing/%zz'), { status: 400, body: { status: 400, product: 'Product' } })
})

async function serveOverview(t: Test) {
  const { messaging } = messagingWith()
  t.teardown(() => messaging.stop())
  const { administration } = await createNodes(t).start('node-1')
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
    hostName: 'localhost',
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

function threeNodes(t: Test) {
  const cluster = new TestCluster(['a', 'b', 'c'])
  const get = async (node: string, url: string) => {
    const app = await serve(
      t,
      [clientRoutes, handlerRoutes].map(routes => routes(cluster.get(node)))
    )
    return cluster.finish(inject(app, url))
  }
  const connect = (node: string, clientId: string) =>
    cluster
      .get(node)
      .clients.connect('default', { clientId, componentName: 'shop', tags: new Map(), version: '' })
  return { cluster, get, connect }
}

t.test('every node lists the same clients, and counts each command once', async t => {
  const { cluster, get, connect } = threeNodes(t)
  connect('b', 'on b')
  connect('a', 'on a')
  const { stream } = handler(cluster.get('a').commands, { clientId: 'on a' })
  cluster.network.settle()
  for (const node of ['a', 'b', 'c'])
    cluster
      .get(node)
      .commands.context('default')
      .dispatch(command({ id: node }), () => {})
  cluster.network.settle()
  for (const id of ['a', 'b']) stream.respond(commandResponse(id))
  cluster.network.settle()
  for (const node of ['a', 'b', 'c']) {
    const { body, headers } = await get(node, '/v1/components/clients')
    t.match(body, [
      { name: 'on a', axonServerNode: 'a' },
      { name: 'on b', axonServerNode: 'b' }
    ])
    t.notOk(headers['myelin-silent-nodes'])
    t.equal((await get(node, '/v1/commands/count')).body, 1)
    t.match((await get(node, '/v1/public/command-metrics')).body, { length: 1, 0: { count: 2 } })
    t.match((await get(node, '/v1/commands')).body, [{ proxy: node === 'a' ? null : 'a' }])
  }
})

t.test('a list does not wait for hung nodes, and names them as missing', async t => {
  const { cluster, connect } = threeNodes(t)
  connect('a', 'on a')
  const listing = cluster.get('a').activity.list('clients')
  await yieldToEventLoop(cluster.clock)
  cluster.clock.advance(1500)
  t.match(await listing, { rows: [{ clientId: 'on a' }], silent: ['b', 'c'] })
})
