import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import pg from 'pg'
import t, { type Test } from 'tap'
import {
  defineProjection,
  defineSubscription,
  Erased,
  postgres,
  rpcs,
  Shredded,
  withCorrelationId
} from '../../../src/client/entry.js'
import { allSettled } from '../../support/cluster-processes.js'
import { runInProcess } from '../../support/command-line.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'
import { collect, gate, range } from '../support/helpers.js'
import { addDcbContext, CONTEXTS, startServer } from '../support/servers.js'
import { openPostgres, openSqlite } from './databases.js'
import { applied, byKey, execute, KEYS, openFixture, SEGMENTED } from './fixture.js'
import { needsPostgres, startDatabase } from './postgres-server.js'
import { BACK_UP, RESTORE, testStore } from './store-contract.js'

const server = await startServer(t, { 'axoniq.axonserver.streams.segment-close-seconds': '1' })

await t.test('SQLite', async t => {
  await testStore(t, server, async () => openSqlite())

  await t.test('two connections share a file', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const path = join(testDirectory(t), 'model.db')
    const both = await Promise.all([1, 2].map(() => events.start(define(openSqlite(path), SEGMENTED))))
    await both[0]!.reached(await append(200))
    t.strictSame([byKey(await applied(openSqlite(path))), errors], [byKey(range(200)), []])
  })

  await t.test('a rule believes only what the present instances have read from their database', async t => {
    const { name, define, append, open } = await openFixture(t, server)
    const rule = { queries: name, stream: `${name}-v1`, timeout: '1s' }
    const properties = Object.entries(rule).map(([key, value]) => `consistency.believing.${key}=${value}`)
    await runInProcess(['update-context', '-c', CONTEXTS.dcb, '-S', server.url, '-prop', ...properties])
    const caller = await open()
    const count = () => caller.queries.first({ type: name }).then(({ data }) => data, String)
    const deploy = async () => {
      const [client, database] = [await open(), openSqlite()]
      await client.queries.handle(name, () =>
        applied(database).then(
          ({ length }) => length,
          () => 0
        )
      )
      const start = async () => (await client.events.start(define(database, SEGMENTED))).reached()
      return { client, start }
    }
    await append(20)
    const first = await deploy()
    await first.start()
    const second = await deploy()
    for (const _ of range(10)) t.equal(await count(), 20, 'an instance that has not joined gets no query')
    await first.client.close()
    t.match(await count(), /has not been told by a client/)
    await second.start()
    t.equal(await count(), 20)
  })

  await t.test('events that got their tag afterwards are applied in order with the later ones', async t => {
    const { Counted, define, open, events, errors } = await openFixture(t, server)
    const from = await events.head()
    const isLate = (n: number) => n < 60 || n % 10 === 0
    const { marker } = await events.append(
      range(100).map(n =>
        isLate(n) ? { type: Counted.type, data: { n }, tags: { old: 'x' } } : Counted({ n })
      )
    )
    const client = await open()
    for (const n of range(100).filter(isLate)) {
      const tag = [{ key: Buffer.from('key'), value: Buffer.from(`${n % KEYS}`) }]
      await collect(client.call(rpcs.DcbEventStore.AddTags, [{ sequence: from + n, tag }]))
    }
    const db = openSqlite()
    await (await events.start(define(db, { ...SEGMENTED, batchSize: 5 }))).reached(marker!)
    t.strictSame([byKey(await applied(db)), errors], [byKey(range(100)), []])
  })
})

await t.test('PostgreSQL', needsPostgres, async t => {
  const database = await startDatabase(t)
  const create = (t: Test, idleTimeout = 60_000) => openPostgres(t, database, { idleTimeout })
  await testStore(t, server, create)

  await t.test('a former owner of a segment cannot commit', async t => {
    const { define, append, events, open } = await openFixture(t, server)
    const db = await create(t)
    const options = { ...SEGMENTED, segments: 2 }
    const thaw = gate()
    let frozen = 0
    await append(20)
    const zombie = await events.start(define(db, options, () => ++frozen && thaw.opened))
    await until('both segments are in a transaction', () => frozen === 2)
    const successor = await (await open()).events.start(define(db, options))
    await until('the successor has committed', async () => (await applied(db)).length > 0)
    thaw.open()
    await zombie.stop()
    await successor.reached()
    t.strictSame(byKey(await applied(db)), byKey(range(20)))
  })

  await t.test('a frozen handler loses its locks', async t => {
    const { define, append, events, errors } = await openFixture(t, server)
    const db = await create(t, 1000)
    let calls = 0
    const running = await events.start(define(db, {}, () => calls++ === 0 && execute(db, 'LOCK applied_v1')))
    await running.reached(await append(1))
    t.strictSame(await applied(db), [0])
    t.match(errors.join(), /idle-in-transaction timeout/)
  })

  await t.test('a crash of the database is shown, and parks nothing', async t => {
    const { define, append, events, progress } = await openFixture(t, server)
    const db = await create(t)
    let calls = 0
    const running = await events.start(
      define(
        db,
        { parkWhen: () => true },
        (_, client) => calls++ === 0 && database.server.kill().then(() => client.query('SELECT'))
      )
    )
    await append(1)
    await until('the server has the error', async () =>
      /ECONNREFUSED/.test((await progress()).segments[0]!.error)
    )
    await t.rejects(running.reached(undefined, { timeout: 100 }), { code: 'AXONIQ-5006', statusCode: 503 })
    await database.restart()
    await running.reached()
    t.strictSame(await applied(db), [0])
  })
})

await t.test('resizing, resetting and deleting the stream change nothing', async t => {
  const { define, append, events, operate, progress, name } = await openFixture(t, server)
  const db = openSqlite()
  let broken = -1
  const running = await events.start(
    define(db, SEGMENTED, n => n === broken && Promise.reject(new Error('Bug')))
  )
  const commands = [
    ['resize', '--segments', '3'],
    ['reset', '--to', 'tail'],
    ['resize', '--segments', '1'],
    ['reset', '--to', 'head'],
    ['resize', '--segments', '5'],
    ['delete']
  ]
  for (const [round, [command, ...args]] of commands.entries()) {
    // One key is stuck, so that events are waiting.
    broken = 30 * round + 3
    const position = (await append(30)) - 27
    const error = `${name}-v1 failed on .* at position ${position}: Bug`
    await until('it has failed', async () =>
      (await progress()).skipped.some(event => event.error.match(error))
    )
    if (round === 0)
      await t.rejects(
        running.reached(undefined, { timeout: '2s' }),
        new RegExp(`waits for a retry: ${error}`)
      )
    await operate(command!, ...args)
    broken = -1
    await running.reached()
    t.strictSame(byKey(await applied(db)), byKey(range(30 * round + 30)), `${command} ${args}`)
  }
})

await t.test('a skipped event stays due until it is applied or discarded', async t => {
  const { define, append, events, operate, progress } = await openFixture(t, server)
  const db = openSqlite()
  let broken = [1, 2, 3]
  const running = await events.start(
    define(db, { parkWhen: () => true }, n => broken.includes(n) && Promise.reject(new Error('Bug')))
  )
  const first = (await append(5)) - 5
  await running.reached()
  await execute(db, ...BACK_UP)
  broken = []
  await operate('discard', '--event', `${first + 1}`)
  await operate('retry', '--event', `${first + 2}`)
  await until('the retry has ended', async () => (await progress()).skipped.length === 2)
  await execute(db, ...RESTORE)
  await running.reached()
  t.strictSame(
    await applied(db),
    [0, 4, 2],
    'a retry that a restore has undone is repeated, although no event arrives'
  )
  await operate('reset', '--to', 'tail')
  await running.reached()
  t.strictSame(await applied(db), [0, 4, 2, 3], 'a reset, which unparks events, applies them')
})

await t.test('a retry does not make a rebuild pass over the events before it', async t => {
  const { define, append, events, operate } = await openFixture(t, server)
  const broken = await events.start(
    define(openSqlite(), { parkWhen: () => true }, n => n === 3 && Promise.reject(new Error('Bug')))
  )
  await broken.reached(await append(5))
  await broken.stop()
  await operate('retry')
  const db = openSqlite()
  await (await events.start(define(db))).reached()
  t.strictSame(await applied(db), [0, 1, 2, 4, 3])
})

await t.test('a definition that the server has refused can be corrected', async t => {
  const { define, append, events } = await openFixture(t, server)
  const db = openSqlite()
  await t.rejects(events.start(define(db, { segments: 4 })), /requires a sequencing policy/)
  await (await events.start(define(db, SEGMENTED))).reached(await append(1))
  t.strictSame(await applied(db), [0])
})

await t.test('an erasure notice waits for the earlier events of all segments', async t => {
  for (const Notice of [Erased, Shredded]) {
    const { name, Counted, append, events, progress } = await openFixture(t, server)
    const calls: unknown[] = []
    const thaw = gate()
    const running = await events.start(
      defineSubscription(name, { ...SEGMENTED, from: 'head' })
        .on(Counted, ({ n }) => thaw.opened.then(() => calls.push(n)))
        .on(Notice, () => calls.push('notice'))
    )
    // The event belongs to segment 1, and the notice to segment 0.
    await append(1)
    await events.append([{ type: Notice.type, data: {} }])
    const marker = await events.head()
    await until('the notice has been read', async () => (await progress(name)).segments[2]!.marker === marker)
    await t.rejects(running.reached(marker, { timeout: 500 }), { code: 'AXONIQ-5006' })
    thaw.open()
    await running.reached()
    await running.stop()
    t.strictSame(calls, [0, 'notice'])
  }
})

await t.test('stop waits until the store is no longer in use', async t => {
  const { define, events, name } = await openFixture(t, server)
  const db = openSqlite()
  const store = { ...db.store }
  const running = await events.start(define(db, { store }))
  const [writing, written] = [gate(), gate()]
  store.write = () => {
    writing.open()
    return written.opened
  }
  await events.append([{ type: 'Unrelated', tags: { name } }])
  await writing.opened
  const stopped = running.stop().then(() => 'stopped')
  t.equal(await Promise.race([stopped, setTimeout(500, 'waiting')]), 'waiting')
  written.open()
  await stopped
})

await t.test('a checkpoint passes erased and unrelated events', async t => {
  const { define, events, operate, Counted, name } = await openFixture(t, server, CONTEXTS.classic)
  const db = openSqlite()
  const running = await events.start(define(db, { parkWhen: () => true }))
  await events.append([
    { type: Counted.type, data: 'invalid', aggregate: { type: 'Count', id: name, sequence: 0 } }
  ])
  await running.reached()
  const erase = ['erase', '-a', name, '--yes', '-c', CONTEXTS.classic, '-S', server.url]
  t.match(await runInProcess(erase), { exitCode: 0 })
  await (await events.start(defineProjection(name, { initial: () => [] }).on(Counted, () => {}))).reached()
  await operate('reset', '--to', 'tail')
  await events.append([{ type: 'Unrelated' }])
  await running.reached()
  const stored = async () => JSON.parse((await db.store.read(`${CONTEXTS.classic}/${name}-v1`))!)
  await until('the marker is stored', async () => (await stored()).markers[0][0] === 2)
  t.strictSame((await stored()).skipped, {})
})

await t.test('contexts share a database, and a replaced one is never continued', async t => {
  await addDcbContext(server, 'second')
  const { define, append, events, Counted } = await openFixture(t, server)
  const second = await openFixture(t, server, 'second')
  const db = openSqlite()
  await (await events.start(define(db))).reached(await append(2))
  const definition = define(db, { setup: undefined })
  const running = await second.events.start(definition)
  await second.events.append([Counted({ n: 2 })])
  await running.reached()
  t.match(await runInProcess(['delete-context', '-c', 'second', '-S', server.url]), { exitCode: 0 })
  await allSettled(server.url)
  await addDcbContext(server, 'second')
  await until('the client has found the new context', () =>
    second.events.head().then(
      head => head === 0,
      () => false
    )
  )
  await second.events.append([Counted({ n: 3 }), Counted({ n: 4 })])
  await until('it is reported', () => /Raise its version/.test(second.errors.join()))
  await t.rejects(running.reached(), { code: 'AXONIQ-2020' })
  await t.rejects(second.events.start(definition), { code: 'AXONIQ-2020' })
  t.strictSame(await applied(db), range(3))
  await execute(
    db,
    'DELETE FROM applied_v1 WHERE n = 2',
    "DELETE FROM myelin_checkpoints WHERE name LIKE 'second/%'"
  )
  await second.events.start(definition)
  await running.reached()
  t.strictSame(await applied(db), [0, 1, 3, 4])
})

await t.test('a subscription parks by policy, records causation, and stops when it is deleted', async t => {
  const { name, Counted, append, events, operate, errors } = await openFixture(t, server)
  const calls: number[] = []
  const definition = defineSubscription(`${name}-v1`, {
    from: 'head',
    parkWhen: ({ attempts }) => attempts === 2
  }).on(Counted, async ({ n }) => {
    if (n === 3) throw new Error('Bug')
    calls.push(n)
    await events.append([{ type: 'Mailed', tags: { name } }])
  })
  await append(1)
  await t.rejects(events.reached(definition, 0, { timeout: '1s' }), /No instance has started it/)
  await t.rejects(events.reached(definition, 0, { signal: AbortSignal.abort() }), { name: 'AbortError' })
  const running = await events.start(definition)
  await withCorrelationId('request', () => append(5))
  await running.reached()
  t.strictSame(calls, [1, 2, 4, 5])
  t.match(await collect(events.source([{ tags: { name } }]), 1), [{ metadata: { correlationId: 'request' } }])
  await operate('delete')
  await t.rejects(running.reached(), /has stopped.*deleted/)
  t.match(errors.at(-1), /has stopped.*deleted/)
})

await t.test('start refuses a classic context for a policy by tag, or an event with tags', async t => {
  const classic = await openFixture(t, server, CONTEXTS.classic)
  const { name, Counted } = await openFixture(t, server)
  const byTag = defineSubscription<string>(name, SEGMENTED).on(classic.Counted, () => {})
  await t.rejects(classic.events.start(byTag), /its policy is the tag "key".*register-context -c NAME --dcb/)
  const inMemory = defineProjection(name, { initial: () => [] }).on(Counted, () => {})
  await t.rejects(classic.events.start(inMemory), /its event Counted.* has tags.*convert-context/)
  t.strictSame((await classic.progress(name)).segments, [], 'no stream has been created')
})

await t.test('handlers and setup are told their context', async t => {
  const { name, Counted, append, events } = await openFixture(t, server)
  const told: string[] = []
  const tell = (_: unknown, { context }: { context: string }) => told.push(context)
  const definitions = [
    defineProjection(name, { store: openSqlite().store, setup: tell }).on(Counted, tell),
    defineProjection(name, { initial: () => [] }).on(Counted, tell),
    defineSubscription(name).on(Counted, tell)
  ]
  const marker = await append(1)
  for (const definition of definitions) await (await events.start(definition)).reached(marker)
  t.strictSame(told, Array(4).fill(CONTEXTS.dcb))
})

await t.test('an idle instance learns of each commit, even one that moves no marker', async t => {
  const { define, append, events, open, operate, progress } = await openFixture(t, server)
  const db = openSqlite()
  let reads = 0
  const store = { ...db.store, read: (key: string) => ++reads && db.store.read(key) } as typeof db.store
  let isBroken = true
  const failOnFirst = (n: number) => n === 0 && isBroken && Promise.reject(new Error('Bug'))
  await events.start(define(db, { policy: SEGMENTED.policy, parkWhen: () => true }, failOnFirst))
  // The first instance keeps the only segment.
  const idle = await (await open()).events.start(
    define(db, { policy: SEGMENTED.policy, store }, t.fail.bind(t, 'idle'))
  )
  const leaving = new AbortController()
  const watch = async (signal?: AbortSignal, seen: string[] = []) => {
    for await (const _ of idle.commits({ signal })) seen.push(`${await applied(db)}`)
  }
  const seen: string[] = []
  const [watching, ...others] = [watch(leaving.signal, seen), ...range(200).map(() => watch())]
  await until('the initial signal', () => seen.length === 1)
  await idle.reached(await append(1))
  await append(1)
  await until('the commit is signalled', () => seen.includes('1'))
  isBroken = false
  await operate('retry')
  await until(
    'the retry is signalled',
    async () => seen.includes('1,0') && (await progress()).skipped.length === 0
  )
  t.strictSame(seen, ['', '1', '1,0'])
  t.ok(reads < 200, 'the loops share their polls')
  leaving.abort()
  await watching
  await idle.stop()
  await Promise.all(others)
})

await t.test('each instance of a projection in memory reads everything, until a handler fails', async t => {
  const { name, Counted, append, events, errors } = await openFixture(t, server)
  const empty = defineProjection(name, { initial: (): number[] => [] })
  const definition = empty.on(Counted, ({ n }, { state }) =>
    n < 3 ? state.push(n) : Promise.reject(new Error('Bug'))
  )
  await append(3)
  await events.append([{ type: 'Unrelated', tags: { name } }])
  const [first, second] = [await events.start(definition), await events.start(definition)]
  await Promise.all([first.reached(), second.reached()])
  t.strictSame([first.state, second.state], [range(3), range(3)])
  await second.stop()
  t.equal((await collect(first.commits(), 1)).length, 1)
  const watching = t.rejects(collect(first.commits()), /has stopped.*Bug/)
  await t.rejects(first.reached(await append(1)), /has stopped.*Bug/)
  await watching
  t.equal(errors.length, 1)
  await t.rejects(events.start(empty), /with handlers/)
  await t.rejects(events.reached(definition), /is in memory/)
  t.throws(() => definition.on(Counted, () => {}), /already has a handler/)
  t.throws(() => defineProjection(name, {} as never), /needs a store/)
  t.throws(() => postgres(new pg.Client() as never), /needs a Pool/)
})
