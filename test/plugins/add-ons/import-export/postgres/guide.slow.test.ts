import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { needsPostgres } from '../../../../client/projections/postgres-server.js'
import { repository } from '../../../../support/repository.js'
import { testDirectory } from '../../../../support/test-directory.js'
import { Walkthrough } from '../../../../support/walkthrough.js'
import { Context, classicEvent, RunningCommand } from '../fixture.js'
import { Servers } from './fixture.js'

const PAGE = 'how-to/migrate-from-postgresql.md'
const EXAMPLE_URL = 'postgres://shop@db:5432/shop'
const markdown = readFileSync(join(repository, 'docs', PAGE), 'utf8')

t.test('the guide works as shown', needsPostgres, async t => {
  const shop = await (await Servers.start(t)).create(t)
  await shop.insert([1, 'a', 0], [52, 'a', 1], [2, 'a', 2])
  await shop.setToken('orders', { index: 52, gaps: [] })
  const guide = new Walkthrough(PAGE, {
    directory: testDirectory(t),
    localise: text => text.replace(EXAMPLE_URL, shop.url).replace('http://localhost:8024', shop.node.url)
  })
  await guide.finish()
  t.strictSame(await shop.tokens(), { orders: { globalIndex: 2 } })
  await shop.setToken('other', { globalIndex: 9 })
  await shop.query(
    `INSERT INTO tokens_replaced_by_myelin (table_name, processor, row_key, token_type, token, destination, context, events, order_digest)
     SELECT table_name, 'other', row_key, token_type, token, destination, 'other', events, order_digest FROM tokens_replaced_by_myelin`
  )
  await shop.query(/```sql\n(.*?)```/s.exec(markdown)![1]!)
  t.strictSame(
    await shop.tokens(),
    { orders: { index: 52, gaps: [] }, other: { globalIndex: 9 } },
    'the old tokens are put back, except those of another context'
  )
  await shop.query(`DELETE FROM token_entry WHERE processor_name = 'other'`)

  /** Runs one of the page's commands that follow until Ctrl-C. There is no terminal at which to confirm. */
  const follow = async (verb: string) => {
    const line = new RegExp(`^myelin (${verb} .* --follow .*)$`, 'm').exec(markdown)![1]!
    const command = new RunningCommand(
      shop.node.directory,
      ...line.replace(EXAMPLE_URL, shop.url).split(' '),
      '--yes'
    )
    t.teardown(() => command.signal('SIGKILL'))
    await command.following()
    t.has(await command.signal('SIGINT'), { exitCode: 0 }, line)
  }
  await follow('import')
  t.strictSame(await shop.tokens(), { orders: { globalIndex: 2 } })
  await (await Context.open(t, shop.node, 'default')).append(classicEvent('a', 3))
  await shop.setToken('orders', { globalIndex: 3 })
  await follow('export')
  t.strictSame(await shop.tokens(), { orders: { index: 102, gaps: [] } })
})
