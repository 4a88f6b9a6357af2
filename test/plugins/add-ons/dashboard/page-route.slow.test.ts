import { once } from 'node:events'
import { get } from 'node:http'
import t from 'tap'
import { dashboardPages } from '../../../../plugins/add-ons/dashboard/documents.js'
import { HttpListener, type HttpListenerOptions } from '../../../../plugins/rest/http-listener.js'
import { rootRoutes } from '../../../../plugins/rest/page-route.js'
import { ServerProcess } from '../../../support/server-process.js'
import { inject, serve } from '../../rest/fixtures.js'

const browser = { accept: 'text/html,application/xhtml+xml' }

t.test('browsers get the page, and other clients get a text with a hint', async t => {
  const app = await serve(t, [rootRoutes('Myelin', '/axon', dashboardPages)], { contextPath: '/axon' })
  t.match(await inject(app, { url: '/axon', headers: browser }), {
    status: 302,
    headers: { location: /^axon\/$/ }
  })
  t.match(await inject(app, { url: '/axon/', headers: browser }), {
    status: 200,
    headers: {
      'content-type': /^text\/html/,
      'content-security-policy': "default-src 'none'; script-src 'self'; style-src 'self';"
    }
  })
  const hint =
    /browser for the dashboard\. For JSON, see \/axon\/v1\/public \(nodes\) and \/axon\/v1\/public\/context/
  for (const headers of [{}, { accept: '*/*' }])
    t.match(await inject(app, { url: '/axon/', headers }), {
      status: 200,
      headers: { 'content-type': /^text\/plain/ },
      text: hint
    })
})

t.test('the URL has the scheme, the address and the path of the HTTP port', async t => {
  const url = (options: object) =>
    new HttpListener({
      hosts: ['::', '0.0.0.0'],
      port: 8024,
      contextPath: '',
      ...options
    } as unknown as HttpListenerOptions).url('node-1')
  t.equal(url({}), 'http://localhost:8024/')
  t.equal(url({ tls: {} }), 'https://node-1:8024/')
  t.equal(url({ hosts: ['10.0.0.7'], contextPath: '/axon' }), 'http://10.0.0.7:8024/axon/')
  t.equal(url({ hosts: ['::1'] }), 'http://[::1]:8024/')
})

t.test('startup ends by printing the URL of the dashboard', async t => {
  const properties = { 'server.address': '127.0.0.1', 'server.servlet.context-path': '/axon' }
  const server = await ServerProcess.start({ properties })
  t.teardown(() => server.remove())
  await server.waitFor(/Started AxonServer.*\n.*Dashboard: .*\n/, 20_000)
  const url = /Dashboard: (.*)/.exec(server.output)![1]!
  t.equal(url, `http://127.0.0.1:${server.httpPort}/axon/`)
  t.match(await (await fetch(url, { headers: { accept: 'text/html' } })).text(), '<script')
  const headers = { host: 'neighbour.local', 'accept-language': 'en' }
  const [response] = await once(get(url, { headers, agent: false }), 'response')
  t.equal(response.resume().statusCode, 403, 'a port on loopback refuses private names')
})

t.test(
  'a server without the dashboard prints no URL, and explains how to add it, at startup and at /',
  async t => {
    const server = await ServerProcess.start({ properties: { 'myelin.plugins': '-dashboard' } })
    t.teardown(() => server.remove())
    t.match(server.output, 'add dashboard to myelin.plugins')
    t.match(
      await (await fetch(server.url, { headers: browser })).text(),
      /is running.*add dashboard to myelin/
    )
    await server.stop()
    await server.waitFor(/shutting down/, 20_000)
    t.notMatch(server.output, 'Dashboard: ')
  }
)

t.test(
  'without access control, browsers are served only under host names that an attacker cannot own',
  async t => {
    const app = await serve(t, [rootRoutes('Myelin', '', undefined)], {
      allowedHosts: ['Axon.example', '*.shop.example']
    })
    const statusOf = async (host: string, headers: object = { 'accept-language': 'en' }) =>
      (await app.inject({ url: '/', headers: { host, ...headers } })).statusCode
    for (const host of [
      'node-1:8024',
      '10.0.0.1:80',
      '[::1]:80',
      'a.b.svc.cluster.local',
      'axon.example.:80',
      'a.shop.example'
    ])
      t.equal(await statusOf(host), 200, host)
    for (const host of [
      'evil.example',
      'myaxon.example',
      'myshop.example',
      '10.0.0.1.evil.example',
      'a.local.example'
    ])
      t.equal(await statusOf(host), 403, host)
    t.equal(await statusOf('evil.example', { 'accept-language': '', 'x-forwarded-host': 'localhost' }), 403)
    t.equal(await statusOf('evil.example', { origin: 'http://evil.example' }), 403)
    t.equal(await statusOf('any.example', {}), 200, 'a script')
    t.equal(
      await statusOf('any.example', { 'accept-language': 'en', 'sec-fetch-mode': 'cors' }),
      200,
      'over HTTPS'
    )
  }
)
