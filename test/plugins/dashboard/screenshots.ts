// `npm run pictures`: takes the screenshots in docs/images, using three real nodes and a Java application. It requires Chromium, Java and Maven.
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { BytesClient } from '../../../bench/client.js'
import { readEmbeddedMessage } from '../../../src/wire/index.js'
import { javaApplication } from '../../compat/support/cluster-application.js'
import { Tab, withBrowser } from '../../support/browser.js'
import { ClientProgram } from '../../support/client-program.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { javaProject } from '../../support/java-project.js'
import { repository } from '../../support/repository.js'
import { StreamClient, streamProperties } from '../../support/stream-client.js'
import { type Replacement, TransformationClient } from '../../support/transformation-client.js'

/** The sparklines on the overview need a few seconds of history. */
const CURVES_MS = 15_000
const VIEWS = [
  ['contexts', 'contexts', 'Replication groups'],
  ['context', 'contexts?name=default', 'Size per replica'],
  ['group', 'contexts?group=billing', 'billing Replication group'],
  ['application', 'applications?name=reporting', 'reporting-2'],
  ['applications', 'applications', 'reporting-2'],
  ['commands', 'commands', 'Ledger$Write'],
  ['queries', 'queries', 'Echo'],
  ['processors', 'processors', 'Event processors'],
  ['streams', 'streams', 'invoices default Running'],
  ['stream', 'streams?name=invoices&context=default', 'Sequencing policy'],
  ['events', 'events', 'ledgerId'],
  ['event', 'events?at=12', 'Metadata'],
  ['search', 'search?query=ledger-3', 'Done'],
  ['settings', 'settings', 'ROOT']
] as const

t.setTimeout(0)
t.test('pictures', withBrowser('java', 'mvn'), async t => {
  const classPath = await javaProject('framework')
  const cluster = new ClusterProcesses({ 'axoniq.axonserver.hostname': 'localhost' })
  t.teardown(() => cluster.remove())
  const [first] = await Promise.all(['node-1', 'node-2', 'node-3'].map(name => cluster.start(name)))
  const tab = await Tab.open(t)
  const take = async (name: string, text: string | RegExp) => {
    await tab.shows(text)
    await tab.page.mouse.move(0, 0)
    for (const colorScheme of ['dark', 'light'] as const) {
      await tab.page.emulateMedia({ colorScheme })
      await tab.page.screenshot({ path: join(repository, 'docs/images', `${name}-${colorScheme}.png`) })
    }
  }
  await tab.page.goto(first!.url)
  await take('first-steps', 'not in a cluster')
  await cluster.run('node-1', 'init-cluster')
  const { internal } = await cluster.ports('node-1')
  for (const name of ['node-2', 'node-3'])
    await cluster.run(name, 'register-node', '-h', 'localhost', '-p', String(internal))
  await cluster.run('node-1', 'register-context', '-c', 'billing', '-n', 'node-2,node-3,node-1')
  await cluster.settled('node-1')
  const application = new ClientProgram(javaApplication(classPath, [first!.address], 'SteeredMain'))
  t.teardown(() => application.kill())
  await application.printed('ready', 1, 200_000)
  const client = new BytesClient(first!.address)
  const stream = StreamClient.over(client).open(
    'invoices',
    streamProperties({ segments: 4, streamName: 'invoices' })
  )
  const progress = setInterval(() => stream.acknowledgeAll(), 1000)
  t.teardown(() => {
    clearInterval(progress)
    client.close()
  })
  await tab.page.reload()
  await delay(CURVES_MS)
  await take('overview', 'The cluster is healthy')
  await tab.page.getByRole('link', { name: 'ledgers' }).click()
  await tab.button('Split').click()
  await tab.button('Dismiss').click()
  await take('processor', /1\/2.*1\/2/)
  for (const [name, hash, text] of VIEWS) {
    await tab.go(hash)
    await take(name, text)
  }
  const transformations = new TransformationClient(first!.address)
  t.teardown(() => transformations.close())
  const id = await transformations.start('Remove the owner from ledger-0')
  const unchanged: Replacement[] = []
  await transformations.read(1, (message, token) =>
    unchanged.push({ sequence: token, token, event: readEmbeddedMessage(message, 2)! })
  )
  await transformations.replace(id, unchanged)
  await transformations.apply(id, 0)
  await tab.go('contexts?name=default')
  await tab.shows('ledger-0 Applied')
  await tab.page.getByLabel('Progress of transformations').scrollIntoViewIfNeeded()
  await take('transformations', 'Old content')
  await tab.go('contexts')
  await tab.button('New context').click()
  await take('new-context', 'one key=value')
  await tab.button('Cancel').click()
  await tab.go('overview')
  await cluster.kill('node-3')
  await take('degraded', /Degraded: .*node-3 is unreachable/)
  await cluster.kill('node-2')
  await take('broken', 'billing and default: 2 of 3 nodes are down')
  application.kill()
  await tab.page.goto(`${first!.url}/swagger-ui.html`)
  await take('api', '/v1/')
  const secured = await cluster.start('secured', {
    standalone: true,
    properties: { 'axoniq.axonserver.accesscontrol.enabled': 'true' }
  })
  await tab.page.goto(secured.url)
  await take('login', 'No users yet?')
})
