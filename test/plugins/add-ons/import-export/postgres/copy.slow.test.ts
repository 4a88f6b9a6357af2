import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { needsPostgres } from '../../../../client/projections/postgres-server.js'
import { run } from '../../../../support/client-checks.js'
import { runMyelin } from '../../../../support/command-line.js'
import { shippedServer } from '../../../../support/shipped-server.js'
import { testDirectory } from '../../../../support/test-directory.js'
import { Context, classicEvent } from '../fixture.js'
import { EVENT_TABLE, type Row, Servers, TIME } from './fixture.js'

t.test('the copy from PostgreSQL', needsPostgres, async t => {
  const servers = await Servers.start(t)

  t.test("keeps each event's content, and lets each aggregate's events ascend", async t => {
    const shop = await servers.create(t)
    const metadata = '{"s":"x","l":["java.lang.Long",2],"u":["java.util.UUID","03"]}'
    await shop.insert(
      [1, 'a', 0, { metadata }],
      [52, 'a', 1],
      [12, 'a', 2],
      [18, 'a', 3],
      [-7, '', 0],
      [13, 'b', 0],
      [60, 'a', 4]
    )
    t.match(await shop.import('--dry-run'), {
      exitCode: 0,
      output:
        /Axon Framework 4 in table public.domain_event_entry.*large objects, serializer: jackson-typed.*\n.*7 events.*\nCopying 7 events .* will take about \d+ s/
    })
    t.notOk(await shop.hasContext(), 'a dry run writes nothing')
    t.match(await shop.import(), {
      exitCode: 0,
      output: /verified 7 events.*tokens have not been converted/s
    })
    t.strictSame(await shop.ids(), ['e--7', 'a-0', 'b-0', 'a-1', 'a-2', 'a-3', 'a-4'])
    const [plain, first] = await shop.events()
    t.has(plain, { aggregateIdentifier: '', aggregateType: '', aggregateSequenceNumber: 0 })
    t.same(
      first,
      classicEvent('a', 0, {
        timestamp: Date.parse(TIME),
        payload: { type: 'Happened', revision: '', data: Buffer.from('{"n":1}') },
        metaData: {
          s: { data: { $case: 'textValue', value: 'x' } },
          l: { data: { $case: 'numberValue', value: 2 } },
          u: {
            data: {
              $case: 'bytesValue',
              value: { type: 'java.util.UUID', revision: '', data: Buffer.from('"03"') }
            }
          }
        }
      })
    )

    await shop.query(`SELECT lo_put(payload, 5, '7') FROM domain_event_entry WHERE global_index = 13`)
    t.match(await shop.import(), {
      exitCode: 1,
      errors: /Verification failed: event 2 .* the row with the index 13/
    })
  })

  t.test(
    'follows rows that commit late, and resumes after a kill and after a restart of the database',
    async t => {
      const shop = await servers.create(t)
      await Context.create(t, servers.node, shop.name)
      const rows = Array.from({ length: 300 }, (_, i): Row => [100_000 + i, `a${i % 7}`, Math.floor(i / 7)])
      await shop.insert(...rows)
      const late = await shop.begin([99_999, 'late', 0])
      const killed = shop.follow('--rate', '100')
      await killed.until('it has copied some rows', async () => (await shop.head()) > 0)
      await killed.signal('SIGKILL')
      t.ok((await shop.head()) < 300, 'it was killed on the way')

      const command = shop.follow()
      await command.following()
      await late('COMMIT')
      await command.until('it has the late row', async () => (await shop.head()) === 301)
      await servers.postgres.server.kill()
      await servers.postgres.restart()
      // An idle instance uses the indexes that it has reserved long ago.
      await shop.insert([3, 'late', 1], [100_400, 'late', 2])
      await command.until('it has the old index', async () => (await shop.head()) === 303)
      t.match(await command.signal('SIGINT'), { exitCode: 0, output: /share 303 events/ })
      t.strictSame(await shop.ids(), [
        ...rows.map(([, id, sequence]) => `${id}-${sequence}`),
        'late-0',
        'late-1',
        'late-2'
      ])
      t.match(
        await shop.import(),
        { exitCode: 0, output: /already has 303 of them/ },
        'a new run adopts that order'
      )
    }
  )

  t.test('notices that a failover has lost a row which was copied', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0], [2, 'lost', 0])
    const command = shop.follow()
    await command.following()
    await shop.query(`UPDATE domain_event_entry SET event_identifier = 'other' WHERE global_index = 2`)
    await servers.postgres.server.kill()
    await servers.postgres.restart()
    t.match(await command.finished, { exitCode: 1, errors: /no longer have the same event/ })
  })

  t.test('stops at rows that cannot be imported, and leaves them out only when told to', async t => {
    const shop = await servers.create(t)
    await shop.insert(
      [1, 'a', 0],
      [2, 'a', 2],
      [3, 'a', 3],
      [4, 'b', 0, { metadata: '{"secret' }],
      [5, 'c', 0, { time: 'yesterday' }],
      [6, 'd', 0],
      [7, 'e', 0]
    )
    await shop.query('SELECT lo_unlink(payload) FROM domain_event_entry WHERE global_index = 6')
    const dryRun = await shop.import('--dry-run')
    t.equal(dryRun.exitCode, 1)
    t.match(dryRun.errors, /4 rows of table public.domain_event_entry .* cannot be imported/)
    t.match(dryRun.errors, 'index 2 (event a-2, Order a #2): the previous event of its aggregate is missing')
    t.match(
      dryRun.errors,
      /index 4 .*not valid JSON.\n.*index 5 .*timestamp.*\n.*index 6: its large object has been deleted/
    )
    t.notMatch(dryRun.errors, 'secret')
    t.match(await shop.import(), {
      exitCode: 1,
      errors: /index 2 .*renumber.*--skip INDEX.*Nothing was written/s
    })
    t.notOk(await shop.hasContext())
    t.match(await shop.import('--skip', '2'), { exitCode: 1, errors: /index 4 \(event b-0/ })
    t.match(await shop.import('--skip', '2,4,5,6'), {
      exitCode: 0,
      output: /share 2 events, and --skip has left out 5 rows/
    })
    t.strictSame(await shop.ids(), ['a-0', 'e-0'])
    t.match(await shop.import('--skip', '1'), {
      exitCode: 1,
      errors: /--skip names the row 1, which .* already has/
    })
  })

  t.test('reads large rows in small batches, and names one that the server refuses', async t => {
    const shop = await servers.create(t)
    const sizes = [10, 700_000, 700_000, 700_000, 10, 5_000_000]
    await shop.insert(...sizes.map((size, i): Row => [i + 1, 'a', i, { payload: 'x'.repeat(size) }]))
    t.match((await shop.import('--dry-run')).output, /the largest event has 5.1 MB. Raise .*max-message-size/)
    t.match(await shop.import(), { exitCode: 1, errors: /Cannot store event 5 .*the row with the index 6/ })
    t.strictSame(
      (await shop.events()).map(({ payload }) => payload!.data.length),
      sizes.slice(0, 5)
    )
  })

  t.test('finds other tables and column types, and is told what it cannot find', async t => {
    const shop = await servers.create(
      t,
      `${EVENT_TABLE}
       CREATE SCHEMA "Sales";
       CREATE TABLE "Sales"."My Events" (
         "globalIndex" serial PRIMARY KEY, "eventIdentifier" uuid, type text, "aggregateIdentifier" text, "sequenceNumber" integer,
         "payloadType" text, "payloadRevision" text, body jsonb, "metaData" bytea, "timeStamp" timestamptz, tenant text);
       INSERT INTO "Sales"."My Events" VALUES
         (DEFAULT, gen_random_uuid(), 'Order', 'a', 0, 'Placed', '2', '{"n": 1}', NULL, '2026-03-01 13:00:00.123+01', 'x'),
         (DEFAULT, gen_random_uuid(), 'Other', 'a', 0, 'Placed', '2', '{"n": 2}', NULL, now(), 'x')`
    )
    t.match(
      (await shop.import('--table', 'Sales.My Events')).errors,
      'If it is Sales.My Events, name its columns with --column payload=NAME'
    )
    const options = ['--column', 'payload=body']
    t.match((await shop.import(...options)).errors, /lacks an index. Create one on \("aggregateIdentifier"/)
    await shop.query('CREATE INDEX ON "Sales"."My Events" ("aggregateIdentifier")')
    t.match((await shop.import(...options)).errors, /index 2 .*another row has the same aggregate identifier/)
    await shop.query(`DELETE FROM "Sales"."My Events" WHERE type = 'Other'`)
    t.match(await shop.import(...options), { exitCode: 0, output: /no place for the table's column tenant/ })
    t.has(await shop.events(), [
      { timestamp: Date.parse(TIME), payload: { revision: '2', data: Buffer.from('{"n": 1}') } }
    ])

    await shop.query('ALTER TABLE "Sales"."My Events" RENAME body TO payload')
    t.match(
      (await shop.import()).errors,
      /several event tables .*Sales.My Events, public.domain_event_entry. Choose one with --table/
    )
    const metaData = {}
    await (await shop.context()).append(
      classicEvent('a', 1, { messageIdentifier: '00000000-0000-0000-0000-000000000001', metaData })
    )
    t.match((await shop.export('--table', 'My Events')).errors, /Name it with --serializer/)
    t.match(await shop.export('--table', 'My Events', '--serializer', 'jackson'), { exitCode: 0 })
  })

  t.test('needs only read access, and takes a password only from the environment or a file', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0], [2, 'a', 1, { payload: '' }])
    const secret = 'correct-horse'
    await shop.pool.query(
      `CREATE USER reader PASSWORD '${secret}'; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader`
    )
    const rules = join(servers.postgres.server.directory, 'data/pg_hba.conf')
    writeFileSync(rules, `host all reader all scram-sha-256\n${readFileSync(rules, 'utf8')}`)
    await servers.postgres.server.kill()
    await servers.postgres.restart()
    const url = shop.url.replace('bench@', 'reader@')
    const asReader = (env: Record<string, string>) =>
      run([process.execPath, shippedServer(), 'import', '--from', `jdbc:${url}`, '-c', shop.name], {
        cwd: servers.node.directory,
        env,
        deadlineMs: 30_000
      })

    for (const withPassword of [
      url.replace('@', `:${secret}@`),
      url.replace('@', `:1/${secret}@`),
      `${url}?password=${secret}`,
      `${url};password=${secret}`,
      `host=localhost password=${secret}`,
      `mysql://reader:${secret}@localhost/shop`
    ]) {
      const outcome = await runMyelin(['import', '--from', withPassword], servers.node.directory)
      t.match(outcome, { exitCode: 64, errors: /Set PGPASSWORD|Only PostgreSQL/ })
      t.notMatch(JSON.stringify(outcome), secret)
    }
    t.match((await asReader({ PGPASSFILE: '/nonexistent' })).output, /asks for a password/)
    t.match(
      (await asReader({ PGPASSWORD: secret })).output,
      /permission denied for large object.*pg_read_all_data/
    )
    await shop.query('GRANT pg_read_all_data TO reader')
    const file = join(testDirectory(t), 'pgpass')
    writeFileSync(file, `*:*:${shop.name}:reader:${secret}\n`)
    chmodSync(file, 0o600)
    t.match(await asReader({ PGPASSFILE: file }), { output: /The copy is complete/ })

    await shop.query('ALTER TABLE domain_event_entry ENABLE ROW LEVEL SECURITY')
    t.match((await asReader({ PGPASSWORD: secret })).output, /row-level security/, 'hidden rows are an error')
  })

  t.test('refuses options of other sources, a DCB context, and sides that have diverged', async t => {
    const shop = await servers.create(t)
    await shop.insert([1, 'a', 0])
    t.match(await shop.import('--all'), { exitCode: 64, errors: /--all does not apply to a database/ })
    t.match(await runMyelin(['import', '-f', 'x', '--skip', '1'], servers.node.directory), {
      exitCode: 64,
      errors: /--skip needs --from postgres/
    })
    t.match(await shop.import('--dry-run', '--into', 'x'.repeat(129)), {
      exitCode: 1,
      errors: /is not a valid name/
    })
    await Context.create(t, servers.node, 'tagged', true)
    t.match(await shop.import('--into', 'tagged'), { exitCode: 1, errors: /is a DCB context/ })

    const command = shop.follow()
    await command.following()
    await (await shop.context()).append(classicEvent('foreign', 0))
    t.match(await command.finished, { exitCode: 1, errors: /Somebody else has written/ })
    await shop.insert([2, 'a', 1])
    for (const outcome of [await shop.import(), await shop.export()])
      t.match(outcome, {
        exitCode: 1,
        errors:
          /diverged after 1 event.*Only in table.* {2}2 {2}.*Order a #1.*global_index IN \(2\).*Only in context.*Order foreign #0/s
      })
  })
})

t.test('a lack of rights is not blamed on a row', needsPostgres, async t => {
  const [admin, reader] = ['the-token-of-the-administrator', 'the-token-of-a-mere-reader']
  const servers = await Servers.start(t, {
    properties: {
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.accesscontrol.internal-token': 'the-token-of-the-nodes',
      'axoniq.axonserver.accesscontrol.admin-token': admin
    }
  })
  const register = `register-application -a reader -r READ@default,VIEW_CONFIGURATION@_admin -T ${reader} -t ${admin}`
  t.has(await runMyelin(register.split(' '), servers.node.directory), { exitCode: 0 })
  const shop = await servers.create(t)
  await shop.insert([1, 'a', 0])
  const outcome = await shop.import('--into', 'default', '-t', reader)
  t.match(outcome, { exitCode: 1, errors: /Cannot store event 0 .*AXONIQ-1001/ })
  t.notMatch(outcome.errors, /--skip/)
})
