// Times the dashboard in Chromium, with simulated responses for 50 nodes, 200 contexts and 5,000 clients.
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { COLLECTION_INTERVAL_MS } from '../../plugins/add-ons/dashboard/stats-collector.js'
import { startLarge } from '../../test/plugins/add-ons/dashboard/simulated-cluster.js'
import { Tab, withBrowser } from '../../test/support/browser.js'
import { shippedServer } from '../../test/support/shipped-server.js'
import { quantile } from '../measuring/rounds.js'

const FIRST_VIEW_MS_MAX = 1000
const REFRESH_MS_MAX = 60
const LOADS = 5
const REFRESHES = 6
/** A page script that resolves with the time from navigation to the frame after the topology was drawn. */
const DRAWN = `window.drawn = new Promise(function poll(resolve) {
  requestAnimationFrame(() => document.querySelector('.topology') ? requestAnimationFrame(() => resolve(performance.now())) : poll(resolve))
})`

t.setTimeout(0)
t.test('the dashboard is fast for a large cluster', withBrowser(), async t => {
  shippedServer()
  const url = `${await startLarge(t)}/`
  const tab = await Tab.open(t)
  const { page } = tab
  const tools = await page.context().newCDPSession(page)
  await page.addInitScript(DRAWN)
  await tools.send('Performance.enable', { timeDomain: 'threadTicks' })
  const busyMs = async () =>
    1000 *
    (await tools.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'TaskDuration')!.value
  const loadsMs: number[] = []
  for (let i = 0; i < LOADS; i++) {
    await tools.send('Network.clearBrowserCache')
    await page.goto(url)
    loadsMs.push(Math.round(await page.evaluate<number>('drawn')))
    t.comment(`${(await busyMs()).toFixed(0)} ms of main thread time for the first view`)
  }
  t.ok(quantile(loadsMs, 0.5) < FIRST_VIEW_MS_MAX, `first view: ${loadsMs.join(', ')} ms`)
  t.comment(`files: ${await tab.loadedBytes()} bytes`)

  for (const view of ['overview', 'contexts', 'applications']) {
    await tab.go(view)
    await delay(1.5 * COLLECTION_INTERVAL_MS)
    const beforeMs = await busyMs()
    await delay(REFRESHES * COLLECTION_INTERVAL_MS)
    const refreshMs = ((await busyMs()) - beforeMs) / REFRESHES
    t.ok(refreshMs < REFRESH_MS_MAX, `${view}: ${refreshMs.toFixed(0)} ms of main thread time per refresh`)
  }
})
