import t from 'tap'
import { documents } from '../../../plugins/dashboard/documents.js'
import { pageRoute } from '../../../plugins/rest/page-route.js'
import { ServerProcess } from '../../support/server-process.js'
import { ask, serve } from './fixtures.js'

const browser = { accept: 'text/html,application/xhtml+xml' }

t.test('browsers get the page, and other clients get a text with a hint', async t => {
  const app = await serve(t, [pageRoute('Myelin', documents)], { contextPath: '/axon' })
  t.match(await ask(app, { url: '/axon', headers: browser }), {
    status: 302,
    headers: { location: /^axon\/$/ }
  })
  t.match(await ask(app, { url: '/axon/', headers: browser }), {
    status: 200,
    headers: {
      'content-type': /^text\/html/,
      'content-security-policy': "default-src 'none'; script-src 'self'; style-src 'self';"
    }
  })
  const hint =
    /page for browsers\. \/axon\/v1\/public \(nodes\) and \/axon\/v1\/public\/context answer with JSON/
  for (const headers of [{}, { accept: '*/*' }])
    t.match(await ask(app, { url: '/axon/', headers }), {
      status: 200,
      headers: { 'content-type': /^text\/plain/ },
      text: hint
    })
})

t.test('a server without the dashboard says what to add, at its start and at /', async t => {
  const server = await ServerProcess.start({ properties: { 'myelin.plugins': '-dashboard' } })
  t.teardown(() => server.stop().then(() => server.remove()))
  t.match(server.output, 'add dashboard to myelin.plugins')
  t.match(await (await fetch(server.url, { headers: browser })).text(), /is running.*add dashboard to myelin/)
})
