import t from 'tap'
import { testDirectory } from '../../../support/test-directory.js'
import { Walkthrough } from '../../../support/walkthrough.js'
import { Context, classicEvent, START_MS, startServer, withoutAppendAt } from './fixture.js'

t.test('the guides work as shown', async t => {
  const [source, target] = await Promise.all([
    startServer(t, { checkout: withoutAppendAt() }),
    startServer(t)
  ])
  const events = [0, 1, 2].map(i => classicEvent('order-17', i, { timestamp: START_MS + 60_000 * i }))
  await (await Context.open(t, source, 'default')).append(...events)
  const options = {
    directory: testDirectory(t),
    localise: (text: string) =>
      text.replace('axonserver:8124', source.address).replace('http://localhost:8024', target.url)
  }
  for (const page of ['migrate-from-axon-server', 'export-and-import-events'])
    await t.resolves(new Walkthrough(`how-to/${page}.md`, options).finish(), page)
})
