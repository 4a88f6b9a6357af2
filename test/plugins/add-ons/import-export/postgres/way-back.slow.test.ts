import t from 'tap'
import { needsPostgres } from '../../../../client/projections/postgres-server.js'
import { runMyelin } from '../../../../support/command-line.js'
import { filesWith } from '../../../../support/files-with.js'
import { testDirectory } from '../../../../support/test-directory.js'
import { Context, classicEvent, RunningCommand } from '../fixture.js'
import { EVENT_TABLE, Servers, type Shop, TIME } from './fixture.js'

const SWITCH_OVER = ['--switch-over', '--yes']

/** Returns the rows from an index on, in short. */
function rowsFrom(shop: Shop, index: number) {
  return shop.query(
    `SELECT global_index::int, type, aggregate_identifier, sequence_number::int, payload_revision, time_stamp,
            convert_from(lo_get(payload), 'UTF8'), convert_from(lo_get(meta_data), 'UTF8')
     FROM domain_event_entry WHERE global_index >= $1 ORDER BY 1`,
    index
  )
}

t.test('the way back to PostgreSQL', needsPostgres, async t => {
  const directory = testDirectory(t, { secrets: { master: 'the master secret of this test file' } })
  const servers = await Servers.start(t, { directory, properties: { 'myelin.plugins': '+encryption' } })
  const myelin = async (command: string) =>
    t.has(await runMyelin(command.split(' '), directory), { exitCode: 0 }, command)

  t.test(
    'appends the newer events, advances the sequence, converts the tokens, and allows a second attempt',
    async t => {
      const shop = await servers.create(t)
      await shop.insert([1, 'a', 0], [51, 'a', 1], [4, 'a', 2], [2, 'b', 0], [52, 'b', 1])
      await shop.setToken('orders', { index: 52, gaps: [] })
      await shop.setToken('stopped', { index: 51, gaps: [3, 4] })
      await shop.setToken('first', { index: 0, gaps: [] })
      t.has(await shop.import(...SWITCH_OVER), { exitCode: 0 })
      const uuid = { type: 'java.util.UUID', revision: '', data: Buffer.from('"03"') }
      const context = await shop.context()
      await context.append(
        classicEvent('a', 3, { metaData: { u: { data: { $case: 'bytesValue', value: uuid } } } })
      )
      await shop.setToken('orders', { globalIndex: 5 }, { owner: 'running' })
      t.match(await shop.export('--dry-run'), {
        exitCode: 0,
        output: /1 event that the table lacks.*orders, segment 0: running.*token 2 becomes index 51/s
      })
      t.strictSame(await rowsFrom(shop, 53), [])

      const command = new RunningCommand(
        directory,
        'export',
        '--to',
        shop.url,
        '-c',
        shop.name,
        '--follow',
        ...SWITCH_OVER
      )
      t.teardown(() => command.signal('SIGKILL'))
      await command.following()
      await context.append(classicEvent('', 0, { messageIdentifier: 'plain' }))
      await context.client.events.schedule({ type: 'Overdue', data: {} }, { after: '1d' })
      await shop.setToken('orders', { globalIndex: 6 })
      t.match(await command.signal('SIGINT'), { exitCode: 0, output: /has 1 scheduled event/ })
      t.strictSame(await rowsFrom(shop, 53), [
        [102, 'Order', 'a', 3, null, '2026-03-01T12:00:00.000Z', '{"n":3}', '{"u":"03"}'],
        [103, null, 'plain', 0, null, '2026-03-01T12:00:00.000Z', '{"n":0}', '{"count":7}']
      ])
      const tokens = {
        orders: { index: 103, gaps: [] },
        stopped: { index: 51, gaps: [4] },
        first: { index: -1, gaps: [] }
      }
      t.strictSame(await shop.tokens(), tokens)
      t.strictSame(
        await shop.query(`SELECT nextval('domain_event_entry_seq')::int`),
        [[153]],
        'Hibernate 6 continues with 104'
      )

      await shop.insert([104, 'a', 4])
      t.match(await shop.export(...SWITCH_OVER), { exitCode: 0, output: /already converted/ })
      t.strictSame(await shop.tokens(), tokens)
      t.match(await shop.import(...SWITCH_OVER), { exitCode: 0, output: /already has 7 of them/ })
      t.strictSame(await shop.tokens(), {
        orders: { globalIndex: 6 },
        stopped: { globalIndex: 2 },
        first: { globalIndex: -1 }
      })
    }
  )

  t.test('accepts the tokens of a server only with the copy that they were converted for', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0], [3, 'c', 0])
    t.has(await shop.import(), { exitCode: 0 })
    await shop.insert([2, 'b', 0])
    await shop.setToken('orders', { index: 3, gaps: [2] })
    await shop.setToken('foreign', { globalIndex: 0 })
    t.match(await shop.import(...SWITCH_OVER), {
      exitCode: 1,
      errors: /foreign already has the token of an event server/
    })
    const options = [...SWITCH_OVER, '--except', 'foreign']
    t.has(await shop.import(...options), { exitCode: 0 })
    const other = `${shop.name}-other`
    t.match(await shop.import(...options, '--into', other), {
      exitCode: 1,
      errors: `switched over to context ${shop.name}, not`
    })
    const back = (context: string) =>
      runMyelin(['export', '--to', shop.url, '-c', context, ...options], directory)
    t.match(await back(other), { exitCode: 1, errors: `switched over to context ${shop.name}, not` })
    t.match(await back('default'), { exitCode: 1, errors: /has none of the table's events/ })
    await shop.query('UPDATE tokens_replaced_by_myelin SET context = $1', other)
    t.match(await back(other), { exitCode: 1, errors: /another copy of context .* order differ/ })
    t.strictSame(await shop.tokens(), { orders: { globalIndex: 1 }, foreign: { globalIndex: 0 } })
  })

  t.test('writes nothing of a context whose switch-over was abandoned for another', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0])
    for (const context of [shop.name, `${shop.name}-real`]) {
      await shop.setToken('orders', { index: 1, gaps: [] })
      t.has(await shop.import(...SWITCH_OVER, '--into', context), { exitCode: 0 })
    }
    const refused = { exitCode: 1, errors: `switched over to context ${shop.name}-real, not` }
    t.match(await shop.import(...SWITCH_OVER), refused)
    await (await shop.context()).append(classicEvent('rehearsal', 0))
    for (const options of [[], ['--dry-run'], SWITCH_OVER]) t.match(await shop.export(...options), refused)
    t.strictSame(await rowsFrom(shop, 2), [])
    t.strictSame(await shop.tokens(), { orders: { globalIndex: 0 } })
  })

  for (const [length, count] of Object.entries({ 'as many': 1, more: 2 }))
    t.test(`notices a context that is replaced by one with ${length} events while it follows`, async t => {
      const shop = await servers.create(t)
      await shop.insert([1, 'a', 0])
      t.has(await shop.import(), { exitCode: 0 })
      await (await shop.context()).append(classicEvent('old', 0))
      const command = new RunningCommand(directory, 'export', '--to', shop.url, '-c', shop.name, '--follow')
      t.teardown(() => command.signal('SIGKILL'))
      await command.following()

      // A node that is being restored does not answer either.
      void command.signal('SIGSTOP')
      await myelin(`delete-context -c ${shop.name} --yes`)
      const events = Array.from({ length: count }, (_, sequence) => classicEvent('new', sequence))
      await (await Context.create(t, servers.node, shop.name)).append(classicEvent('a', 0), ...events)
      void command.signal('SIGCONT')
      t.match(await command.signal('SIGINT'), { exitCode: 1, errors: /no longer have the same event 1/ })
      t.equal((await rowsFrom(shop, 0)).length, 2)
    })

  t.test('tells apart two event stores whose processors share a table of tokens', async t => {
    const [shop, second] = [await servers.create(t), await servers.create(t, EVENT_TABLE)]
    for (const store of [shop, second]) await store.insert([1, 'a', 0])
    for (const name of ['one', 'two']) await shop.setToken(name, { index: 1, gaps: [] })
    const shared = [...SWITCH_OVER, '--token-store', shop.url]
    t.has(await shop.import(...shared, '--except', 'two'), { exitCode: 0 })
    t.match(await second.import(...shared, '--except', 'one'), {
      exitCode: 0,
      output: /has events of its own/
    })
    t.match(await second.export(...shared), {
      exitCode: 1,
      errors: `one was switched over to context ${shop.name}`
    })
    t.has(await shop.export(...shared, '--except', 'two'), { exitCode: 0 })
  })

  t.test('does not reuse the index of a deleted row, which a processor may have passed', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0])
    t.has(await shop.import(), { exitCode: 0 })
    await (await shop.context()).append(classicEvent('a', 1))
    await shop.insert([2, 'forgotten', 0])
    await shop.query('DELETE FROM domain_event_entry WHERE global_index = 2')
    t.has(await shop.export(), { exitCode: 0 })
    t.equal((await rowsFrom(shop, 3)).length, 1)

    await shop.query('ALTER SEQUENCE domain_event_entry_seq RESTART WITH 500')
    await (await shop.context()).append(classicEvent('a', 2))
    t.has(await shop.export('--sequence', 'domain_event_entry_seq'), { exitCode: 0 })
    t.equal((await rowsFrom(shop, 500)).length, 1, 'a restarted sequence may have handed out all lower ones')
  })

  t.test('keeps no row that differs from its event, so that a second run cannot accept it', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0])
    t.has(await shop.import(), { exitCode: 0 })
    await (await shop.context()).append(classicEvent('a', 1))
    await shop.pool.query(
      `CREATE FUNCTION rename() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.payload_type = 'Other'; RETURN NEW; END $$;
       CREATE TRIGGER rename BEFORE INSERT ON domain_event_entry FOR EACH ROW EXECUTE FUNCTION rename()`
    )
    for (const run of ['first', 'second'])
      t.match(await shop.export(...SWITCH_OVER), { exitCode: 1, errors: /Verification failed.*event 1/ }, run)
    t.strictSame(await rowsFrom(shop, 2), [])

    await shop.query('DROP TRIGGER rename ON domain_event_entry')
    t.has(await shop.export(...SWITCH_OVER), { exitCode: 0 })
    t.equal((await rowsFrom(shop, 2)).length, 1)
  })

  t.test('names the events that would collide with rows', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0], [2, 'a', 2])
    t.has(await shop.import('--skip', '2'), { exitCode: 0 })
    await (await shop.context()).append(
      classicEvent('a', 1),
      classicEvent('b', 0, { messageIdentifier: 'a-0' })
    )
    t.match(await shop.export('--skip', '2', '--dry-run'), {
      exitCode: 1,
      errors: /which --skip has left out:\n.*Order a #1/
    })
    await shop.query('DELETE FROM domain_event_entry WHERE global_index = 2')
    t.match(await shop.export(), { exitCode: 1, errors: /One of the events 1 to 2 has the identifier/ })
  })

  t.test('restores the numbers of aggregates that version 5 has counted from 1', async t => {
    const shop = await servers.create(
      t,
      `CREATE SEQUENCE "aggregate-event-global-index-sequence" START 5;
       CREATE TABLE aggregate_event_entry (
         global_index bigint PRIMARY KEY, aggregate_identifier text, aggregate_sequence_number bigint, aggregate_type text, identifier text,
         type text DEFAULT 'T', version text DEFAULT '1', timestamp text DEFAULT '${TIME}', payload bytea, metadata bytea DEFAULT '{}',
         UNIQUE (aggregate_identifier, aggregate_sequence_number));
       INSERT INTO aggregate_event_entry VALUES
         (1, 'one', 1, 'Order', 'a'), (2, 'one', 2, 'Order', 'b'), (3, 'zero', 0, 'Order', 'c'), (4, NULL, NULL, NULL, 'd'), (5, 'two', 2, 'Order', 'e')`
    )
    t.match(await shop.import(), { exitCode: 1, errors: /index 5 .*previous event/ })
    await shop.query('DELETE FROM aggregate_event_entry WHERE global_index = 5')
    t.match(await shop.import(), { exitCode: 0, output: /start with the sequence number 1/ })
    t.strictSame(
      (await shop.events()).map(event => event.aggregateSequenceNumber),
      [0, 1, 0, 0]
    )
    const context = await shop.context()
    await context.append(
      classicEvent('one', 2),
      classicEvent('zero', 1),
      classicEvent('new', 0),
      classicEvent('new', 1),
      classicEvent('', 0)
    )
    t.has(await shop.export(), { exitCode: 0 })
    t.strictSame(
      await shop.query(
        'SELECT aggregate_identifier, aggregate_sequence_number::int, version FROM aggregate_event_entry WHERE global_index > 4 ORDER BY global_index'
      ),
      [
        ['one', 3],
        ['zero', 1],
        ['new', 0],
        ['new', 1],
        [null, null]
      ].map(row => [...row, '0.0.1'])
    )
  })

  t.test('works after encryption and erasure, and warns of what it writes in clear', async t => {
    const shop = await servers.create(t)
    const joined = (id: string) => JSON.stringify({ id, email: `${id}@example.com` })
    await shop.insert([1, 'ada', 0, { payload: joined('ada') }], [2, 'bob', 0, { payload: joined('bob') }])
    await Context.create(t, servers.node, shop.name)
    await myelin(
      `configure-plugin -p encryption -c ${shop.name} -prop key=secret:master fields=Happened:$.id:$.email`
    )
    await myelin(`activate-plugin -p encryption -c ${shop.name}`)
    t.match(await shop.import(...SWITCH_OVER), { exitCode: 0, output: /the plugin encryption is active/ })
    t.same(filesWith(directory, 'ada@example.com'), [])

    const event = (id: string) =>
      classicEvent(id, 0, { payload: { type: 'Happened', revision: '', data: Buffer.from(joined(id)) } })
    await (await shop.context()).append(event('eve'), event('max'))
    await myelin(`erase -c ${shop.name} --aggregate bob --yes`)
    await myelin(`shred -c ${shop.name} max --yes`)
    t.match(await shop.export(...SWITCH_OVER), {
      exitCode: 0,
      output: /in clear.*\$\.email.*Repeat there any erasure/s
    })
    t.strictSame(
      (await rowsFrom(shop, 2)).map(row => row.slice(-2)),
      [
        [joined('bob'), '{}'],
        [joined('eve'), '{"count":7}'],
        ['{"id":"max","email":null}', '{"count":7}']
      ]
    )
  })

  t.test('refuses tagged events before it writes any, and needs a sequence that is in use', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0], [200, 'a', 1])
    t.has(await shop.import(), { exitCode: 0 })
    await (await shop.context()).append(classicEvent('a', 2))
    await shop.pool.query(
      'ALTER SEQUENCE domain_event_entry_seq RENAME TO own; CREATE SEQUENCE hibernate_sequence'
    )
    t.match(await shop.export(), { exitCode: 1, errors: /Found no sequence.*--sequence/ })
    t.has(await shop.export('--sequence', 'own'), { exitCode: 0 })

    await myelin(`convert-context -c ${shop.name} --yes`)
    const context = await Context.open(t, servers.node, shop.name, true)
    await context.append(classicEvent('a', 3))
    t.has(await shop.export('--sequence', 'own'), { exitCode: 0 }, "an aggregate's event has no other tag")
    await context.append(classicEvent('b', 0))
    await context.appendTagged({ id: 'x', name: 'Enrolled', tags: ['student=ada', 'course=logic'] })
    t.match(await shop.export('--sequence', 'own'), {
      exitCode: 1,
      errors: /it is a tagged event.*\n.*Enrolled +course=logic/
    })
    t.equal((await rowsFrom(shop, 0)).length, 4)
  })
})
