import t from 'tap'
import { Tab, withBrowser } from '../../../support/browser.js'
import { shippedServer } from '../../../support/shipped-server.js'
import { until } from '../../../support/until.js'
import { nodeStats } from './fixtures.js'
import { start, startLarge } from './simulated-cluster.js'

t.test('the overview', withBrowser(), async t => {
  shippedServer()
  const tab = await Tab.open(t)
  const { page } = tab

  await t.test(
    'a node without a cluster shows how to create or join one, unless it joins automatically',
    async t => {
      const { url, wait } = await start(t)
      wait.reason = 'No node answers at node-1:8224'
      await page.goto(url)
      await tab.shows(/node-1 is not in a cluster yet\..*No node answers at node-1:8224/)
      t.notMatch(await tab.text(), /init-cluster|register-node/)
      wait.reason = undefined
      await tab.shows(`myelin init-cluster -S ${url} `)
      await tab.shows(`myelin register-node -S ${url} -h OTHER-NODE`)
      const bytes = await tab.loadedBytes()
      t.ok(bytes < 100_000, `the first view has ${bytes} bytes`)
    }
  )

  await t.test('a node without a cluster shows its findings, and each command can be selected', async t => {
    const { url, administration } = await start(t)
    const remedy = 'Run "myelin scrub -S http://a:1". Then check the status: myelin status -S http://a:1'
    const finding = { kind: 'diskSpaceLow', title: 'Disk space is low', meaning: 'It is', remedy, since: 0 }
    administration.health = () => ({
      severity: 'degraded',
      findings: [{ ...finding, severity: 'degraded', contexts: [], nodes: ['node-1'], actions: [] }]
    })
    await page.goto(url)
    await tab.shows(/not in a cluster yet.*Disk space is low/)
    t.same(await page.locator('.callout .command').allTextContents(), [
      'myelin scrub -S http://a:1',
      'myelin status -S http://a:1'
    ])
  })

  await t.test('it tells the problems of applications from those of the cluster', async t => {
    const { url, administration } = await start(t)
    administration.form('default')
    const common = {
      severity: 'degraded',
      meaning: 'It is',
      remedy: 'Fix it',
      since: 0,
      contexts: ['default'],
      nodes: [],
      actions: []
    } as const
    const show = (...all: { kind: string; subject?: string }[]) => {
      const findings = all.map(finding => ({ ...common, ...finding, title: finding.kind }))
      administration.health = () => ({ severity: 'degraded', findings })
    }
    show({ kind: 'streamAbandoned' })
    await page.goto(url)
    await tab.shows(/The cluster is healthy, but a persistent stream needs attention\..*Show the streams/)
    show({ kind: 'handlerStuck', subject: 'shop' }, { kind: 'quotaLow' })
    await tab.shows(/Degraded: shop needs attention, and so does the cluster\..*Show shop.*Show default/)
  })

  await t.test('it shows every state of nodes, contexts and changes', async t => {
    const { administration, clock, url } = await start(t)
    administration.form('default')
    administration.addNode('node-2')
    administration.addNode('node-3', ['default'], 'ACTIVE_BACKUP')
    await page.goto(url)
    await page.getByLabel('Show times as').selectOption('Relative')
    await tab.shows('The cluster is healthy. 3 nodes, 2 contexts')
    await tab.shows(/default node-1 Leader ?node-2 Primary ?node-3 Active backup/)
    await tab.shows(/_admin node-1 Leader ?node-2 Primary –/)
    administration.connect('node-2', false)
    await tab.shows(/Degraded: .*node-2 is unreachable.*node-2 is not fully available/)
    const pending = {
      changePending: true,
      pendingSince: clock.now() - 300_000,
      waitsFor: 'node-3 fetches the events'
    }
    administration.disturb('default', { leader: null, pending })
    await tab.shows(/Appends to default are blocked Started 0 s ago.*Start node-2 again\./)
    await tab.shows(/node-2 Not connected.*Change pending for 5 min: node-3 fetches the events/)
    clock.advance(300_000)
    await page.reload()
    await tab.shows('Appends to default are blocked Started 5 min ago')
    t.same(await tab.accessibilityViolations(), [])
  })

  await t.test(
    'a long list of problems is truncated, and is shown even if streaming is unavailable',
    async t => {
      const { administration, url } = await start(t, { streamsMax: 0 })
      administration.form('a', 'b', 'c', 'd', 'e', 'f', 'g')
      for (const { name } of administration.groups()) administration.disturb(name, { leader: null })
      await page.goto(url)
      await tab.shows('Appends to a, b, c, d, e and 2 more are blocked, since')
      await until('the stream is rejected', () => tab.errors.join().includes('429'))
    }
  )

  await t.test('markup in a name is shown as text, and a hidden tab has no stream', async t => {
    const { administration, url, streams } = await start(t)
    administration.form('default')
    const evil = `<img src=x onerror='alert("1")'>&`
    administration.addNode(evil)
    await page.goto(url)
    await tab.shows(evil)
    t.equal(await page.locator('main img').count(), 0)
    await until('the page has one stream', () => streams() === 1)
    await tab.setHidden(true)
    await until('the stream has ended', () => streams() === 0)
  })

  await t.test('a view that fails to render shows an error, and the other views still work', async t => {
    const clients = [{ context: 'default' } as never]
    const { administration, url } = await start(t, { stats: nodeStats({ clients }) })
    administration.form('default')
    await page.goto(`${url}/#applications`)
    await tab.shows('This view cannot be displayed')
    await tab.go('overview')
    await tab.shows('The cluster is healthy')
  })

  await t.test(
    'with 50 nodes, 200 contexts and 5,000 clients, those with a finding stay visible',
    async t => {
      await page.goto(await startLarge(t))
      await tab.shows('200 applications with 5,000 instances')
      t.match(
        await page.getByLabel('Topology').textContent(),
        /194 more applications.*node-47.*44 more nodes.*195 more contexts/
      )
      await page.setViewportSize({ width: 375, height: 667 })
      for (const name of [/194 more applications/, /44 more nodes/, /195 more contexts/]) {
        const { x, width } = (await page.getByLabel('Topology').getByRole('link', { name }).boundingBox())!
        t.ok(x >= 0 && x + width <= 375, `a phone shows the column with ${name.source}`)
      }
      await page.setViewportSize({ width: 1360, height: 860 })
      await tab.go('applications?instances=client-499')
      await tab.shows(/Instances 11 .*client-4999/)
      await tab.button('Sent/s').click()
      await page.reload()
      await tab.shows(/Errors\/s application-199 .* application-198 /)
    }
  )
})
