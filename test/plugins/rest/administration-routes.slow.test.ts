import t, { type Test } from 'tap'
import { parse } from 'yaml'
import { clusterRoutes } from '../../../plugins/cluster/routes/cluster-routes.js'
import { contextRoutes } from '../../../plugins/cluster/routes/context-routes.js'
import { groupRoutes } from '../../../plugins/cluster/routes/group-routes.js'
import { raftRoutes } from '../../../plugins/cluster/routes/raft-routes.js'
import { createNodes, isSettled, until } from '../../cluster/memory/memory-nodes.js'
import { inject, plainNodeRoutes, serve, textRoute } from './fixtures.js'

/** Serves the HTTP routes of nodes that can reach each other. `call` returns once the request has taken effect. */
async function serveNodes(t: Test, ...names: string[]) {
  const cluster = createNodes(t)
  cluster.balancesLeaders = false
  const nodes = []
  for (const name of names) {
    const { administration } = await cluster.start(name)
    const app = await serve(t, [
      plainNodeRoutes(administration),
      clusterRoutes(administration),
      contextRoutes(administration, { developmentMode: true }),
      groupRoutes(administration),
      raftRoutes(administration)
    ])
    const call = async (method: 'GET' | 'POST' | 'PATCH' | 'DELETE', url: string, body?: unknown) => {
      const response = await inject(app, {
        method,
        url,
        ...(body !== undefined && {
          headers: { 'content-type': 'application/json' },
          payload: JSON.stringify(body)
        })
      })
      if (method !== 'GET')
        await until('the change has taken effect', () => isSettled(cluster.node(names[0]!).administration))
      return response
    }
    nodes.push({ administration, call, cluster })
  }
  return nodes
}

/** Serves three nodes that are members of all contexts. */
async function serveCluster(t: Test) {
  const nodes = await serveNodes(t, 'node-1', 'node-2', 'node-3')
  const [first, second, third] = nodes
  await first!.administration.initialise(['default'])
  for (const { administration } of [second!, third!]) {
    await administration.join({ first: { host: 'node-1', port: 8224 }, contexts: 'all' })
  }
  await first!.cluster.settled()
  return first!
}

/** Matches a response with exactly these members, because CLI clients fail on any others. */
const succeeded = (status: number, message: RegExp) => ({
  status,
  text: /^\{"success":true,"message":"[^"]*"\}$/,
  body: { message }
})
const refused = (status: number, code: string) => ({
  status,
  text: new RegExp(`^\\[${code}\\] .+`),
  headers: { 'axoniq-errorcode': code }
})

t.test('a cluster is initialised once, and other nodes join it when they receive a join request', async t => {
  const [first, second, third, fourth] = await serveNodes(t, 'node-1', 'node-2', 'node-3', 'node-4')
  t.match(await first!.call('POST', '/v1/context/init?context=orders'), succeeded(202, /Accepted/))
  t.match(await first!.call('POST', '/v1/context/init'), succeeded(202, /Accepted/))
  t.match(first!.administration.contexts(), [{ context: '_admin' }, { context: 'orders' }])

  const joins = [second!, third!, fourth!].map(({ administration }) =>
    t.capture(administration, 'join', administration.join)
  )
  const description = {
    name: null,
    hostName: null,
    grpcPort: null,
    httpPort: null,
    connected: false,
    master: false
  }
  const body = {
    ...description,
    internalHostName: 'node-1',
    internalGrpcPort: 8224,
    context: null,
    noContexts: null
  }
  t.match(await second!.call('POST', '/v1/cluster', body), succeeded(202, /node-2 .*node-1:8224/))
  t.match(
    await third!.call('POST', '/v1/cluster', { internalHostName: 'node-1', context: 'orders, _admin' }),
    {
      status: 202
    }
  )
  t.match(await fourth!.call('POST', '/v1/cluster', { internalHostName: 'node-1', noContexts: true }), {
    status: 202
  })
  const asked = joins.map(join => join.args().map(([request]) => request))
  const toFirst = { host: 'node-1', port: 8224 }
  t.same(asked, [
    [{ first: toFirst, contexts: 'all' }],
    [{ first: toFirst, contexts: ['orders', '_admin'] }],
    [{ first: toFirst, contexts: [] }]
  ])
  t.match(await first!.call('GET', '/v1/cluster'), {
    status: 200,
    body: ['node-1', 'node-2', 'node-3', 'node-4'].map(name => ({
      name,
      grpcInternalPort: 8224,
      connected: true
    }))
  })
})

t.test('rejects an invalid join request without contacting any node', async t => {
  const [node] = await serveNodes(t, 'node-1')
  const joins = t.capture(node!.administration, 'join', node!.administration.join)
  const join = (body: unknown) => node!.call('POST', '/v1/cluster', body)
  t.match(await join({ internalHostName: 'x', role: 'BACKUP' }), { status: 400, body: /Unknown role BACKUP/ })
  for (const scope of [{ context: 'orders' }, { noContexts: true }])
    t.match(await join({ internalHostName: 'x', role: 'SECONDARY', ...scope }), {
      status: 400,
      body: { message: /applies to all contexts/ }
    })
  for (const [body, message] of [
    [{}, /internalHostName/],
    [{ internalHostName: '' }, /internalHostName/],
    [{ internalHostName: 'a', internalGrpcPort: 'x' }, /internalGrpcPort/],
    [{ internalHostName: 'a', internalGrpcPort: 70000 }, /internalGrpcPort/],
    [{ internalHostName: 'a', context: 5 }, /'context'/],
    [{ internalHostName: 'a', context: 'b', noContexts: true }, /mutually exclusive/]
  ] as const)
    t.match(await join(body), { status: 400, body: { message } })
  t.same(joins.args(), [])
  t.match(await join({ internalHostName: 'nowhere' }), refused(400, 'AXONIQ-2501'))
})

t.test('a node can be read and removed', async t => {
  const { call } = await serveCluster(t)
  t.match(await call('GET', '/v1/cluster/node-2'), { status: 200, body: { name: 'node-2', httpPort: 8024 } })
  t.match(await call('GET', '/v1/cluster/nobody'), refused(404, 'AXONIQ-1301'))
  t.match(await call('DELETE', '/v1/cluster/node-2'), succeeded(200, /node-2 removed/))
  t.match(await call('GET', '/v1/cluster/node-2'), { status: 404 })
  t.match(await call('DELETE', '/v1/cluster/node-2'), refused(404, 'AXONIQ-1301'))
})

t.test('a node that joins a context joins its replication group, in the requested role', async t => {
  const { call, administration } = await serveCluster(t)
  const roles = () => administration.groups().find(({ name }) => name === 'sales')?.roles
  const body = { context: 'orders', replicationGroup: 'sales', nodes: ['node-1'], roles: [], leader: null }
  t.match(await call('POST', '/v1/context', body), succeeded(202, /orders created/))
  t.match(await call('POST', '/v1/context/orders/node-2'), succeeded(202, /node-2 .* orders as PRIMARY/))
  t.match(await call('POST', '/v1/context/orders/node-3?role=PASSIVE_BACKUP'), { status: 202 })
  t.same(roles(), [
    { node: 'node-1', role: 'PRIMARY' },
    { node: 'node-2', role: 'PRIMARY' },
    { node: 'node-3', role: 'PASSIVE_BACKUP' }
  ])
  t.match(await call('POST', '/v1/context/orders/node-3?role=KING'), refused(400, 'AXONIQ-2510'))
  t.match(await call('POST', '/v1/context/nowhere/node-3'), refused(404, 'AXONIQ-1302'))
  t.match(await call('DELETE', '/v1/context/orders/node-1'), succeeded(202, /node-1 removed/))
  t.match(await call('DELETE', '/v1/context/orders/node-1'), refused(403, 'AXONIQ-2307'))
  t.match(await call('DELETE', '/v1/context/orders/node-2'), refused(406, 'AXONIQ-2310'))
  t.same(
    roles()?.map(({ node }) => node),
    ['node-2', 'node-3']
  )
})

t.test('replication groups are created, changed, and deleted with their contexts', async t => {
  const { call, administration } = await serveCluster(t)
  const body = {
    name: 'sales',
    roles: [{ node: 'node-1', role: 'PRIMARY' }],
    leader: null,
    changePending: false
  }
  t.match(await call('POST', '/v1/replicationgroups', body), succeeded(202, /sales created/))
  t.match(await call('POST', '/v1/replicationgroups', body), refused(400, 'AXONIQ-1305'))
  t.match(await call('POST', '/v1/replicationgroups', { name: 'empty' }), refused(400, 'AXONIQ-2309'))
  t.match(await call('POST', '/v1/replicationgroups', { roles: [] }), {
    status: 400,
    body: { message: /'name'/ }
  })
  t.match(
    await call('POST', '/v1/replicationgroups/sales/node-2?role=MESSAGING_ONLY'),
    succeeded(202, /node-2 .* sales as MESSAGING_ONLY/)
  )
  await call('POST', '/v1/context', { context: 'orders', replicationGroup: 'sales' })
  const listed = (await call('GET', '/v1/public/replicationgroups')).body as { name: string }[]
  t.same(
    listed.find(({ name }) => name === 'sales'),
    {
      name: 'sales',
      leader: 'node-1',
      roles: [
        { node: 'node-1', role: 'PRIMARY' },
        { node: 'node-2', role: 'MESSAGING_ONLY' }
      ],
      contexts: [{ context: 'orders' }],
      changePending: false,
      pendingSince: 0
    }
  )
  t.match(await call('DELETE', '/v1/replicationgroups/sales/node-2'), succeeded(202, /node-2 removed/))
  t.match(await call('DELETE', '/v1/replicationgroups/sales'), succeeded(202, /sales removed/))
  t.match(await call('DELETE', '/v1/replicationgroups/sales'), refused(404, 'AXONIQ-2108'))
  t.notOk(administration.contexts().some(({ context }) => context === 'orders'))
  t.match(await call('GET', '/v1/replicationgroups/roles'), {
    text: /PRIMARY.*MESSAGING_ONLY.*SECONDARY/
  })
})

t.test('every removal can keep the event store, with each spelling of the flag', async t => {
  const { call, administration } = await serveCluster(t)
  for (const [path, method] of [
    ['/v1/context/default', 'deleteContext'],
    ['/v1/context/default/node-2', 'removeMember'],
    ['/v1/replicationgroups/default', 'deleteGroup'],
    ['/v1/replicationgroups/default/node-2', 'removeMember']
  ] as const) {
    const removals = t.capture(administration, method, async () => {})
    for (const flag of ['true', 'Yes', '1', 'false'])
      await call('DELETE', `${path}?preserveEventStore=${flag}`)
    const expected = [true, true, true, false].map(preserveEventStore => ({ preserveEventStore }))
    t.same(
      removals.args().map(args => args.at(-1)),
      expected,
      path
    )
    removals.restore()
  }
})

t.test('a pending change reports when it started and what it is waiting for', async t => {
  const { call, administration, cluster } = await serveCluster(t)
  await administration.transferLeadership('_admin', 'node-1')
  await call('POST', '/v1/context', { context: 'orders', nodes: ['node-1'] })
  cluster.crash('node-3')
  await administration.setMember('orders', { node: 'node-3', role: 'PRIMARY' })
  cluster.crash('node-2')
  await until('default has no leader', () => administration.contexts()[1]!.leader === null)
  const { pendingSince } = administration.contexts()[2]!
  t.ok(pendingSince > 0)
  const expected = [{}, { leader: null }, { changePending: true, pendingSince, waitsFor: /node-3/ }]
  t.match((await call('GET', '/v1/public/context')).body, expected)
  t.match((await call('GET', '/v1/public/replicationgroups')).body, expected)
})

t.test('leadership is transferred to the named node, or to any other one', async t => {
  const { call, administration } = await serveCluster(t)
  const leader = () => administration.groups().find(({ name }) => name === 'default')?.leader
  const transfer = '/internal/replicationgroups/default/transfer-leadership'
  t.match(await call('POST', `${transfer}?node=node-3`), succeeded(200, /node-3 leads default/))
  t.equal(leader(), 'node-3')
  t.match(await call('POST', transfer), { status: 200 })
  t.not(leader(), 'node-3')
  t.match(await call('POST', `${transfer}?node=nobody`), refused(403, 'AXONIQ-2307'))
  t.match(
    await call('POST', '/internal/replicationgroups/no/transfer-leadership'),
    refused(404, 'AXONIQ-2108')
  )
  const before = leader()
  t.match(await call('GET', '/internal/context/default/stepdown'), succeeded(200, /leads default/))
  t.not(leader(), before)
})

t.test('test suites can read the groups of a node and their members', async t => {
  const [node, other] = await serveNodes(t, 'node-1', 'node-2')
  await node!.administration.initialise(['default'])
  await other!.administration.join({ first: { host: 'node-1', port: 8224 }, contexts: ['default'] })
  await node!.cluster.settled()
  await node!.administration.transferLeadership('default', 'node-1')
  t.same((await node!.call('GET', '/internal/raft/groups')).body, ['_admin', 'default'])
  t.same((await other!.call('GET', '/internal/raft/groups')).body, ['default'])
  t.match((await node!.call('GET', '/internal/raft/contexts')).body, [
    { context: '_admin' },
    { context: 'default' }
  ])
  t.match((await node!.call('GET', '/internal/raft/members/default')).body, [
    { node: 'node-1' },
    { node: 'node-2' }
  ])
  const groups = (await node!.call('GET', '/internal/raft/status')).body as { followers: unknown[] }[]
  t.strictSame(groups[0]?.followers, [])
  t.match(groups, [
    { context: '_admin', state: 'leader' },
    { context: 'default', state: 'leader', followers: [{ node: 'node-2', behindEntries: 0 }] }
  ])
  t.match(await node!.call('GET', '/internal/raft/members/no'), refused(404, 'AXONIQ-2108'))
})

t.test('the cluster can be downloaded as a template', async t => {
  const { call, administration } = await serveCluster(t)
  await administration.createContext({ context: 'orders', replicationGroup: 'default', metaData: { a: '1' } })
  const { status, text, headers } = await call('GET', '/v1/cluster/download-template')
  t.equal(status, 200)
  t.match(headers['content-disposition'], 'cluster-template.yml')
  const roles = ['node-1', 'node-2', 'node-3'].map(node => ({ node, role: 'PRIMARY' }))
  const replicationGroups = [
    { name: '_admin', roles, contexts: [{ name: '_admin', metaData: {} }] },
    {
      name: 'default',
      roles,
      contexts: [
        { name: 'default', metaData: {} },
        { name: 'orders', metaData: { a: '1' } }
      ]
    }
  ]
  t.same(parse(text), {
    axoniq: { axonserver: { 'cluster-template': { first: 'node-1:8224', replicationGroups } } }
  })
})

t.test('an uploaded license is accepted, although none is needed', async t => {
  const [node] = await serveNodes(t, 'node-1')
  t.match(await node!.call('POST', '/v1/cluster/upload-license', 'anything'), { status: 200, text: '' })
})

t.test('refuses to serve a route that does not declare the permission it requires', async t => {
  await t.rejects(
    serve(t, [textRoute('/open', '', { operation: undefined as never })]),
    /route GET \/open: its operation is undefined/
  )
})
