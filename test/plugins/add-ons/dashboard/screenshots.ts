// `npm run pictures`: takes the screenshots in docs/images, using three real nodes and a Java application. It requires Chromium, Java and Maven.
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { javaApplication } from '../../../compat/support/cluster-application.js'
import { Tab, withBrowser } from '../../../support/browser.js'
import { ClientProgram } from '../../../support/client-program.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { javaProject } from '../../../support/java-project.js'
import { repository } from '../../../support/repository.js'

/** The sparklines on the overview need a few seconds of history. */
const CURVES_MS = 15_000
const VIEWS = [
  ['context', 'contexts?name=default', 'Size per replica'],
  ['commands', 'commands', 'Ledger$Write'],
  ['event', 'events?at=12', 'Metadata'],
  ['storage', 'storage', 'The quarantine of node-1 is empty'],
  ['backups', 'backups', 'daily/monday']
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
    await tab.page.screenshot({ path: join(repository, 'docs/images', `${name}-light.png`) })
  }
  await tab.page.emulateMedia({ colorScheme: 'light' })
  await tab.page.goto(first!.url)
  await cluster.run('node-1', 'init-cluster')
  const { internal } = await cluster.ports('node-1')
  for (const name of ['node-2', 'node-3'])
    await cluster.run(name, 'register-node', '-h', 'localhost', '-p', String(internal))
  await cluster.run('node-1', 'register-context', '-c', 'billing', '-n', 'node-2,node-3,node-1')
  await cluster.settled('node-1')
  const application = new ClientProgram(javaApplication(classPath, [first!.address], 'SteeredMain'))
  t.teardown(() => application.kill())
  await application.printed('ready', 1, 200_000)
  await cluster.run('node-1', 'backup', 'create', 'daily/monday')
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
  await tab.go('overview')
  await cluster.kill('node-3')
  await take('degraded', /Degraded: .*node-3 is unreachable/)
})
