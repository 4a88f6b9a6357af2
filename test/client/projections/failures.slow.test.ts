import { readFileSync } from 'node:fs'
import { sql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable } from 'drizzle-orm/pg-core'
import { Kysely, PostgresDialect } from 'kysely'
import type pg from 'pg'
import t from 'tap'
import { z } from 'zod'
import { defineEvent, defineProjection, defineSubscription, postgres } from '../../../src/client/entry.js'
import { until } from '../../support/until.js'
import { gate, range } from '../support/helpers.js'
import { startServer } from '../support/servers.js'
import { openPostgres, openSqlite } from './databases.js'
import { applied, byKey, execute, openFixture, SEGMENTED } from './fixture.js'
import { needsPostgres, startDatabase } from './postgres-server.js'

const server = await startServer(t)
const parkWhen = () => true

await t.test('a subscription that is closed stops between two events, and repeats none', async t => {
  const { name, Counted, append, events, open } = await openFixture(t, server)
  const marker = await append(10)
  const sent: number[] = []
  const old = await open()
  let closed: Promise<void> | undefined
  const mailer = defineSubscription(name).on(Counted, ({ n }, { signal }) => {
    if (n === 2) closed ??= old.close()
    signal.throwIfAborted()
    sent.push(n)
  })
  await old.events.start(mailer)
  await until('it is closing', () => closed !== undefined)
  await closed
  t.strictSame(sent, range(2))
  await (await events.start(mailer)).reached(marker)
  t.strictSame(sent, range(10))
})

await t.test('SQLite', async t => {
  await t.test('a full disk parks nothing, and a propagated rollback or a BEGIN only its event', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = openSqlite()
    let failures = 0
    const running = await events.start(
      define(db, { parkWhen }, async (n, transaction) => {
        const sql = (text: string) => db.query(transaction, text)
        if (n === 1) await sql('INSERT OR ROLLBACK INTO applied_v1 VALUES (1, 0)')
        if (n === 2) await sql('BEGIN; DELETE FROM applied_v1; COMMIT')
        if (n === 3 && failures++ < 5) await sql('INSERT INTO applied_v1 (n) VALUES (zeroblob(1000000))')
      })
    )
    await db.query(undefined, 'PRAGMA max_page_count = 20')
    await running.reached(await append(4))
    t.strictSame(await applied(db), [0, 3])
    t.match(errors.join(), /within a transaction.*disk is full/)
  })

  await t.test("a trigger's message does not decide who is at fault", async t => {
    const { define, append, events } = await openFixture(t, server)
    const db = openSqlite()
    const running = await events.start(define(db, { parkWhen }))
    await execute(
      db,
      "CREATE TRIGGER guard BEFORE INSERT ON applied_v1 WHEN new.n = 0 BEGIN SELECT RAISE(ABORT, 'account is locked'); END"
    )
    await running.reached(await append(2))
    t.strictSame(await applied(db), [1])
  })

  await t.test('what may have been committed is not repeated, even after a restart', async t => {
    const faults: ((sql: (text: string) => Promise<unknown>) => unknown)[] = [
      sql => sql('COMMIT'),
      sql => sql('COMMIT; BEGIN'),
      sql => sql('COMMIT; INSERT INTO applied_v1 VALUES (1, 0)'),
      sql => sql('COMMIT; BEGIN').then(() => sql('INSERT OR ROLLBACK INTO applied_v1 VALUES (1, 0)')),
      sql =>
        sql('INSERT OR ROLLBACK INTO applied_v1 VALUES (1, 0)')
          .catch(() => sql('INSERT INTO applied_v1 (n) VALUES (0); BEGIN'))
          .then(() => sql('INSERT OR ROLLBACK INTO applied_v1 VALUES (1, 0)')),
      sql => sql('COMMIT').then(() => Promise.reject(new Error('Bug'))),
      sql =>
        sql('INSERT OR ROLLBACK INTO applied_v1 VALUES (1, 0)').catch(() =>
          sql('INSERT INTO applied_v1 (n) VALUES (0)')
        )
    ]
    for (const fault of faults) {
      const { define, append, events, errors } = await openFixture(t, server)
      const db = openSqlite()
      let isBroken = true
      const definition = define(
        db,
        { parkWhen },
        (_, transaction) => isBroken && fault(text => db.query(transaction, text))
      )
      const running = await events.start(definition)
      const stopped = new RegExp(
        `has stopped.*from position ${(await append(1)) - 1} on may have been committed`
      )
      await until('it is reported', () => stopped.test(errors.join()))
      await t.rejects(running.reached(), stopped)
      await t.rejects(events.start(definition), stopped)
      t.strictSame(await applied(db), [0])
      isBroken = false
      await execute(db, 'DROP TABLE applied_v1', 'DELETE FROM myelin_checkpoints')
      await running.reached()
      t.strictSame(await applied(db), [0], 'a rebuild ends it')
    }
  })
})

await t.test('PostgreSQL', needsPostgres, async t => {
  const database = await startDatabase(t)

  /** Each inserts a number in a transaction of its own, and calls `then` before it commits. */
  const nested: Record<string, (client: pg.PoolClient, n: number, then: () => void) => Promise<unknown>> = {
    async pg(client, n, then) {
      await client.query(`BEGIN; INSERT INTO applied_v1 (n) VALUES (${n})`)
      try {
        then()
        await client.query('COMMIT')
      } catch (error) {
        await client.query('ROLLBACK')
        throw error
      }
    },
    Drizzle: (client, n, then) =>
      drizzle(client).transaction(async outer => {
        await outer.transaction(inner => inner.insert(pgTable('applied_v1', { n: integer() })).values({ n }))
        then()
      }),
    Kysely: (client, n, then) => {
      const pool = { connect: async () => client, end: async () => {}, options: {} }
      return new Kysely<{ applied_v1: { n: number } }>({ dialect: new PostgresDialect({ pool }) })
        .transaction()
        .execute(db => db.insertInto('applied_v1').values({ n }).execute().then(then))
    }
  }
  for (const [library, insert] of Object.entries(nested))
    await t.test(`a transaction of ${library} takes effect only with its batch`, async t => {
      const { define, append, events, errors } = await openFixture(t, server)
      const db = await openPostgres(t, database)
      const fail = () => {
        throw new Error('Bug')
      }
      let calls = 0
      const marker = await append(3)
      const running = await events.start(
        define(db, {}, async (n, client) => {
          await insert(client, 10 + n, () => {})
          await insert(client, 20 + n, fail).catch(error => t.equal(error.message, 'Bug'))
          if (++calls === 2) fail()
        })
      )
      await running.reached(marker)
      t.strictSame([await applied(db), errors.length], [[0, 10, 1, 11, 2, 12], 1])
    })

  await t.test('no statement of a handler runs outside the transaction', async t => {
    const db = await openPostgres(t, database)
    await execute(db, 'CREATE TABLE applied_v1 (id serial, n integer)')
    const insert = 'INSERT INTO applied_v1 (n) VALUES (0)'
    for (const text of [`${insert}; COMMIT`, `ROLLBACK; ${insert}`])
      await t.rejects(execute(db, text), /savepoint "myelin_handler" does not exist/)
    const { client } = await db.store.transaction(client => ({ client }))
    t.throws(() => client.query(insert), /must await all of its statements/)
    t.strictSame(await applied(db), [])
  })

  await t.test('settings and roles end with their transaction, or else with their handler', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    await execute(db, 'CREATE ROLE tenant')
    const show = async (client: Pick<pg.Pool, 'query'>) => {
      const names = ['role', 'search_path', 'work_mem', 'app.tenant']
      const { rows } = await client.query('SELECT current_setting(unnest($1::text[]), true) AS value', [
        names
      ])
      return rows.map(({ value }) => value ?? '')
    }
    const initial = await show(db.pool)
    const marker = await append(3)
    const running = await events.start(
      define(db, {}, async (n, client) => {
        t.strictSame(await show(client), initial)
        if (n === 1) await client.query("SET LOCAL app.tenant = 'outer'; SET LOCAL ROLE tenant")
        const before = await show(client)
        await drizzle(client).transaction(async own => {
          await own.execute(sql`SET LOCAL search_path = other; SET work_mem = '5MB'; SET ROLE tenant`)
          await own.execute(sql`SELECT set_config(${'app.tenant'}, ${'inner'}, true)`)
          t.strictSame(await show(client), ['tenant', 'other', '5MB', 'inner'])
        })
        t.strictSame(await show(client), before)
      })
    )
    await running.reached(marker)
    t.strictSame([await applied(db), errors], [range(3), []])
    for (const settings of await Promise.all(range(3).map(() => show(db.pool))))
      t.strictSame(settings, initial)
  })

  await t.test('overlapping transactions fail their event, but a spare ROLLBACK is harmless', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    const running = await events.start(
      define(db, { parkWhen }, async (n, client) => {
        const run = (end: string) =>
          client
            .query('BEGIN')
            .then(() => client.query(`INSERT INTO applied_v1 (n) VALUES (${10 + n})`))
            .then(() => new Promise(resolve => client.query(end, resolve)))
            .finally(() => client.query('ROLLBACK'))
        await (n === 0 ? Promise.allSettled([run('COMMIT'), run('ROLLBACK')]) : run('COMMIT'))
      })
    )
    await running.reached(await append(2))
    t.strictSame(await applied(db), [1, 11])
    t.match(errors.at(-1), /only one transaction at a time/)
  })

  await t.test('a handler cannot roll back a transaction that an earlier one has left open', async t => {
    const { define, append, events } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    const statements = ['BEGIN; INSERT INTO applied_v1 (n) VALUES (10)', 'ROLLBACK']
    const marker = await append(2)
    await (await events.start(define(db, { parkWhen }, (n, client) => client.query(statements[n]!)))).reached(
      marker
    )
    t.strictSame(await applied(db), [0, 10])
  })

  await t.test('a commit that escapes the rewriting is not repeated', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    const commit = 'CREATE OR REPLACE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END; END'
    await events.start(define(db, {}, (_, client) => client.query(`${commit}; SELECT 1 / 0`)))
    await append(1)
    await until('it has stopped', () => /may have been committed/.test(errors.join()))
    t.strictSame(await applied(db), [0])
  })

  await t.test('a statement that can never succeed parks its event, whatever its code', async t => {
    const { define, append, events } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    await execute(
      db,
      'CREATE TABLE entries (n integer)',
      "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE 'LG001'; END $$",
      'CREATE CONSTRAINT TRIGGER balance AFTER INSERT ON entries INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION refuse()'
    )
    const faults: [string, unknown[]?][] = [
      ["SELECT 'a\0b'"],
      ['SELECT $1::int', range(66_000)],
      ['INSERT INTO entries VALUES (1)'],
      ['BEGIN; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE']
    ]
    const running = await events.start(
      define(db, { parkWhen }, (n, client) => faults[n] && client.query(...faults[n]))
    )
    await running.reached(await append(faults.length + 1))
    t.strictSame(await applied(db), [faults.length])
  })

  await t.test('neither a stale plan nor an error that a handler has replaced parks an event', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    const replace = () => Promise.reject(new Error('Cannot save'))
    const faults: ((client: pg.PoolClient) => unknown)[] = [
      client => client.query('TABLE missing').catch(replace),
      client =>
        drizzle(client)
          .transaction(own => own.execute(sql`TABLE missing`))
          .catch(replace)
    ]
    const running = await events.start(
      define(db, { parkWhen }, async (_, client) => {
        await faults.shift()?.(client)
        await client.query({ name: 'all', text: 'TABLE applied_v1' })
      })
    )
    await running.reached(await append(1))
    const clients = await Promise.all(range(3).map(() => db.pool.connect()))
    for (const client of clients)
      await client.query({ name: 'all', text: 'TABLE applied_v1' }).finally(() => client.release())
    await execute(db, 'ALTER TABLE applied_v1 ADD added integer')
    await running.reached(await append(1))
    t.strictSame(await applied(db), range(2))
    t.match(errors.join(), /Cannot save.*"missing" does not exist.*cached plan/)
  })

  await t.test("the guide moves one projection's checkpoint to a schema", async t => {
    const db = await openPostgres(t, database)
    const keys = ['default/orders-v1', 'default/sales-v1']
    await db.store.transaction(async client => {
      await db.store.prepare(client)
      for (const key of keys) await db.store.write(client, key, key)
    })
    await db.pool.query(
      /```sql\n(.*?)```/s.exec(readFileSync('docs/how-to/build-a-read-model.md', 'utf8'))![1]!
    )
    const stores = [postgres(db.pool, { schema: 'myelin' }), db.store]
    t.strictSame(await Promise.all(stores.map((store, i) => store.read(keys[i]!))), keys)
  })

  await t.test('an ignored error counts as what it was, and so does a wrapped one', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    const raise = (condition: string) => `DO $$ BEGIN RAISE ${condition}; END $$`
    const faults: ((client: pg.PoolClient) => unknown)[] = [
      client => client.query(raise('disk_full')).catch(() => {}),
      client => drizzle(client).execute(sql.raw(raise('serialization_failure'))),
      client => client.query(raise('deadlock_detected')).catch(() => {})
    ]
    const running = await events.start(
      define(db, { parkWhen }, (n, client) =>
        n === 1 ? client.query('SELECT 1 / 0').catch(() => {}) : faults.shift()?.(client)
      )
    )
    await running.reached(await append(1))
    await running.reached(await append(2))
    t.strictSame(await applied(db), [0, 2])
    t.match(errors, [/disk_full/, /competes for locks/, /deadlock/, /ignored an SQL error.*division by zero/])
  })

  await t.test('a connection that cannot write is replaced', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    const running = await events.start(define(db, { parkWhen }))
    const clients = await Promise.all(range(3).map(() => db.pool.connect()))
    for (const client of clients)
      await client.query('SET default_transaction_read_only = on').finally(() => client.release())
    await running.reached(await append(1), { timeout: '8s' })
    t.strictSame(await applied(db), [0])
    t.match(errors[0], /read-only transaction/)
  })

  await t.test('after a deadlock, batches have one event for a while', async t => {
    const { define, append, open } = await openFixture(t, server)
    const db = await openPostgres(t, database)
    await execute(db, 'CREATE TABLE totals AS SELECT generate_series(0, 9) AS id, 0 AS count')
    let skippedMs = 0
    const clock = {
      now: Date.now,
      monotonicMs: () => performance.now() + skippedMs,
      after(delayMs: number, task: () => void) {
        const timer = setTimeout(task, delayMs)
        return { cancel: () => clearTimeout(timer) }
      }
    }
    const deadlocks: unknown[] = []
    const { events } = await open({ clock, onError: error => deadlocks.push(error) })
    const transactions = new Set<unknown>()
    const overlap = gate()
    let isShared = true
    const marker = await append(300)
    const running = await events.start(
      define(db, { ...SEGMENTED, parkWhen }, async (n, client) => {
        transactions.add(client)
        if (!isShared) return
        await client.query(
          `SET LOCAL deadlock_timeout = 50; UPDATE totals SET count = count + 1 WHERE id = ${n % 10}`
        )
        // Two segments hold a row each before either goes on to the other's.
        if (transactions.size > 1) overlap.open()
        await overlap.opened
      })
    )
    await running.reached(marker)
    t.strictSame(byKey(await applied(db)), byKey(range(300)))
    t.ok(deadlocks.length > 0 && deadlocks.length <= SEGMENTED.segments, `${deadlocks.length} deadlocks`)
    isShared = false
    skippedMs = 30_000
    transactions.clear()
    await running.reached(await append(300))
    t.ok(transactions.size < 100, 'then they grow again')
  })

  await t.test('the checkpoints can have a schema of their own', async t => {
    const { define, append, events } = await openFixture(t, server)
    const db = await openPostgres(t, database, { schema: 'My-Checkpoints' })
    await (await events.start(define(db))).reached(await append(1))
    const { rows } = await db.pool.query(
      `SELECT to_regclass('myelin_checkpoints') AS other, count(*) FROM "My-Checkpoints".myelin_checkpoints`
    )
    t.strictSame([rows, await applied(db)], [[{ other: null, count: '1' }], [0]])
    t.throws(() => postgres(db.pool, { schema: 'a"b' }), /schema must be a name/)
  })

  await t.test(
    'in a rolling deployment, newer events go to the new instance while the old ones run',
    async t => {
      const { name, Counted, define, append, open, errors, progress } = await openFixture(t, server)
      const db = await openPostgres(t, database)
      const options = { ...SEGMENTED, parkWhen }
      const Current = defineEvent(Counted.type, {
        schema: z.object({ number: z.number() }),
        tags: ({ number }) => Counted.tags!({ n: number }),
        previous: Counted,
        upcast: ({ n }) => ({ number: n })
      })
      for (const _ of range(2)) await (await open()).events.start(define(db, options))
      const { events } = await open()
      await append(10)
      await events.append(range(20).map(n => Current({ number: 10 + n })))
      await until('the old instances have failed repeatedly', () => errors.length > 12)
      const current = defineProjection(name, { store: db.store, ...options }).on(
        Current,
        ({ number }, { transaction }) => transaction.query('INSERT INTO applied_v1 (n) VALUES ($1)', [number])
      )
      await (await events.start(current)).reached()
      t.strictSame([byKey(await applied(db)), (await progress()).skipped], [byKey(range(30)), []])
    }
  )
})
