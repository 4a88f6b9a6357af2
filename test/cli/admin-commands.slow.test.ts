import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { networkInterfaces } from 'node:os'
import t, { type Test } from 'tap'
import { clusterRoutes } from '../../plugins/cluster/routes/cluster-routes.js'
import { contextRoutes } from '../../plugins/cluster/routes/context-routes.js'
import { groupRoutes } from '../../plugins/cluster/routes/group-routes.js'
import { AdminClient } from '../../src/cli/commands/admin/admin-client.js'
import { isThisMachine } from '../../src/cli/commands/admin/this-machine.js'
import { createNodes, isSettled, until } from '../cluster/memory/memory-nodes.js'
import { plainNodeRoutes, serve } from '../plugins/rest/fixtures.js'
import { runInProcess, runMyelin } from '../support/command-line.js'
import { listen } from '../support/http-servers.js'
import { repository } from '../support/repository.js'

const spawned = new Set<string>()

/** Runs each command as a process the first time, and after that in this process, which is much cheaper. */
function runCommand(args: readonly string[]) {
  if (spawned.has(args[0]!)) return runInProcess(args)
  spawned.add(args[0]!)
  return runMyelin(args)
}

/** Starts nodes that can reach each other. Commands go to the first node unless they specify a server with -S. */
async function startNodes(t: Test, ...names: string[]) {
  const cluster = createNodes(t)
  const nodes = await Promise.all(
    names.map(async name => {
      const { administration } = await cluster.start(name)
      const app = await serve(t, [
        plainNodeRoutes(administration),
        clusterRoutes(administration),
        contextRoutes(administration, { developmentMode: false }),
        groupRoutes(administration)
      ])
      return { administration, url: await app.listen({ port: 0, host: '127.0.0.1' }) }
    })
  )
  const { administration, url } = nodes[0]!
  /** Runs a command, and waits until it has taken effect. */
  const run = async (...args: string[]) => {
    const outcome = await runCommand(args.includes('-S') ? args : [...args, '-S', url])
    await until('the change has taken effect', () => isSettled(administration))
    return outcome
  }
  /** Keeps the leaders on the first node, so that balancing cannot interrupt a command. */
  const pinLeaders = async () => {
    for (const { context } of administration.contexts())
      await administration.transferLeadership(context, names[0])
  }
  return { cluster, nodes, run, pinLeaders, administration }
}

const done = (output: string | RegExp = '') => ({ exitCode: 0, output, errors: '' })

t.test('a cluster can be formed, listed and shrunk as the manual describes', async t => {
  const { nodes, run, pinLeaders, administration } = await startNodes(t, 'node-1', 'node-2', 'node-3')
  t.same(await run('init-cluster'), done())
  t.same(await run('init-cluster', '-c', 'other'), done(), 'repeating the command changes nothing')
  await pinLeaders()
  t.same(await run('register-node', '-S', nodes[1]!.url, '-h', 'node-1'), done())
  t.same(await run('register-node', '-h=node-1', '-S', nodes[2]!.url, '-p8224', '-c', '_admin,default'), {
    ...done()
  })
  t.same(
    (await run('cluster')).output.split('\n').map(line => line.split(/ {2,}/)),
    [
      ['Name', 'Hostname', 'gRPC Port', 'HTTP Port Connected'],
      ...['node-1', 'node-2', 'node-3'].map(name => [name, 'localhost', '8124', '8024 *']),
      ['']
    ]
  )
  t.match(
    await run('contexts'),
    done(/^default +node-1 +default +node-1\[PRIMARY\],node-2\[PRIMARY\],node-3/m)
  )
  const json = await run('contexts', '-o', 'json')
  t.same(JSON.parse(json.output), JSON.parse(JSON.stringify(administration.contexts())))
  t.same(
    await run('unregister-node', '-n', 'node-2'),
    done('Node node-2 removed. Affected contexts: _admin, default\n')
  )
  t.same(
    administration.nodes().map(({ name }) => name),
    ['node-1', 'node-3']
  )
})

t.test('a degraded cluster lists the same nodes, and prints its findings to standard error', async t => {
  const { cluster, nodes, run, pinLeaders, administration } = await startNodes(
    t,
    'node-1',
    'node-2',
    'node-3'
  )
  await run('init-cluster')
  await pinLeaders()
  for (const { url } of nodes.slice(1)) await run('register-node', '-S', url, '-h', 'node-1')
  await until('the cluster is healthy', () => administration.health().severity === 'works')
  t.match(await run('check-node', '-n', 'node-2'), done(/^node-2 can be replaced/))
  await run('update-context', '-c', 'default', '-prop', 'replication.failure-tolerance=1')
  t.match(await run('contexts'), done(/^default .* \(failure tolerance set to 1\)$/m))
  cluster.crash('node-2')
  await until('the failure is reported', () => administration.health().severity === 'degraded')
  t.match(await run('check-node', '-n', 'node-3'), {
    exitCode: 1,
    output: /^default has no quorum without node-3/m
  })
  const { output, errors, exitCode } = await run('cluster')
  t.equal(exitCode, 0)
  t.match(output, /^Name .*\nnode-1 .*\*\nnode-2 +localhost +8124 +8024 *\nnode-3 .*\*\n$/)
  t.match(
    errors,
    /^node-2 is unreachable \(since 20.*Z\)\. Applications on the other nodes can append.*unregister-node -n node-2 -S http:\/\/localhost:8024\n$/
  )
})

t.test('times out on a server that accepts the connection but never responds', async t => {
  const server = createServer(() => {})
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const call = new AdminClient({
    server: url,
    tls: { rejectUnauthorized: true },
    token: undefined,
    isJson: false,
    listMsMax: 100
  })
  await t.rejects(
    call.list('/v1/public', String),
    new RegExp(`${url} did not respond within 0.1 s. The server may be hung`)
  )
  await t.rejects(call.get('/v1/backups', 200), /within 0.2 s/, 'a command can wait longer')
})

t.test('a change goes to its former path only if the node lacks the route', async t => {
  const requests: string[] = []
  let answer: readonly [status: number, body: string]
  const server = await listen(t, ({ url = '' }, response) => {
    requests.push(url)
    const [status, body] = url.startsWith('/v1/') ? [200, 'done'] : answer
    response.writeHead(status).end(body)
  })
  const client = new AdminClient({
    server,
    tls: { rejectUnauthorized: true },
    token: undefined,
    isJson: false
  })
  const missing = '{"message":"Not Found"}'
  for (const [path, status, body, ...repeated] of [
    ['/internal/scrub?context=a', 404, missing, '/v1/scrub?context=a'],
    ['/internal/scrub', 404, '[AXONIQ-1302] The context a does not exist'],
    ['/internal/quarantine/a', 404, '{"message":"There is no such entry"}'],
    ['/internal/scrub', 502, missing],
    ['/internal/moons', 404, missing]
  ] as const) {
    answer = [status, body]
    await client.change('POST', path).catch(() => {})
    t.strictSame(requests.splice(0), [path, ...repeated], `${path}: ${status} ${body}`)
  }
})

t.test('`stream` yields each event as `name` and `data`, which the commands of plugins rely on', async t => {
  const server = createServer((_request, response) =>
    response.end('event:row\ndata:1\ndata:2\n\n:keep-alive\n\ndata:\n\ndata:unnamed\n\n')
  )
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const client = new AdminClient({
    server: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    tls: { rejectUnauthorized: true },
    token: undefined,
    isJson: false
  })
  const events: unknown[] = []
  for await (const event of client.stream('/events')) events.push(event)
  t.strictSame(events, [
    { name: 'row', data: '1\n2' },
    { name: '', data: 'unnamed' }
  ])
})

t.test('context commands pass every option to the server', async t => {
  const { nodes, run, administration } = await startNodes(t, 'a', 'b', 'c', 'd', 'e')
  await administration.initialise(['default'])
  for (const { administration } of nodes.slice(1)) {
    await administration.join({ first: { host: 'a', port: 8224 }, contexts: [] })
  }
  const options = [
    '-n',
    'a,b',
    '-m',
    'c',
    '-a=d',
    '--passive-backup=e',
    '-prop',
    'x=1,y=a=b',
    '--property',
    'z=3'
  ]
  t.match(await run('register-context', '-c', 'orders', '-g', 'sales', ...options), {
    ...done(),
    errors: /stored, but currently ignored: x, y, z/
  })
  const orders = () => administration.contexts().find(({ context }) => context === 'orders')
  const roles = [
    ['a', 'PRIMARY'],
    ['b', 'PRIMARY'],
    ['d', 'ACTIVE_BACKUP'],
    ['e', 'PASSIVE_BACKUP'],
    ['c', 'MESSAGING_ONLY']
  ].map(([node, role]) => ({ node, role }))
  t.match(orders(), { replicationGroup: 'sales', roles, metaData: { x: '1', y: 'a=b', z: '3' } })
  t.same(
    await run('register-context', '-c', 'spread', '-n', 'a', 'b', '-s', 'c'),
    done(),
    'a space-separated list'
  )
  t.match(administration.contexts().at(-1), { context: 'spread', roles: [{}, {}, { role: 'SECONDARY' }] })
  t.same(await run('register-context', '-c', 'plain'), done())
  t.match(await run('update-context', '-c', 'orders', '-prop', 'x=2'), {
    ...done(),
    errors: /currently ignored: x/
  })
  t.match(orders(), { metaData: { x: '2', y: 'a=b' } })
  const rule = 'idempotency.pay.commands=Pay,Refund,idempotency.pay.key=request,'
  t.match(await run('update-context', '-c', 'orders', '-prop', rule), { errors: /updated\n$/ })
  t.has(orders()!.metaData, { 'idempotency.pay.commands': 'Pay,Refund', 'idempotency.pay.key': 'request' })
  t.match(
    await run('add-node-to-context', '-c', 'orders', '-n', 'c', '-r', 'PRIMARY'),
    done('Node c added to context orders as PRIMARY\n')
  )
  const removals = t.capture(administration, 'removeMember', administration.removeMember)
  const deletions = t.capture(administration, 'deleteContext', administration.deleteContext)
  t.same(
    await run('delete-node-from-context', '-c', 'orders', '-n', 'a'),
    done('Node a removed from context orders\n')
  )
  t.same(
    orders()?.roles.map(({ node }) => node),
    ['b', 'd', 'e', 'c']
  )
  t.same(await run('delete-context', '-c', 'orders', '--preserve-event-store'), done())
  t.same(removals.args(), [['sales', 'a', { preserveEventStore: false }]])
  t.same(deletions.args(), [['orders', { preserveEventStore: true }]])
  t.notOk(orders())
})

t.test('replication groups can be created, changed, listed and deleted', async t => {
  const { nodes, run, pinLeaders, administration } = await startNodes(t, 'a', 'b')
  await administration.initialise(['default'])
  await pinLeaders()
  await nodes[1]!.administration.join({ first: { host: 'a', port: 8224 }, contexts: 'all' })
  t.same(await run('register-replication-group', '-g', 'sales', '-n', 'a'), done())
  t.match(
    await run('add-node-to-replication-group', '-g', 'sales', '-n', 'b'),
    done('Node b added to replication group sales as PRIMARY\n')
  )
  await administration.createContext({ context: 'orders', replicationGroup: 'sales' })
  t.match(await run('transfer-leadership', '-g', 'sales', '-n', 'b'), done('b leads orders\n'))
  const pending = { changePending: true, pendingSince: 0, waitsFor: 'a, which is receiving the events' }
  const groups = administration.groups().map(group => ({ ...group, ...pending, pinnedLeader: undefined }))
  const listing = t.capture(administration, 'groups', () => groups)
  t.match(
    await run('replication-groups'),
    done(
      /^Name +Leader +Members +\n.*\n.*\nsales +b +a\[PRIMARY\],b\[PRIMARY\] \(changing since 1970.*, waiting for a, which is receiving the events\)\n$/
    )
  )
  listing.restore()
  await administration.createContext({ context: 'returns', replicationGroup: 'sales' })
  const both = 'Affected contexts: orders, returns\n'
  t.same(
    await run('add-node-to-context', '-c', 'orders', '-n', 'b'),
    done(`Node b added to context orders as PRIMARY. ${both}`)
  )
  t.same(
    await run('delete-node-from-replication-group', '-g', 'sales', '-n', 'a'),
    done(`Node a removed from replication group sales. ${both}`)
  )
  t.match(await run('delete-replication-group', '-g', 'sales'), {
    errors: /contexts orders and returns.*--all/
  })
  t.same(
    await run('delete-replication-group', '-g', 'sales', '--all'),
    done(`Replication group sales removed. ${both}`)
  )
  t.notOk(administration.contexts().some(({ context }) => context === 'orders'))
})

t.test('a failed command prints the URL and the reason, and exits with the HTTP status', async t => {
  const { nodes, run, administration } = await startNodes(t, 'node-1')
  await administration.initialise(['default'])
  const { url } = nodes[0]!
  t.match(await runMyelin(['delete-context', '-c', 'no', '-S', url]), {
    exitCode: 148,
    output: '',
    errors: `Error processing command 'delete-context' on '${url}/v1/context/no': HTTP/1.1 404 Not Found - [AXONIQ-1302] `
  })
  t.match(await run('add-node-to-context', '-c', 'default', '-n', 'node-1', '-r', 'KING'), {
    exitCode: 144,
    errors: /400 Bad Request - \[AXONIQ-2510\] Unknown role KING/
  })
  t.match(await run('update-license', '-f', 'nowhere'), { exitCode: 148, errors: /nowhere: ENOENT/ })
  const joins = t.capture(administration, 'join', administration.join)
  const creations = t.capture(administration, 'createContext', administration.createContext)
  for (const [args, errors] of [
    [['register-node'], /'register-node': required option '-h, --internal-host <host>' not specified/],
    [['register-node', '-h', 'a', '-c', 'b', '--no-contexts'], /are mutually exclusive/],
    [['register-node', '-h', 'a', '-p', 'x'], /"x" is not a valid port number/],
    [['register-context', '-c', 'x', '-n', 'a,b', '-p', 'b'], /b is listed twice/],
    [['register-context', '-c', 'x', '-prop', 'y'], /"y" is not a valid property/],
    [['cluster', '--wrong'], /unknown option '--wrong'/],
    [['cluster', '-S', 'localhost:8024'], /must have the form http:\/\/host:port/],
    [['cluster', '-S', 'http://127.0.0.1:1'], /cannot connect to http:\/\/127\.0\.0\.1:1 /],
    [['cluster', '-S', `${url}/nowhere`], /404 Not Found/]
  ] as const)
    t.match(await run(...args), { exitCode: 1, errors }, args.join(' '))
  t.same([...joins(), ...creations()], [], 'no request was sent')
})

t.test('a command sends the given token, or else the one from the server’s token file', async t => {
  const seen: (IncomingHttpHeaders & { readonly path: string; readonly body: string })[] = []
  const server = createServer(async (request, response) => {
    let body = ''
    for await (const chunk of request) body += chunk
    seen.push({ ...request.headers, path: request.url!, body })
    if (request.url!.startsWith('/closed/')) response.statusCode = 401
    response.end('[]')
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/prefix/`
  const withFile = t.testdir({ security: { '.token': 'from-file\nmore\n' }, 'a.license': 'a license' })
  const token = async (cwd: string, ...args: string[]) => {
    t.match(await runMyelin(['contexts', '-S', url, ...args], cwd), { exitCode: 0 })
    return seen.at(-1)!['axoniq-access-token']
  }
  t.equal(await token(withFile), 'from-file')
  t.equal(await token(withFile, '-t', 'given'), 'given')
  t.equal(await token(repository), undefined)
  t.match(seen.at(-1), { path: '/prefix/v1/public/context', accept: 'application/json' })
  t.match(await runMyelin(['cluster', '-S', url.replace('prefix', 'closed')], repository), {
    errors: /401 Unauthorized .*Pass a token with -t, or run the command on the node's machine/
  })
  t.match(await runMyelin(['update-license', '-f', 'a.license', '-S', url], withFile), done())
  t.match(seen.at(-1), {
    'content-type': /^multipart\/form-data; boundary=/,
    body: /name="licenseFile"; filename="axoniq.license"\r\n.*\r\n\r\na license\r\n--/
  })
})

t.test('the token from the server’s file is only sent to this machine', async t => {
  const own = Object.values(networkInterfaces()).flatMap(found => found ?? [])
  const addresses = own.map(({ address, family }) => (family === 'IPv6' ? `[${address}]` : address))
  for (const host of ['localhost', '127.0.1.1', '[::1]', '[::ffff:7f00:1]', ...addresses])
    t.ok(await isThisMachine(host), host)
  for (const host of ['192.0.2.1', '[2001:db8::1]', 'no-such-host.invalid'])
    t.notOk(await isThisMachine(host), host)
})
