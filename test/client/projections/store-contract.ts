import { setImmediate } from 'node:timers/promises'
import type { Test } from 'tap'
import { z } from 'zod'
import { defineEvent } from '../../../src/client/entry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { until } from '../../support/until.js'
import { range } from '../support/helpers.js'
import { applied, byKey, type Database, execute, openFixture, SEGMENTED } from './fixture.js'

export const BACK_UP = ['applied_v1', 'myelin_checkpoints'].map(
  table => `CREATE TABLE old_${table} AS SELECT * FROM ${table}`
)
export const RESTORE = ['applied_v1', 'myelin_checkpoints'].flatMap(table => [
  `DELETE FROM ${table}`,
  `INSERT INTO ${table} SELECT * FROM old_${table}`
])

/** What a projection must do with every store. */
export async function testStore(
  t: Test,
  server: ServerProcess,
  create: (t: Test) => Promise<Database>
): Promise<void> {
  await t.test('instances share the segments, and a new version is built beside the old one', async t => {
    const { define, append, open, events, errors, progress } = await openFixture(t, server)
    const db = await create(t)
    const [first, second] = [1, 2].map(version => define(db, { ...SEGMENTED, version }, () => setImmediate()))
    const instances = [await open(), await open()]
    await Promise.all(instances.map(({ events }) => events.start(first!)))
    await events.reached(first!, await append(300))
    t.strictSame(byKey(await applied(db)), byKey(range(300)))
    await until(
      'both have segments',
      async () => new Set((await progress()).segments.map(({ clientId }) => clientId)).size === 2
    )
    const rebuilt = await events.start(second!)
    await append(100)
    await events.append([{ type: 'Unrelated', tags: { key: '1' } }])
    await Promise.all([rebuilt.reached(), events.reached(first!)])
    for (const version of [1, 2]) t.strictSame(byKey(await applied(db, version)), byKey(range(400)))
    t.strictSame(errors, [])
  })

  await t.test('a lost response to COMMIT neither repeats nor parks an event', async t => {
    const { define, append, events, progress } = await openFixture(t, server)
    const db = await create(t)
    let losses = 0
    const store: Database['store'] = {
      ...db.store,
      transaction: work =>
        db.store.transaction(work).then(result => (losses-- > 0 ? Promise.reject(new Error('Lost')) : result))
    }
    const running = await events.start(define(db, { store, parkWhen: () => true }))
    losses = 4
    await running.reached(await append(4))
    await running.reached(await append(1))
    t.strictSame([await applied(db), (await progress()).skipped], [range(5), []])
  })

  await t.test('a restored or emptied database catches up', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await create(t)
    const running = await events.start(define(db, SEGMENTED))
    await running.reached(await append(20))
    await execute(db, ...BACK_UP)
    await running.reached(await append(20))
    await execute(db, ...RESTORE)
    await running.reached(await append(20))
    t.strictSame(byKey(await applied(db)), byKey(range(60)))
    t.match(errors.join(), /lacks events that were applied/)
    await execute(db, 'DROP TABLE applied_v1', 'DROP TABLE myelin_checkpoints')
    await running.reached(await append(1))
    t.strictSame(byKey(await applied(db)), byKey(range(61)))
  })

  await t.test('a vanished checkpoint stops a projection whose tables may have rows', async t => {
    const createTable = (db: Database, clause: string) => (transaction: unknown) =>
      db.query(transaction, `CREATE TABLE ${clause} applied_v1 (id ${db.serial} PRIMARY KEY, n integer)`)
    for (const clause of [undefined, 'IF NOT EXISTS', '']) {
      const { define, append, events, errors } = await openFixture(t, server)
      const db = await create(t)
      if (clause === undefined) await db.store.transaction(createTable(db, ''))
      const definition = define(db, { setup: clause === undefined ? undefined : createTable(db, clause) })
      const running = await events.start(definition)
      await running.reached(await append(2))
      await execute(db, 'DROP TABLE myelin_checkpoints')
      await append(1)
      await until('it has stopped', () => /checkpoint has vanished/.test(errors.join()))
      await t.rejects(running.reached(undefined, { timeout: 200 }), { code: 'AXONIQ-5006' })
      await running.stop()
      t.strictSame(await applied(db), range(2))
      await execute(db, clause === undefined ? 'DELETE FROM applied_v1' : 'DROP TABLE applied_v1')
      await (await events.start(definition)).reached()
      t.strictSame(await applied(db), range(3), 'a start with an empty database rebuilds')
    }
  })

  await t.test('a constraint that fails at COMMIT parks its event, and no other', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await create(t)
    await execute(
      db,
      'CREATE TABLE nodes (id integer PRIMARY KEY, parent integer REFERENCES nodes DEFERRABLE INITIALLY DEFERRED)'
    )
    const asked: unknown[] = []
    const marker = await append(5)
    const running = await events.start(
      define(
        db,
        { parkWhen: ({ event, error }) => asked.push([event.data, `${error}`]) > 0 },
        (n, transaction) => db.query(transaction, `INSERT INTO nodes VALUES (${n}, ${n === 2 ? 99 : 0})`)
      )
    )
    await running.reached(marker)
    t.strictSame(await applied(db), [0, 1, 3, 4])
    t.match(asked, [[{ n: 2 }, /foreign key/i]])
    t.match(errors.at(-1), `at position ${marker - 3}: `)
  })

  await t.test('a column that a migration has yet to add parks nothing', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await create(t)
    const running = await events.start(
      define(db, { parkWhen: () => true }, (_, transaction) =>
        db.query(transaction, 'UPDATE applied_v1 SET added = 1')
      )
    )
    await append(2)
    await until('it has failed repeatedly', () => errors.length >= 4)
    await execute(db, 'ALTER TABLE applied_v1 ADD added integer')
    await running.reached()
    t.strictSame(await applied(db), range(2))
  })

  await t.test('stopping commits and acknowledges the events that are done, and starts no other', async t => {
    const { define, append, events, progress } = await openFixture(t, server)
    const db = await create(t)
    const stop = new AbortController()
    const marker = await append(10)
    const running = await events.start(
      define(db, {}, n => n === 2 && stop.abort()),
      { signal: stop.signal }
    )
    await until('it is stopping', () => stop.signal.aborted)
    await running.stop()
    t.strictSame([await applied(db), (await progress()).segments[0]!.marker], [range(3), marker - 7])
    await (await events.start(define(db))).reached()
    t.strictSame(await applied(db), range(10))
  })

  await t.test('a parked event leaves no trace until it is retried', async t => {
    const { define, append, events, operate, progress } = await openFixture(t, server)
    const db = await create(t)
    let isBroken = true
    const parkWhen = ({ error }: { error: unknown }) => 'code' in Object(error)
    const running = await events.start(
      define(
        db,
        { parkWhen },
        (n, transaction) => n === 2 && isBroken && db.query(transaction, 'SELECT nonsense nonsense nonsense')
      )
    )
    await running.reached(await append(5))
    t.strictSame(await applied(db), [0, 1, 3, 4])
    isBroken = false
    await operate('retry')
    await until('it is no longer parked', async () => (await progress()).skipped.length === 0)
    t.strictSame(await applied(db), [0, 1, 3, 4, 2])
  })

  await t.test('a second database, or another handler or policy in the same version, is refused', async t => {
    const { define, append, events } = await openFixture(t, server)
    const db = await create(t)
    await (await events.start(define(db))).reached(await append(1))
    await t.rejects(events.start(define(await create(t))), /with a different database/)
    const Added = defineEvent('Added', { schema: z.object({}) })
    await t.rejects(
      events.start(define(db).on(Added, () => {})),
      /have changed \(added "Added"\)\. Raise its version/
    )
    await t.rejects(
      events.start(define(db, { policy: { tag: 'key' } })),
      /\(added TagSequencingPolicy key\)\. Raise its version/
    )
    await t.rejects(events.start(define(await create(t), SEGMENTED)), /another policy than the projection/)
  })
}
