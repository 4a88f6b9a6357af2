import t from 'tap'
import { needsPostgres } from '../../../../client/projections/postgres-server.js'
import { CTRL_C, runAtTerminal, runMyelin } from '../../../../support/command-line.js'
import { classicEvent } from '../fixture.js'
import { EVENT_TABLE, GAP_AWARE, GLOBAL, Servers, type Shop, TOKEN_TABLES } from './fixture.js'

const SWITCH_OVER = ['--switch-over', '--yes']
const CAUGHT_UP = { index: 52, gaps: [3] }

/** The order is 1, 2, 51, 4, 52. */
function fill(shop: Shop): Promise<void> {
  return shop.insert([1, 'a', 0], [2, 'b', 0], [51, 'a', 1], [4, 'a', 2], [52, 'b', 1])
}

t.test('the switch-over from PostgreSQL', needsPostgres, async t => {
  const servers = await Servers.start(t)

  t.test('converts the tokens of every database, keeps the old ones, and can be repeated', async t => {
    const [shop, billing, overlooked] = [
      await servers.create(t),
      await servers.create(t, TOKEN_TABLES),
      await servers.create(t, TOKEN_TABLES)
    ]
    await fill(shop)
    await shop.setToken('orders', CAUGHT_UP, { owner: 'killed', ageMs: 60_000 })
    await shop.setToken('new', null)
    await shop.setToken(
      'kafka',
      { positions: {} },
      { type: 'org.axonframework.extensions.kafka.KafkaTrackingToken', owner: 'running' }
    )
    await shop.query(
      `INSERT INTO dead_letter_entry VALUES ('d', 'orders', lo_from_bytea(0, '{"index":4,"gaps":[]}'), $1)`,
      GAP_AWARE
    )
    await shop.query('CREATE TABLE token_entry_backup AS TABLE token_entry')
    await billing.setToken('invoices', { index: 52, gaps: [] })
    await billing.setToken('slow', { index: 2, gaps: [] })
    await overlooked.setToken('mails', { index: 1, gaps: [] })
    const options = [...SWITCH_OVER, '--token-store', billing.url]

    t.match(await shop.import('--switch-over'), { exitCode: 64, errors: /add --yes/ })
    const { exitCode, output } = await shop.import(...options)
    t.equal(exitCode, 0)
    for (const text of [
      'public.token_entry_backup in database shop1',
      'orders, segment 0: index 52 becomes token 4 (caught up)',
      'slow, segment 0: index 2 becomes token 1 (3 events behind)',
      'orders, 1 dead letter: converted',
      'kafka, segment 0: left alone',
      'Deadlines and scheduled events that lived in memory',
      'no longer commit in one transaction',
      'Personal data remains'
    ])
      t.match(output, text)
    const converted = { orders: { globalIndex: 4 }, new: null, kafka: { positions: {} } }
    t.strictSame(await shop.tokens(), converted)
    t.strictSame(await billing.tokens(), { invoices: { globalIndex: 4 }, slow: { globalIndex: 1 } })
    t.strictSame(
      await shop.query(`SELECT token_type, owner FROM token_entry WHERE processor_name = 'orders'`),
      [[GLOBAL, null]]
    )
    t.strictSame(await shop.query('SELECT token_type FROM dead_letter_entry'), [[GLOBAL]])
    const kept = () =>
      shop.query(
        `SELECT table_name, row_key, token_type, convert_from(token, 'UTF8')::json FROM tokens_replaced_by_myelin ORDER BY id`
      )
    const expected = [
      ['public.token_entry', '0', GAP_AWARE, CAUGHT_UP],
      ['public.dead_letter_entry', 'd', GAP_AWARE, { index: 4, gaps: [] }]
    ]
    t.strictSame(await kept(), expected)

    // The applications run on Myelin by now.
    await (await shop.context()).append(classicEvent('a', 3))
    await billing.setToken('invoices', { globalIndex: 5 }, { owner: 'running' })
    const again = await shop.import(...options, overlooked.url, '-o', 'json')
    t.has(JSON.parse(again.output), { convertedTokens: 1, contexts: [{ nextToken: 6, newEvents: 0 }] })
    t.strictSame(
      [await shop.tokens(), await kept(), await overlooked.tokens()],
      [converted, expected, { mails: { globalIndex: 0 } }]
    )
  })

  t.test('names everything that is in the way, changes nothing, and goes on following', async t => {
    const shop = await servers.create(t)
    await fill(shop)
    await shop.setToken('fine', CAUGHT_UP)
    await shop.setToken('running', CAUGHT_UP, { owner: '7@host' })
    await shop.setToken('behind', { index: 4, gaps: [3] })
    await shop.setToken('foreign', { index: 999, gaps: [] })
    const before = await shop.tokens()
    const dryRun = await shop.import('--dry-run', '--switch-over')
    t.match(dryRun, {
      exitCode: 1,
      output: /running is claimed by 7@host.*behind has to catch up.*foreign is at index 999/s
    })
    t.match((await shop.import('--dry-run', '--except', 'typo')).output, '--except names typo')

    const command = shop.follow(...SWITCH_OVER, '--except', 'foreign')
    const refusal = async () => {
      const count = (text: string) => command.output.split(text).length - 1
      const attempts = count('Cannot switch over yet')
      await command.following()
      void command.signal('SIGINT')
      await command.until('it follows again', () => count('Press Ctrl-C') === attempts + 2)
      t.strictSame(await shop.tokens(), before)
      return command.output.split('Cannot switch over yet').at(-1)
    }
    const end = await shop.begin([53, 'c', 0])
    await shop.setToken('running', CAUGHT_UP, { owner: '7@host' })
    t.match(await refusal(), /A transaction .* is still open.*running is claimed.*behind has to catch up/s)
    await end('ROLLBACK')

    await shop.setToken('running', CAUGHT_UP)
    await shop.setToken('behind', CAUGHT_UP)
    before.behind = CAUGHT_UP
    let count = 0
    let isWriting = true
    const writing = (async () => {
      while (isWriting) await shop.insert([100 + count, 'c', count++])
    })()
    t.match(await refusal(), /still receiving events/)
    isWriting = false
    await writing

    t.match(await command.signal('SIGINT'), { exitCode: 0 })
    const token = { globalIndex: 4 }
    t.strictSame(await shop.tokens(), { fine: token, running: token, behind: token, foreign: before.foreign })
    t.equal(await shop.head(), 5 + count)
  })

  t.test('shows which processors are behind, and does not take SIGTERM for consent', async t => {
    const shop = await servers.create(t)
    await fill(shop)
    await shop.setToken('orders', { index: 2, gaps: [] })
    const command = shop.follow(...SWITCH_OVER)
    await command.until('it shows the lag', () => command.errors.includes('behind: orders by 3'))
    t.match(await command.signal('SIGTERM'), { exitCode: 1, errors: /Interrupted/ })
    t.strictSame(await shop.tokens(), { orders: { index: 2, gaps: [] } })
  })

  t.test('asks, and checks again after the answer', async t => {
    const shop = await servers.create(t)
    await fill(shop)
    await shop.setToken('orders', { index: 2, gaps: [] })
    const args = ['import', '--from', shop.url, '-c', shop.name, '-S', servers.node.url, '--switch-over']
    t.match(await runAtTerminal(args, () => 'no'), {
      exitCode: 1,
      output: /becomes token 1.*Nothing was changed/s
    })
    t.match(await runAtTerminal(args, () => CTRL_C), { output: /Interrupted/ })
    const meanwhile = (change: () => Promise<void>) =>
      runAtTerminal(args, () => change().then(() => shop.name))
    t.match(await meanwhile(() => shop.setToken('orders', CAUGHT_UP)), {
      exitCode: 1,
      output: /tokens have changed/
    })
    t.match(await meanwhile(() => shop.insert([5, 'c', 0])), {
      exitCode: 1,
      output: /still receiving events/
    })
    t.strictSame(await shop.tokens(), { orders: CAUGHT_UP })
    t.match(await meanwhile(async () => {}), { exitCode: 0 })
    t.strictSame(await shop.tokens(), { orders: { globalIndex: 5 } })
  })

  t.test(
    "changes a database completely or not at all, and leaves large objects to the application's user",
    async t => {
      await servers.postgres.pool.query('CREATE USER app; CREATE USER viewer IN ROLE pg_read_all_data')
      const shop = await servers.create(
        t,
        `GRANT CREATE ON SCHEMA public TO app; SET ROLE app; ${EVENT_TABLE}${TOKEN_TABLES} RESET ROLE`
      )
      await fill(shop)
      await shop.setToken('orders', CAUGHT_UP)
      await shop.query(
        `INSERT INTO dead_letter_entry VALUES ('d', 'orders', lo_from_bytea(0, '{"index":4,"gaps":[]}'), $1)`,
        GAP_AWARE
      )
      for (const [oid] of await shop.query('SELECT oid FROM pg_largeobject_metadata'))
        await shop.query(`ALTER LARGE OBJECT ${oid} OWNER TO app`)
      const asViewer = (...args: string[]) =>
        runMyelin(
          [
            'import',
            '--from',
            shop.url.replace('bench@', 'viewer@'),
            '-c',
            shop.name,
            ...SWITCH_OVER,
            ...args
          ],
          servers.node.directory
        )
      t.match(await asViewer(), {
        exitCode: 1,
        errors: /needs UPDATE on public.token_entry, CREATE on the schema public, .* the role app/
      })

      await shop.query(`ALTER TABLE dead_letter_entry ADD CONSTRAINT fails CHECK (token_type <> '${GLOBAL}')`)
      t.match(await asViewer('--token-store', shop.url), { exitCode: 1, errors: /violates check constraint/ })
      t.strictSame(await shop.tokens(), { orders: CAUGHT_UP })
      await shop.query('ALTER TABLE dead_letter_entry DROP CONSTRAINT fails')
      t.match(await asViewer('--token-store', shop.url), { exitCode: 0 })
      await (await shop.context()).append(classicEvent('a', 3))
      t.match(await shop.export(...SWITCH_OVER), { exitCode: 0 })
      t.strictSame(
        await shop.query('SELECT DISTINCT pg_get_userbyid(lomowner)::text FROM pg_largeobject_metadata'),
        [['app']]
      )
    }
  )
})
