import t from 'tap'
import { Tab, withBrowser } from '../../support/browser.js'
import { ClusterProcesses, until } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { appendOnce } from '../../support/repeated.js'

t.test('an operator forms, changes and watches a cluster of three nodes', withBrowser(), async t => {
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  const [tab] = await Promise.all([
    Tab.open(t),
    ...['node-1', 'node-2', 'node-3'].map(name => cluster.start(name))
  ])
  const { page } = tab
  const port = String((await cluster.ports('node-1')).internal)

  await t.test(
    'the page initialises one node and joins another, and a third appears without a reload',
    async () => {
      await page.goto(cluster.server('node-1').url)
      await tab.button('Initialise').click()
      await tab.shows('All is well. 1 node, 2 contexts')
      await page.goto(cluster.server('node-3').url)
      await page.getByLabel('Host of a node').fill('localhost')
      await page.getByLabel('Its internal port').fill(port)
      await tab.button('Join').click()
      await tab.shows('2 nodes, 2 contexts')
      await cluster.run('node-2', 'register-node', '-h', 'localhost', '-p', port)
      await tab.shows(
        /All is well\. 3 nodes.*default (?=(node-\d (Leader|Primary) ?){3})(node-\d Primary ?)*node-\d Leader ?(node-\d Primary ?)*Up to date/
      )
    }
  )

  await t.test('a refused change keeps its form, and a double click acts once', async t => {
    await tab.go('context')
    await tab.button('New context').click()
    await page.getByLabel('Name').fill('default')
    await page.getByLabel('node-3').selectOption('No member')
    await tab.button('Create').click()
    await tab.shows('AXONIQ-1304')
    t.equal(await page.getByLabel('Name').inputValue(), 'default')
    await page.getByLabel('Name').fill('orders')
    await tab.button('Create').dblclick()
    await tab.shows(/orders node-1 \w+ ?node-2 \w+ Up to date/)
    t.equal(tab.requests.filter(request => request.endsWith('/v1/context')).length, 2)
  })

  await t.test('events are shown by a node that does not store them', async t => {
    const client = new EventClient(cluster.server('node-1').address, 'orders')
    t.teardown(() => client.close())
    await appendOnce(client, 'order-1', 0, 1, 3 * 1024 * 1024)
    await tab.go('events?context=orders&at=0')
    await tab.shows(/order-1.*of 3 MiB/)
  })

  await t.test(
    'members, leader and properties of a context are changed, and it is deleted by its name',
    async t => {
      await tab.go('contexts?name=orders')
      await tab.button('Add node').click()
      await tab.button('Add').click()
      await tab.shows('node-3 Primary Connected 0')
      await cluster.settled('node-3')
      await tab.button('Make leader').click()
      await tab.button('Hand over').click()
      await tab.shows('node-3 Leader')
      await tab.button('Change properties').click()
      await page.getByLabel('key=value').fill('team=sales')
      await tab.button('Save').click()
      await tab.shows('team sales')
      await tab.button('Delete').click()
      t.ok(await tab.button('Delete context').isDisabled())
      await page.getByLabel('Type orders').fill('orders')
      await page.getByLabel('Preserve the event store').check()
      await tab.button('Delete context').click()
      await tab.shows('Contexts 2')
      await page.goBack()
      await tab.shows(/There is no context orders .* Go to contexts/)
      t.ok(tab.requests.some(request => request.endsWith('/v1/context/orders?preserveEventStore=true')))
    }
  )

  await t.test('the overview has the age of the last backup of each node', async () => {
    const backUp = () => cluster.run('node-2', 'backup', 'create', 'first')
    await until(
      'node-2 has carried out the deletion, and makes a backup',
      async () => (await backUp()).exitCode === 0
    )
    await tab.go('overview')
    await tab.shows(/Last backup.* None node-2 .* ago node-3/)
  })

  await t.test('one dead node degrades the cluster, and two stop it', async () => {
    await tab.go('overview')
    await cluster.kill('node-1')
    await tab.shows(/Degraded: .*node-1 Not connected 0 of 2 –.*default node-1 Primary, down.*Leader/)
    await cluster.start('node-1')
    await tab.shows('All is well')
    await Promise.all([cluster.kill('node-1'), cluster.kill('node-2')])
    await tab.shows(
      /Appends to default are blocked: 2 of 3 nodes are down, since .*node-1 and node-2 are unreachable/
    )
  })

  await t.test('the page says since when its own node is gone, and comes back by itself', async t => {
    await cluster.kill('node-3')
    await tab.shows(/No answer from node-3 since [\d: -]+\. Everything below is as it was then/)
    await cluster.start('node-3')
    await page.getByText('No answer from').waitFor({ state: 'hidden' })
    t.same(
      tab.errors.filter(error => !error.startsWith('Failed to load resource')),
      []
    )
  })
})
