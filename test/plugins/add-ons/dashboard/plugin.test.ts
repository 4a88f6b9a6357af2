import t from 'tap'
import { EventClient } from '../../../support/event-client.js'
import { ServerProcess } from '../../../support/server-process.js'
import { call } from '../../rest/http-client.js'

t.test('a node serves the dashboard, its files, and the data that it shows', async t => {
  const server = await ServerProcess.start({ properties: { 'axoniq.axonserver.name': 'node-1' } })
  t.teardown(() => server.remove())
  const client = new EventClient(server.address)
  t.teardown(() => client.close())
  await client.append('order-1', 0, 2)
  const get = (path: string) => call(`${server.url}/${path}`, 'GET', { headers: { Accept: 'text/html' } })

  const page = await get('')
  const files = [...page.text.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, path]) => path!)
  t.same(files, ['dashboard/icon.svg', 'dashboard/style.css', 'dashboard/main.js'])
  for (const path of files) t.match(await get(path), { status: 200, text: /./ }, path)

  t.match((await get('internal/dashboard/state')).body, {
    health: { severity: String },
    nodes: [{ name: 'node-1', process: { isAdminNode: true } }],
    contexts: [{ name: '_admin' }, { name: 'default' }]
  })
  t.match(await get('internal/dashboard/events'), { body: { lastPosition: 1 }, text: /order-1/ })
  t.match(await get('internal/dashboard/nodes'), { status: 200, text: /node-1/ })
})
