import t from 'tap'
import { connect } from '../../../../src/client/entry.js'
import { Tab, withBrowser } from '../../../support/browser.js'
import { ServerProcess } from '../../../support/server-process.js'
import { until } from '../../../support/until.js'

t.test(
  "a stream's page names the failing event, and skips, retries and discards it",
  withBrowser(),
  async t => {
    const server = await ServerProcess.start()
    t.teardown(() => server.remove())
    const client = await connect({ servers: [server.address], onError: () => {} })
    t.teardown(() => client.close())
    await client.events.append([0, 1, 2, 3].map(data => ({ type: 'OrderPlaced', data })))
    const poison = new Set([1, 2])
    const handled: number[] = []
    void client.events.subscribe('orders', batch => {
      const positions = batch.map(({ position }) => position)
      if (positions.some(position => poison.has(position))) throw new Error('The order has no total')
      handled.push(...positions)
    })
    const tab = await Tab.open(t)
    const confirm = async (action: string, object = 'event') => {
      await tab.button(action).first().click()
      await tab.submit(`${action} ${object}`)
    }
    await tab.page.goto(server.url)
    await tab.go('streams?name=orders&context=default')
    await tab.shows(/Stuck at.* 1 OrderPlaced 0 \d+ .*no total Skip/)
    await confirm('Skip')
    await tab.shows(/Stuck at.* 2 OrderPlaced .* Skip.*Parked and waiting events.* 1 OrderPlaced/)
    t.same(await tab.accessibilityViolations(), [])
    await confirm('Discard')
    await confirm('Skip')
    await tab.shows(/Parked and waiting events.* 2 OrderPlaced/)
    poison.clear()
    await confirm('Retry')
    await until('the event is retried', () => handled.length === 3)
    t.same(handled.sort(), [0, 2, 3])
    await confirm('Pause', 'stream')
    await tab.shows('State Paused')
    t.same(tab.errors, [])
  }
)
