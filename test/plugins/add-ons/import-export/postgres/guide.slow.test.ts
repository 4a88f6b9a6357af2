import t from 'tap'
import { needsPostgres } from '../../../../client/projections/postgres-server.js'
import { testDirectory } from '../../../../support/test-directory.js'
import { Walkthrough } from '../../../../support/walkthrough.js'
import { Servers } from './fixture.js'

t.test('the guide works as shown', needsPostgres, async t => {
  const shop = await (await Servers.start(t)).create(t)
  await shop.insert([1, 'a', 0], [52, 'a', 1], [2, 'a', 2])
  await shop.setToken('orders', { index: 52, gaps: [] })
  const guide = new Walkthrough('how-to/migrate-from-postgresql.md', {
    directory: testDirectory(t),
    localise: text =>
      text.replace('postgres://shop@db:5432/shop', shop.url).replace('http://localhost:8024', shop.node.url)
  })
  await guide.finish()
  t.strictSame(await shop.tokens(), { orders: { globalIndex: 2 } })
})
