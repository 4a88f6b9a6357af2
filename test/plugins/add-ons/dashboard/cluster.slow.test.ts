import t from 'tap'
import { Tab, withBrowser } from '../../../support/browser.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { EventClient } from '../../../support/event-client.js'
import { appendOnce } from '../../../support/retry.js'
import { until } from '../../../support/until.js'
import { GrpcClient } from '../../messaging/grpc-fixture.js'

const NODES = ['node-1', 'node-2', 'node-3']

t.test('an operator creates, changes and monitors a three-node cluster', withBrowser(), async t => {
  const cluster = new ClusterProcesses({ 'axoniq.axonserver.cluster.auto-balancing': 'false' })
  t.teardown(() => cluster.remove())
  const [tab] = await Promise.all([Tab.open(t), ...NODES.map(name => cluster.start(name))])
  const { page } = tab
  const dialog = page.getByRole('dialog')
  const inRow = (node: string, name: string) =>
    page.getByRole('row', { name: node }).getByRole('button', { name, exact: true })
  /** Submits the open form, retrying while it is rejected, as happens during an election. */
  const submit = async (result: RegExp) => {
    await until(`the form leads to ${result}`, async () => {
      if (result.test(await tab.text())) return true
      await page.evaluate('document.querySelector("dialog[open] [type=submit]")?.click()')
      return false
    }).catch(() => tab.shows(result))
    await page.keyboard.press('Escape')
    await dialog.waitFor({ state: 'hidden' })
  }
  const port = String((await cluster.ports('node-1')).internal)

  await t.test(
    'the page joins a node, and shows without a reload what the CLI initialises and joins',
    async t => {
      await page.goto(cluster.server('node-1').url)
      await tab.shows('node-1 is not in a cluster yet')
      await cluster.run('node-1', 'init-cluster')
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
      t.equal(tab.requests.filter(request => request.endsWith('main.js')).length, 2, 'once for each node')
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

  await t.test(
    'a dead node degrades the cluster, and its application is not shown as disconnected',
    async t => {
      const client = new GrpcClient(cluster.server('node-1').grpcPort, 'default')
      t.teardown(() => client.close())
      let stream: ReturnType<GrpcClient['platformStream']> | undefined
      await until('the application is shown', async () => {
        if (stream === undefined || stream.status !== undefined) {
          stream = client.platformStream()
          stream.send({
            $case: 'register',
            value: { clientId: 'c', componentName: 'a/b 店', tags: {}, version: '' }
          })
        }
        return (await tab.text()).includes('a/b 店 Connected default node-1 1')
      })
      await cluster.kill('node-1')
      await tab.shows(/Degraded: .*not counting those on node-1\..*queries per second, excluding node-1 –/)
      await tab.shows('a/b 店 Node not reporting, last seen')
      await tab.shows(/Degraded: .*node-1 Not connected 0 of 2 –.*default node-1 Primary, down.*Leader/)
    }
  )

  await t.test('two dead nodes block appends, and node removal is not offered in that state', async () => {
    await cluster.kill('node-2')
    await tab.shows(
      /^(?!.*Remove node-).*Appends to default are blocked: 2 of 3 nodes are down, since .*node-1 and node-2 are unreachable/
    )
  })

  await t.test(
    'the page shows when its own node stopped responding, and reconnects automatically',
    async () => {
      await cluster.kill('node-3')
      await tab.shows(/No response from node-3 since [\d: -]+\. The data below is from that time/)
      await Promise.all(NODES.map(name => cluster.start(name)))
      await page.getByText('No response from').waitFor({ state: 'hidden' })
      await tab.shows(/The cluster is healthy.*a\/b 店 Disconnected/)
    }
  )

  await t.test(
    'a group is created, a context is added to it, and the role of a member is changed',
    async () => {
      await page.goto(`${cluster.server('node-1').url}/#contexts`)
      await tab.button('New group').click()
      await page.getByLabel('Name').fill('sales')
      await page.getByLabel('node-2').selectOption('Not a member')
      await page.getByLabel('node-3').selectOption('Passive backup')
      await submit(/sales node-1 Primary ?node-3 Passive backup/)
      await tab.button('New context').click()
      await page.getByLabel('Name').fill('orders')
      await dialog.getByLabel('Replication group').selectOption('sales')
      await submit(/orders group sales/)
      await tab.go('contexts?group=sales')
      await inRow('node-3', 'Change role').click()
      await dialog.getByRole('combobox').selectOption('Active backup')
      await submit(/node-3 Active backup Connected/)
      await cluster.settled('node-1')
    }
  )

  await t.test('a node that is removed from _admin lists the admin nodes, and offers no changes', async t => {
    await tab.go('contexts?group=_admin')
    await tab.shows('_admin Replication group')
    await inRow('node-3', 'Remove').click()
    await page.getByLabel('Type node-3').fill('node-3')
    await submit(/Members 2/)
    await cluster.settled('node-1')
    await page.goto(`${cluster.server('node-3').url}/#contexts`)
    await tab.shows(/node-3 is not an admin node.*admin node: node-1 \(localhost:\d+\), node-2 /)
    t.notMatch(await tab.text(), 'New context')
  })

  await t.test('the remedy buttons repair the cluster after its active backup has died', async () => {
    await page.goto(cluster.server('node-1').url)
    await cluster.kill('node-3')
    await tab.button('Change the role of node-3 in sales').click()
    await submit(/Degraded: .*node-3 Passive backup, down/)
    await tab.button('Remove node-3').click()
    await page.getByLabel('Type node-3').fill('node-3')
    // The dead node had the only other replica of orders.
    await submit(/applications are working.* 2 nodes, .*Redundancy is low in orders/)
  })

  await t.test('a group is deleted with its contexts', async () => {
    await tab.go('contexts?group=sales')
    await tab.button('Delete').click()
    await tab.shows('deleted with all their events: orders')
    await page.getByLabel('Type sales').fill('sales')
    await submit(/Contexts 2 .*Replication groups 2|Group sales not found/)
  })

  t.same(
    tab.errors.filter(error => !error.startsWith('Failed to load resource')),
    []
  )
})
