import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Client, credentials, Metadata } from '@grpc/grpc-js'
import t from 'tap'
import { listRpcs } from '../../hostile/support/reflection.js'
import { runMyelin } from '../../support/command-line.js'
import { ServerProcess } from '../../support/server-process.js'
import { testDirectory } from '../../support/test-directory.js'

const bytes = (message: Buffer) => message
const TOKEN = 'a-token-that-is-long-enough'

t.test('only public methods and routes work without credentials', { timeout: 120_000 }, async t => {
  const server = await ServerProcess.start({
    properties: {
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.devmode.enabled': 'true'
    }
  })
  t.teardown(async () => {
    await server.stop()
    await server.remove()
  })
  const systemToken = readFileSync(join(server.directory, 'security', '.token'), 'utf8').trim()
  const created = await fetch(`${server.url}/v1/applications`, {
    method: 'POST',
    headers: { 'AxonIQ-Access-Token': systemToken, 'Content-Type': 'application/json' },
    body: JSON.stringify({
      name: 'monitor',
      token: TOKEN,
      roles: [{ context: 'default', roles: ['MONITOR'] }]
    })
  })
  t.equal(created.status, 200)

  await t.test('gRPC methods need a token and a role', async t => {
    const client = new Client(server.address, credentials.createInsecure())
    t.teardown(() => client.close())
    const metadata = (token?: string) => {
      const headers = new Metadata()
      if (token !== undefined) headers.set('AxonIQ-Access-Token', token)
      return headers
    }
    /** Returns the error code if access is denied, or undefined if the call is allowed. */
    const call = (path: string, token?: string) =>
      new Promise<string | undefined>(resolve => {
        const opened = client.makeBidiStreamRequest(path, bytes, bytes, metadata(token), {
          deadline: Date.now() + 60_000
        })
        opened.on('data', () => resolve(undefined))
        opened.on('end', () => resolve(undefined))
        opened.on('error', (error: { metadata?: Metadata }) => {
          const code = String(error.metadata?.get('axoniq-errorcode')[0] ?? '')
          resolve(code === 'AXONIQ-1000' || code === 'AXONIQ-1001' ? code : undefined)
        })
        opened.end()
      })
    const reflecting = {
      duplex: (path: string) => client.makeBidiStreamRequest(path, bytes, bytes, metadata(systemToken))
    }
    const rpcs = await listRpcs(reflecting as never)
    t.ok(rpcs.length > 40, `${rpcs.length} methods`)
    const open = new Set(['/grpc.health.v1.Health/Check', '/grpc.health.v1.Health/Watch'])
    const forEverybodyKnown =
      /LicenseService|PlatformService|ServerReflection|ContextAdminService\/(GetContexts?|SubscribeContextUpdates)$/
    for (const { path } of rpcs) {
      if (open.has(path)) continue
      t.equal(await call(path), 'AXONIQ-1000', path)
      t.equal(await call(path, 'unknown'), 'AXONIQ-1001', path)
      if (!forEverybodyKnown.test(path))
        t.equal(await call(path, TOKEN), 'AXONIQ-1001', `${path} for a monitor`)
    }
  })

  await t.test('the internal port requires the internal token', async t => {
    const other = await ServerProcess.start({ standalone: false })
    t.teardown(async () => {
      await other.stop()
      await other.remove()
    })
    const [, port = ''] = /listening for other nodes port=(\d+)/.exec(server.output) ?? []
    const joined = await runMyelin(['register-node', '-S', other.url, '-h', 'localhost', '-p', port])
    t.not(joined.exitCode, 0)
    t.match(joined.errors, /handshake with the node at \S+ failed.*internal token/)
    t.notMatch(joined.errors, /internal port/, 'the address is not blamed')
    t.match(server.output, /access control/)
  })

  await t.test('the CLI says which system token was rejected', async t => {
    const directory = testDirectory(t, { security: { '.token': 'the-token-of-another-node' } })
    const { errors } = await runMyelin(['contexts', '-S', server.url], directory)
    t.match(errors, /sent the system token in \S+security\/\.token.*Each node has its own/)
  })

  await t.test('HTTP routes need a token and a role', async t => {
    const routes = await listRoutes(server.url)
    t.ok(routes.length > 120, `${routes.length} routes`)
    for (const { method, path, operation } of routes) {
      const url = server.url + path.replace(/\{\w+\}/g, 'x')
      const status = async (headers: Record<string, string>) =>
        (await fetch(url, { method, headers, redirect: 'manual' })).status
      // The start page requires a login only from browsers. Other clients, such as load balancers, get a fixed text.
      if (operation === 'OPEN' || path === '/') t.notOk([401, 403].includes(await status({})), path)
      else {
        t.equal(await status({}), 401, `${method} ${path}`)
        t.equal(await status({ 'AxonIQ-Access-Token': 'unknown' }), 403, `${method} ${path}`)
        if (/^(?!AUTH|GET_COMMANDS|RAFT_GET_STATUS)/.test(operation))
          t.equal(await status({ 'AxonIQ-Access-Token': TOKEN }), 403, `${method} ${path} for a monitor`)
      }
    }
    const tricks = [
      '/V1/public',
      '//v1/public',
      '/v1/./public',
      '/v1/public/',
      '/v1%2fpublic',
      '/actuator/../v1/public',
      '/v1/public;x'
    ]
    for (const path of tricks) {
      const { status } = await fetch(server.url + path, { redirect: 'manual' })
      t.equal(status, 401, path)
    }
  })
})

/** Lists every route that the server has mounted, from its OpenAPI document. */
async function listRoutes(url: string): Promise<{ method: string; path: string; operation: string }[]> {
  const { paths } = (await (await fetch(`${url}/internal/api-docs`)).json()) as {
    paths: Record<string, Record<string, { 'x-operation': string }>>
  }
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, route]) => ({
      method: method.toUpperCase(),
      path,
      operation: route['x-operation']
    }))
  )
}
