import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { needsPostgres } from '../../../../client/projections/postgres-server.js'
import { repository } from '../../../../support/repository.js'
import { testDirectory } from '../../../../support/test-directory.js'
import { Walkthrough } from '../../../../support/walkthrough.js'
import { Servers } from './fixture.js'

const PAGE = 'how-to/migrate-from-postgresql.md'

t.test('the guide works as shown', needsPostgres, async t => {
  const shop = await (await Servers.start(t)).create(t)
  await shop.insert([1, 'a', 0], [52, 'a', 1], [2, 'a', 2])
  await shop.setToken('orders', { index: 52, gaps: [] })
  const guide = new Walkthrough(PAGE, {
    directory: testDirectory(t),
    localise: text =>
      text.replace('postgres://shop@db:5432/shop', shop.url).replace('http://localhost:8024', shop.node.url)
  })
  await guide.finish()
  t.strictSame(await shop.tokens(), { orders: { globalIndex: 2 } })
  await shop.query(/```sql\n(.*?)```/s.exec(readFileSync(join(repository, 'docs', PAGE), 'utf8'))![1]!)
  t.strictSame(await shop.tokens(), { orders: { index: 52, gaps: [] } })
})
