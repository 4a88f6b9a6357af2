import t from 'tap'
import { Tab, withBrowser } from '../../support/browser.js'
import { ClusterProcesses, until } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { appendOnce } from '../../support/retry.js'

t.test('an operator creates, changes and monitors a three-node cluster', withBrowser(), async t => {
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
      await tab.shows('The cluster is healthy. 1 node, 2 contexts')
      await page.goto(cluster.server('node-3').url)
      await page.getByLabel('Host of a node').fill('localhost')
      await page.getByLabel('Internal port of that node').fill(port)
      await tab.button('Join').click()
      await tab.shows('2 nodes, 2 contexts')
      await cluster.run('node-2', 'register-node', '-h', 'localhost', '-p', port)
      await tab.shows(
        /The cluster is healthy\. 3 nodes.*default (?=(node-\d (Leader|Primary) ?){3})(node-\d Primary ?)*node-\d Leader ?(node-\d Primary ?)*Up to date/
      )
    }
  )

  await t.test('a rejected change keeps its form values, and a double click submits once', async t => {
    await tab.go('context')
    await tab.button('New context').click()
    await page.getByLabel('Name').fill('default')
    await page.getByLabel('node-3').selectOption('Not a member')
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
    'members, leader and properties of a context are changed, and deleting it requires typing its name',
    async t => {
      await tab.go('contexts?name=orders')
      await tab.button('Add node').click()
      await tab.button('Add').click()
      await tab.shows('node-3 Primary Connected 0')
      await cluster.settled('node-3')
      await tab.button('Make leader').click()
      await tab.button('Transfer').click()
      await tab.shows('node-3 Leader')
      await tab.button('Edit properties').click()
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
      await tab.shows(/Context orders not found .* Go to contexts/)
      t.ok(tab.requests.some(request => request.endsWith('/v1/context/orders?preserveEventStore=true')))
    }
  )

  await t.test('the overview shows the age of the last backup of each node', async () => {
    const backUp = () => cluster.run('node-2', 'backup', 'create', 'first')
    await until(
      'node-2 has applied the deletion and creates a backup',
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
    await tab.shows('The cluster is healthy')
    await Promise.all([cluster.kill('node-1'), cluster.kill('node-2')])
    await tab.shows(
      /Appends to default are blocked: 2 of 3 nodes are down, since .*node-1 and node-2 are unreachable/
    )
  })

  await t.test(
    'the page shows when its own node stopped responding, and reconnects automatically',
    async t => {
      await cluster.kill('node-3')
      await tab.shows(/No response from node-3 since [\d: -]+\. The data below is from that time/)
      await cluster.start('node-3')
      await page.getByText('No response from').waitFor({ state: 'hidden' })
      t.same(
        tab.errors.filter(error => !error.startsWith('Failed to load resource')),
        []
      )
    }
  )
})
