import t, { type Test } from 'tap'
import { pageRoute } from '../../../plugins/rest/overview-page/page-route.js'
import type { ClusterWait } from '../../../src/cluster/index.js'
import { ManualClock } from '../../../src/kernel/index.js'
import { MemoryAdministration } from '../../support/memory-administration.js'
import { ask, serve } from './fixtures.js'

async function start(t: Test, contextPath = '', wait: ClusterWait = {}) {
  const network = new Map<string, MemoryAdministration>()
  const clock = new ManualClock()
  const administration = new MemoryAdministration('node-1', network, clock)
  const nodes = () => administration.nodes()
  const app = await serve(t, [pageRoute({ product: 'Myelin', administration, nodes, wait, clock })], {
    contextPath
  })
  const browse = async (url = '/') => {
    const headers = { accept: 'text/html,application/xhtml+xml', host: 'example.com:8024' }
    const { status, text, headers: answered } = await ask(app, { url, headers })
    return { status, text, headers: answered }
  }
  /** The visible text of the page. */
  const words = async () =>
    (await browse()).text.replace(/^.*<body>|<script>.*$/gs, '').replace(/<[^>]*>/g, ' ')
  return { administration, network, clock, app, browse, words }
}

t.test('browsers get the page, and other clients get a text with a hint', async t => {
  const { app, browse } = await start(t, '/axon')
  t.match(await browse('/axon'), { status: 200, headers: { 'content-type': /^text\/html/ } })
  const hint =
    /page for browsers\. \/axon\/v1\/public \(nodes\) and \/axon\/v1\/public\/context answer with JSON/
  for (const headers of [{}, { accept: '*/*' }])
    t.match(await ask(app, { url: '/axon/', headers }), {
      status: 200,
      headers: { 'content-type': /^text\/plain/ },
      text: hint
    })
})

t.test('a node that is in no cluster shows how to create or join one', async t => {
  const { browse } = await start(t, '/axon')
  for (const url of ['/axon', '/axon/']) {
    const { text } = await browse(url)
    t.match(text, 'node-1 is in no cluster yet.')
    t.match(text, 'myelin init-cluster -S http://example.com:8024/axon<')
    t.match(text, 'myelin register-node -S http://example.com:8024/axon -h OTHER-NODE<')
  }
})

t.test('a node that enters a cluster by itself shows why it is not in it yet, and no commands', async t => {
  const wait: ClusterWait = { reason: 'No node answers at node-1:8224' }
  const { browse } = await start(t, '', wait)
  const { text } = await browse()
  t.match(text, 'node-1 is in no cluster yet.')
  t.match(text, '<pre>No node answers at node-1:8224</pre>')
  t.notMatch(text, /init-cluster|register-node/)
  wait.reason = undefined
  t.match((await browse()).text, 'myelin init-cluster')
})

t.test('the page shows every state of nodes, contexts and changes', async t => {
  const { administration, network, clock, words } = await start(t)
  await administration.initialise(['default'])
  const first = { host: 'node-1', port: 8224 }
  await new MemoryAdministration('node-2', network).join({ first, contexts: 'all' })
  await new MemoryAdministration('node-3', network).join({ first, contexts: [] })
  await administration.setMember('default', { node: 'node-3', role: 'ACTIVE_BACKUP' })
  t.match(await words(), /3 nodes, 2 contexts\. All is well\./)
  t.match(await words(), /default\s+Leader\s+Primary\s+Active backup/)
  t.match(await words(), /_admin\s+Leader\s+Primary\s+–/)

  administration.connect('node-2', false)
  t.match(await words(), /3 nodes, 2 contexts\.\s+node-2 does not answer\. Everything works, but if one more/)
  const pending = {
    changePending: true,
    pendingSince: clock.now() - 300_000,
    waitsFor: 'node-3 fetches the events'
  }
  administration.disturb('default', { leader: null, pending })
  const text = await words()
  t.match(text, /Nothing can be stored in default\. This began 0 s ago\.\s+Start node-2 again\./)
  clock.advance(300_000)
  t.match(await words(), /Nothing can be stored in default\. This began 5 min ago\./)
  t.match(text, /Changing for 5 min: node-3 fetches the events/)
  t.match(text, /node-2\s+Not connected/)
})

t.test('a long list of problems is shortened', async t => {
  const { administration, words } = await start(t)
  await administration.initialise(['a', 'b', 'c', 'd', 'e', 'f', 'g'])
  for (const { name } of administration.groups()) administration.disturb(name, { leader: null })
  t.match(await words(), 'Nothing can be stored in a, b, c, d, e and 2 more.')
})

t.test('names are escaped in the page, and no foreign script can run in it', async t => {
  const { administration, network, browse } = await start(t)
  await administration.initialise(['default'])
  const evil = `<img src=x onerror='alert("1")'>&`
  const node = new MemoryAdministration(evil, network)
  await node.join({ first: { host: 'node-1', port: 8224 }, contexts: 'all' })
  const { text, headers } = await browse()
  t.notMatch(text, '<img')
  t.notMatch(text, "onerror='")
  t.match(text, '&#60;img src=x onerror=&#39;alert(&#34;1&#34;)&#39;&#62;&#38;')
  t.match(
    headers['content-security-policy'],
    /default-src 'none'; script-src 'sha256-[^']+'; style-src 'sha256-/
  )
})
