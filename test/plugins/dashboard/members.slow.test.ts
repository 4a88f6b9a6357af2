import t from 'tap'
import { Tab, withBrowser } from '../../support/browser.js'
import { ClusterProcesses, until } from '../../support/cluster-processes.js'
import { GrpcClient } from '../messaging/grpc-fixture.js'

t.test(
  'a cluster that was created with the CLI can be monitored and changed in the dashboard',
  withBrowser(),
  async t => {
    const cluster = new ClusterProcesses({ 'axoniq.axonserver.cluster.auto-balancing': 'false' })
    t.teardown(() => cluster.remove())
    const [tab] = await Promise.all([
      Tab.open(t),
      ...['node-1', 'node-2', 'node-3'].map(name => cluster.start(name))
    ])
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

    await t.test('the cluster and its nodes appear without a reload', async t => {
      await page.goto(cluster.server('node-1').url)
      await tab.shows('node-1 is not in a cluster yet')
      await cluster.run('node-1', 'init-cluster')
      await tab.shows('The cluster is healthy. 1 node, 2 contexts')
      const port = String((await cluster.ports('node-1')).internal)
      for (const name of ['node-2', 'node-3']) {
        await until(`${name} has joined`, async () => {
          const { exitCode } = await cluster.run(name, 'register-node', '-h', 'localhost', '-p', port)
          return exitCode === 0 || (await cluster.contexts(name)).length > 0
        })
        await cluster.settled(name)
      }
      await tab.shows(/The cluster is healthy\. 3 nodes.*default (node-\d (Leader|Primary) ?){3}Up to date/)
      t.equal(tab.requests.filter(request => request.endsWith('main.js')).length, 1)
    })

    await t.test(
      'an application appears, and is not shown as disconnected or counted as 0 when its node dies',
      async t => {
        const client = new GrpcClient(cluster.server('node-3').grpcPort, 'default')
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
          return (await tab.text()).includes('a/b 店 Connected default node-3 1')
        })
        await cluster.kill('node-3')
        await tab.shows(/Degraded: .*not counting those on node-3\..*queries per second, excluding node-3 –/)
        await tab.shows('a/b 店 Node not reporting, last seen')
      }
    )

    await t.test('two dead nodes block appends, and node removal is not offered in that state', async () => {
      await cluster.kill('node-2')
      await tab.shows(/^(?!.*Remove node-).*Appends to default are blocked: 2 of 3 nodes are down, since/)
      await Promise.all([cluster.start('node-2'), cluster.start('node-3')])
      await tab.shows(/The cluster is healthy.*a\/b 店 Disconnected/)
    })

    await t.test(
      'a group is created, a context is added to it, and the role of a member is changed',
      async () => {
        await tab.go('contexts')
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

    await t.test(
      'a node that is removed from _admin lists the admin nodes, and offers no changes',
      async t => {
        await tab.go('contexts?group=_admin')
        await tab.shows('_admin Replication group')
        await inRow('node-3', 'Remove').click()
        await page.getByLabel('Type node-3').fill('node-3')
        await submit(/Members 2/)
        await cluster.settled('node-1')
        await page.goto(`${cluster.server('node-3').url}/#contexts`)
        await tab.shows(/node-3 is not an admin node.*admin node: node-1 \(localhost:\d+\), node-2 /)
        t.notMatch(await tab.text(), 'New context')
      }
    )

    await t.test('the remedy buttons repair the cluster after its active backup has died', async () => {
      await page.goto(cluster.server('node-1').url)
      await cluster.kill('node-3')
      await tab.button('Change the role of node-3 in sales').click()
      await submit(/Degraded: .*node-3 Passive backup, down/)
      await tab.button('Remove node-3').click()
      await page.getByLabel('Type node-3').fill('node-3')
      await submit(/The cluster is healthy\. 2 nodes/)
    })

    await t.test('a group is deleted with its contexts', async () => {
      await tab.go('contexts?group=sales')
      await tab.button('Delete').click()
      await tab.shows('deleted with all their events: orders')
      await page.getByLabel('Type sales').fill('sales')
      await submit(/Contexts 2 .*Replication groups 2|Group sales not found/)
    })
  }
)
