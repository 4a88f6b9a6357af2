import t from 'tap'
import { HttpListener, type HttpListenerOptions } from '../../../plugins/rest/http-listener.js'
import { ServerProcess } from '../../support/server-process.js'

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
  t.teardown(() => server.stop())
  await server.waitFor(/Started AxonServer.*\n.*Dashboard: .*\n/, 20_000)
  const url = /Dashboard: (.*)/.exec(server.output)![1]!
  t.equal(url, `http://127.0.0.1:${server.httpPort}/axon/`)
  t.match(await (await fetch(url, { headers: { accept: 'text/html' } })).text(), '<script')
})

t.test('a node without a dashboard prints no URL', async t => {
  const server = await ServerProcess.start({ properties: { 'myelin.plugins': '-dashboard' } })
  t.teardown(() => server.remove())
  await server.stop()
  await server.waitFor(/shutting down/, 20_000)
  t.notMatch(server.output, 'Dashboard: ')
})
