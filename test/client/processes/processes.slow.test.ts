import t, { type Test } from 'tap'
import { z } from 'zod'
import {
  command,
  deadline,
  defineEvent,
  defineProcess,
  defineProjection,
  defineSubscription,
  Rejection
} from '../../../src/client/entry.js'
import { SILENCE_MS } from '../../../src/client/events/background-attempts.js'
import { testServer } from '../../support/test-server.js'
import { until } from '../../support/until.js'
import { openSqlite } from '../projections/databases.js'
import { applied, execute } from '../projections/fixture.js'
import { BACK_UP, RESTORE } from '../projections/store-contract.js'
import { collect, gate } from '../support/helpers.js'
import * as clinic from './clinic-model.js'

const { Booked, Cancelled, Captured, ChargeFailed, ReminderDue, Reminded, Waitlisted } = clinic
const BY_APPOINTMENT = { policy: { tag: 'appointment' } } as const
const bookingOf = (appointment: string) => ({ appointment, slot: 's' })
const MailRequested = defineEvent('MailRequested', {
  schema: z.object({ appointment: z.string(), to: z.string() }),
  tags: ({ appointment }) => ({ appointment }),
  personal: { appointment: ['to'] }
})

async function open(t: Test) {
  const server = await testServer(t, { dcb: true })
  const errors: string[] = []
  const connect = () => server.open({ onError: error => errors.push(`${error}`) })
  const client = connect()
  const typesOf = async (appointment: string) =>
    (await collect(client.events.source([{ tags: { appointment } }])))
      .map(({ type }) => type)
      .filter(type => !type.includes('.'))
  return { server, connect, client, events: client.events, errors, typesOf }
}

t.test('a bad mailbox delays nobody else, and its backoff survives a restart', async t => {
  const { server, events, connect } = await open(t)
  const calls: string[] = []
  let isBroken = true
  const mail = defineSubscription('mail', { ...BY_APPOINTMENT, retry: { delay: '10m' } }).on(
    [Booked, Cancelled],
    ({ appointment }, { event }) => {
      calls.push(`${event.type} ${appointment}`)
      if (appointment === 'bad' && isBroken) throw new Error('No such mailbox')
    }
  )
  const first = await events.start(mail)
  const bad = await events.append([
    Booked(bookingOf('bad')),
    Cancelled(bookingOf('bad')),
    Reminded({ appointment: 'x' })
  ])
  await server.clock.advance(0)
  await first.reached((await events.append([Booked(bookingOf('good'))])).marker)
  t.same(calls.splice(0), ['Booked bad', 'Booked good'])
  for (const marker of [bad.marker, undefined])
    await t.rejects(first.reached(marker, { timeout: 300 }), /Event 0 waits for a retry: .*No such mailbox/)
  t.match(await server.run('streams', 'list', 'mail'), /No such mailbox\n.* after 0/)

  await first.stop()
  const second = await connect().events.start(mail)
  await server.clock.advance('9m')
  t.same(calls, [])
  await server.clock.advance('2h')
  t.equal(calls.splice(0).length, 3, 'after 10, 30 and 70 minutes')
  isBroken = false
  await server.run('streams', 'retry', 'mail')
  await second.reached()
  t.same(calls, ['Booked bad', 'Cancelled bad'])
})

t.test(
  'by default, a handler is called nine times in five minutes, and without a policy all events wait',
  async t => {
    const { server, events } = await open(t)
    const calls: string[] = []
    const running = await events.start(
      defineSubscription('mail').on(Booked, ({ appointment }) => {
        if (calls.push(appointment) <= 9) throw new Error('Down')
      })
    )
    await events.append([Booked(bookingOf('a'))])
    const { marker } = await events.append([Booked(bookingOf('b'))])
    await server.clock.advance('5m')
    t.same(calls, Array(9).fill('a'))
    await t.rejects(running.reached(marker, { timeout: 300 }), /Event 0 waits/)
    await server.clock.advance('5m')
    t.same(calls.slice(9), ['a', 'b'])
  }
)

t.test('an event whose attempts are used up is parked, and a retry releases its key in order', async t => {
  const { server, events } = await open(t)
  const handled: string[] = []
  let attempts = 0
  const running = await events.start(
    defineSubscription('mail', { ...BY_APPOINTMENT, retry: { attempts: 3 } }).on(
      [Booked, Cancelled],
      (_, { event }) => {
        if (event.position === 0 && ++attempts <= 3) throw new Error('Down')
        handled.push(event.type)
      }
    )
  )
  await events.append([Booked(bookingOf('a')), Cancelled(bookingOf('a'))])
  await server.clock.advance('1d')
  await running.reached()
  t.same([attempts, handled], [3, []])
  await server.run('streams', 'retry', 'mail')
  await running.reached()
  t.same(handled, ['Booked', 'Cancelled'])
})

t.test('a release adds a handler while the earlier one is running', async t => {
  const { events, connect, errors } = await open(t)
  const handled: string[] = []
  const log = (release: string) => (data: { appointment: string }) =>
    handled.push(`${release} ${data.appointment}`)
  const define = (release: string) =>
    defineSubscription('mail', { ...BY_APPOINTMENT, segments: 2 }).on(Booked, log(release))
  const old = await connect().events.start(define('old'))
  await old.reached((await events.append([Cancelled(bookingOf('earlier')), Booked(bookingOf('a'))])).marker)
  const next = await events.start(define('new').on(Cancelled, log('new')))
  await next.reached((await events.append([Cancelled(bookingOf('b'))])).marker)

  await next.stop()
  await events.append([Cancelled(bookingOf('c'))])
  await until('the old release has met the event', () =>
    errors.some(error => /no handler for Cancelled/.test(error))
  )
  await connect().events.start(define('restarted'))
  await (await events.start(define('new').on(Cancelled, log('new')))).reached()
  t.same(handled, ['old a', 'new b', 'new c'])
})

t.test('advancing the clock fires chained deadlines, and a replay repeats nothing', async t => {
  const { server, events, errors, typesOf } = await open(t)
  const calls: string[] = []
  const processes = clinic.defineClinic(
    { call: (action, id) => calls.push(`${action} ${id}`) },
    { waitMs: 900_000 }
  )
  const running = await Promise.all(Object.values(processes).map(process => events.start(process)))
  await events.append([
    ...['x', 'y', 'z'].map(patient => Waitlisted({ slot: 's', patient })),
    Booked(bookingOf('a')),
    Booked({ appointment: 'b', slot: 't' })
  ])
  await server.clock.advance('1m')
  await events.append([Cancelled(bookingOf('a'))])
  await server.clock.advance('45m')
  t.equal((await collect(events.source([{ types: [clinic.OfferExpired] }]))).length, 3)
  t.same(await typesOf('a'), [
    'Booked',
    'ChargeRequested',
    'Captured',
    'Cancelled',
    'RefundRequested',
    'Refunded'
  ])
  t.same(calls.sort(), ['charge a', 'charge b', 'mail b', 'refund a'])

  const head = await events.head()
  for (const name of Object.keys(processes))
    await server.run('streams', 'reset', name, '--to', 'tail', '--yes')
  await Promise.all(running.map(each => each.reached()))
  await server.clock.advance('1d')
  t.same([await events.head(), calls.length, errors], [head, 4, []])
})

t.test('a deadline that is appended just before its cancellation is not handled', async t => {
  const { server, events, typesOf } = await open(t)
  const { reminders } = clinic.defineClinic({ call() {} }, { waitMs: 900_000 })
  const running = await events.start(reminders)
  await events.append([Booked(bookingOf('a'))])
  await server.clock.advance(0)
  await running.stop()
  await events.append([Cancelled(bookingOf('a'))])
  await server.clock.advance('15m')
  await events.start(reminders)
  await server.clock.advance(0)
  t.same(await typesOf('a'), ['Booked', 'Cancelled', 'ReminderDue'])
})

t.test('a command keeps its id until it is answered, and a rejection comes back as an event', async t => {
  const { server, client, events, typesOf } = await open(t)
  await events.start(
    defineProcess('billing', { tag: 'appointment' }).on(Booked, (_, { id }) => [
      command({ type: 'Bill', data: id }, { ifRejected: ChargeFailed({ appointment: id }) })
    ])
  )
  await events.append([Booked(bookingOf('a'))])
  await server.clock.advance('3s')
  const ids: string[] = []
  await client.commands.handle('Bill', ({ id }) => {
    throw ids.push(id) === 1 ? new Error('Bug') : new Rejection('NO_CREDIT')
  })
  await server.clock.advance('1h')
  t.same([ids.length, new Set(ids).size, await typesOf('a')], [2, 1, ['Booked', 'ChargeFailed']])
})

t.test('an erasure reaches a request that waits for a retry, and its error', async t => {
  const { server, events } = await open(t)
  const addresses: string[] = []
  const process = defineProcess('mail', { tag: 'appointment', retry: { delay: '1h' } })
    .on(Booked, (_, { id }) => deadline(ReminderDue({ appointment: id }), { after: '9d' }))
    .effect(MailRequested, {
      run: ({ to }) => Promise.reject(new Error(addresses[addresses.push(to) - 1])),
      failed() {}
    })
  await events.start(process)
  await events.append([Booked(bookingOf('a')), MailRequested({ appointment: 'a', to: 'ada@example.com' })])
  await server.clock.advance(0)
  await until('the error is stored', async () => /ada@/.test(await server.run('streams', 'list', 'mail')))
  const { count, remaining } = await events.erase({ appointment: 'a' }, [Booked, MailRequested, process])
  t.same([count, remaining], [1, []])
  t.notMatch(await server.run('streams', 'list', 'mail'), /ada@/)
  await server.clock.advance('1h')
  t.same(addresses, ['ada@example.com', 'erased@example.invalid'])
})

t.test('a projection records the events that wait, and applies them once and in order', async t => {
  const { server, events } = await open(t)
  const db = openSqlite()
  let isBroken = true
  const running = await events.start(
    defineProjection('log', {
      ...BY_APPOINTMENT,
      store: db.store,
      setup: transaction =>
        db.query(transaction, 'CREATE TABLE applied_v1 (id integer PRIMARY KEY, n integer)')
    }).on(Booked, async (_, { event, transaction }) => {
      await db.query(transaction, `INSERT INTO applied_v1 (n) VALUES (${event.position})`)
      if (event.position === 1 && isBroken) throw new Error('Bug')
    })
  )
  await events.append(['a', 'b', 'a', 'b'].map(id => Booked(bookingOf(id))))
  await server.clock.advance('1m')
  await running.reached((await events.append([Booked(bookingOf('c'))])).marker)
  t.same(await applied(db), [0, 2, 4])
  await execute(db, ...BACK_UP)
  isBroken = false
  await server.clock.advance('1m')
  await running.reached()
  t.same(await applied(db), [0, 2, 4, 1, 3])

  await execute(db, ...RESTORE)
  await running.reached((await events.append([Booked(bookingOf('b'))])).marker)
  t.same(await applied(db), [0, 2, 4, 1, 3, 5], 'also if the database loses the retries')
})

t.test('after a rollback, an operator removes the type that the newer release has added', async t => {
  const { server, events, connect, errors } = await open(t)
  const handled: string[] = []
  const define = () =>
    defineSubscription('mail', BY_APPOINTMENT).on(Booked, ({ appointment }) => handled.push(appointment))
  const next = await connect().events.start(define().on(Cancelled, () => Promise.reject(new Error('Bug'))))
  await events.append([Cancelled(bookingOf('a')), Booked(bookingOf('a'))])
  await server.clock.advance(0)
  await next.stop()
  const old = await events.start(define())
  await events.append([Cancelled(bookingOf('b')), Booked(bookingOf('b'))])
  await until('it has named the remedy', () =>
    errors.some(error => /streams remove-type mail --type Cancelled/.test(error))
  )
  await t.rejects(
    server.run('streams', 'remove-type', 'mail', '--type', 'Other', '--yes'),
    /Nothing was changed/
  )
  await server.run('streams', 'remove-type', 'mail', '--type', 'Cancelled', '--yes')
  await old.reached()
  t.same(handled.sort(), ['a', 'b'])
})

t.test('an effect whose result cannot be stored is parked instead of being repeated', async t => {
  const { server, events } = await open(t)
  let runs = 0
  const run = () => Captured({ appointment: ++runs as never })
  await events.start(defineProcess('payments', { tag: 'appointment' }).effect(Booked, { run, failed() {} }))
  await events.append([Booked(bookingOf('a'))])
  await server.clock.advance('1d')
  t.equal(runs, 1)
  t.match(await server.run('streams', 'list', 'payments'), /by hand .*its outcome cannot be stored/)
})

t.test('an effect that hangs holds up only its own entity, and runs once', async t => {
  const { server, events, errors, typesOf } = await open(t)
  const [started, answered] = [gate(), gate()]
  const calls: string[] = []
  const running = await events.start(
    defineProcess('payments', { tag: 'appointment', segments: 1 })
      .effect(Booked, {
        async run({ appointment }, { signal }) {
          calls.push(appointment)
          started.open()
          if (appointment === 'slow') await answered.opened
          signal.throwIfAborted()
          return Captured({ appointment })
        },
        failed() {},
        timeout: '1h'
      })
      .on(Cancelled, (_, { id }) => Reminded({ appointment: id }))
  )
  const slow = await events.append([Booked(bookingOf('slow')), Cancelled(bookingOf('slow'))])
  await started.opened
  await running.reached((await events.append([Booked(bookingOf('other'))])).marker)
  t.same(await typesOf('other'), ['Booked', 'Captured'])
  await t.rejects(running.reached(slow.marker, { timeout: 300 }), /Event 0 is still being handled/)
  const reasons: string[] = []
  for (let timeout = 1; timeout <= 40; timeout++)
    await running.reached(slow.marker, { timeout }).catch(({ message }) => reasons.push(message))
  t.notMatch(reasons.join(), /Segment 0 is at/, 'whenever it times out, it does not blame the segment')
  t.match(await server.run('streams', 'list', 'payments'), /\n0 .* 0 +running *\n1 .* after 0/)
  t.notMatch(await server.run('streams'), /failing/)
  await t.rejects(server.run('streams', 'skip', 'payments', '--yes'), /not known to be stuck/)

  await server.run('streams', 'retry', 'payments')
  await running.reached((await events.append([Booked(bookingOf('third'))])).marker)
  answered.open()
  await server.clock.advance(0)
  t.same(await typesOf('slow'), ['Booked', 'Cancelled', 'Captured', 'Reminded'])
  t.same([calls, errors], [['slow', 'other', 'third'], []])
})

t.test('attempts that time out in the background count, and end in `failed`', async t => {
  const { server, events, typesOf } = await open(t)
  const attempts: number[] = []
  await events.start(
    defineProcess('payments', { tag: 'appointment' }).effect(Booked, {
      run: (_, { attempt }) => new Promise(() => attempts.push(attempt)),
      failed: ({ appointment }) => ChargeFailed({ appointment }),
      timeout: 1500,
      retry: { attempts: 3, delay: '1h' }
    })
  )
  await events.append([Booked(bookingOf('a'))])
  await server.clock.advance('1d')
  t.same(
    [attempts, await typesOf('a')],
    [
      [1, 2, 3],
      ['Booked', 'ChargeFailed']
    ]
  )
})

for (const order of [[], ['reset', 'mail', '--to', 'tail', '--yes']])
  t.test(
    `an effect that was running during an erasure stores no error text (${order[0] ?? 'undisturbed'})`,
    async t => {
      const { server, events } = await open(t)
      let refused = gate()
      const process = defineProcess('mail', { tag: 'appointment', retry: { delay: '1h' } }).effect(
        MailRequested,
        {
          run: ({ to }) => refused.opened.then(() => Promise.reject(new Error(`No mailbox ${to}`))),
          failed() {}
        }
      )
      const list = () => server.run('streams', 'list', 'mail')
      const runsInBackground = () =>
        until('it runs in the background', async () => /\d +running/.test(await list()))
      await events.start(process)
      await events.append([MailRequested({ appointment: 'a', to: 'ada@example.com' })])
      await runsInBackground()
      await events.erase({ appointment: 'a' }, [MailRequested, process])
      if (order.length > 0) await server.run('streams', ...order)
      await runsInBackground()
      refused.open()
      await server.clock.advance(0)
      t.match(await list(), /MailRequested .* 1 .*may quote erased data/)

      refused = gate()
      await server.run('streams', 'retry', 'mail')
      await runsInBackground()
      refused.open()
      await server.clock.advance(0)
      t.match(await list(), /No mailbox erased@example.invalid/, 'the next attempt does')
    }
  )

t.test('an erasure does not let a hanging effect keep its segment', async t => {
  const { events } = await open(t)
  const [started, erased, answered] = [gate(), gate(), gate()]
  const process = defineProcess('mail', { tag: 'appointment', segments: 1 })
    .on(Booked, async () => {
      started.open()
      await erased.opened
    })
    .effect(MailRequested, {
      run: ({ to }) => (to === 'hangs' ? answered.opened : undefined),
      failed() {},
      timeout: '1h'
    })
  const mail = (appointment: string) => MailRequested({ appointment, to: appointment })
  await events.append([mail('gone'), Booked(bookingOf('a')), mail('hangs')])
  const running = await events.start(process)
  await started.opened
  await events.erase({ appointment: 'gone' }, [MailRequested, process])
  erased.open()
  await t.resolves(running.reached((await events.append([mail('other')])).marker))
  answered.open()
})

t.test('an outcome that cannot be stored at the moment is kept, and the effect is not repeated', async t => {
  const { server, events, errors, typesOf } = await open(t)
  let runs = 0
  await events.append([Booked(bookingOf('a')), { type: 'Big', tags: { x: 'y' }, data: 'x'.repeat(2e6) }])
  await server.run('update-context', '-c', 'default', '-prop', 'storage.quota=1MB')
  await until('appends are refused', () =>
    events.append([Reminded({ appointment: 'x' })]).then(
      () => false,
      () => true
    )
  )
  const running = await events.start(
    defineProcess('payments', { tag: 'appointment' }).effect(Booked, {
      run({ appointment }) {
        runs++
        return Captured({ appointment })
      },
      failed() {}
    })
  )
  await until('storing has failed twice', () => errors.filter(error => /quota/.test(error)).length >= 2)
  await server.run('update-context', '-c', 'default', '-prop', 'storage.quota=')
  await running.reached()
  t.same([runs, await typesOf('a')], [1, ['Booked', 'Captured']])
})

/** Returns a process whose effect for the appointment `slow` lasts until `answered` is opened. */
function slowPayments() {
  const [started, answered] = [gate(), gate()]
  const calls: string[] = []
  const process = defineProcess('payments', { tag: 'appointment', segments: 1 }).effect(Booked, {
    async run({ appointment }, { signal }) {
      calls.push(appointment)
      started.open()
      if (appointment === 'slow') await answered.opened
      signal.throwIfAborted()
      return Captured({ appointment })
    },
    failed() {},
    timeout: '1h'
  })
  return { process, calls, started, answered }
}

for (const place of ['foreground', 'background'])
  t.test(`a stop hands the segments over, and lets an effect in the ${place} finish`, async t => {
    const { server, connect, events, errors, typesOf } = await open(t)
    const { process, calls, started, answered } = slowPayments()
    const leaving = await connect().events.start(process)
    const staying = await events.start(process)
    await events.append([Booked(bookingOf('slow'))])
    await started.opened
    const list = () => server.run('streams', 'list', 'payments')
    if (place === 'background') await until('it is parked', async () => /\d +running/.test(await list()))

    const stopped = leaving.stop()
    await t.resolves(staying.reached((await events.append([Booked(bookingOf('other'))])).marker))
    answered.open()
    await stopped
    t.same(await typesOf('slow'), ['Booked', 'Captured'])
    // The entity goes on because the end was reported, and not because the server has given up waiting.
    await t.resolves(staying.reached(undefined, { timeout: SILENCE_MS / 2 }))
    t.same([calls, errors], [['slow', 'other'], []])
  })

t.test('an effect that has just begun goes on when a new release takes its segment', async t => {
  const { connect, events, errors, typesOf } = await open(t)
  const { process, calls, started, answered } = slowPayments()
  await connect().events.start(process)
  await events.append([Booked(bookingOf('slow'))])
  await started.opened
  const next = await events.start(process.on(Cancelled, () => {}))
  await next.reached((await events.append([Booked(bookingOf('other'))])).marker)
  answered.open()
  await next.reached()
  t.same([calls, errors, await typesOf('slow')], [['slow', 'other'], [], ['Booked', 'Captured']])
})

t.test('an effect that fails during a stop is reported', async t => {
  const { events, errors } = await open(t)
  const [started, refused] = [gate(), gate()]
  const running = await events.start(
    defineProcess('payments', { tag: 'appointment' }).effect(Booked, {
      async run() {
        started.open()
        await refused.opened
        throw new Error('The provider is down')
      },
      failed() {}
    })
  )
  await events.append([Booked(bookingOf('a'))])
  await started.opened
  const stopped = running.stop()
  refused.open()
  await stopped
  t.match(errors, { length: 1, 0: /The provider is down/ })
})

t.test('a shutdown also waits for an effect in the background', async t => {
  const { server, events, connect, typesOf } = await open(t)
  let runs = 0
  const process = defineProcess('payments', { tag: 'appointment' }).effect(Booked, {
    async run({ appointment }, { signal }) {
      runs++
      await new Promise(resolve => signal.addEventListener('abort', resolve))
      return Captured({ appointment })
    },
    failed() {}
  })
  const leaving = connect()
  await leaving.events.start(process)
  await events.append([Booked(bookingOf('a'))])
  await until('it runs in the background', async () =>
    /\d +running/.test(await server.run('streams', 'list', 'payments'))
  )
  await leaving.close()
  t.same(await typesOf('a'), ['Booked', 'Captured'])
  await (await events.start(process)).reached()
  t.equal(runs, 1)
})

t.test('a shutdown waits for a running effect, and stores its result', async t => {
  const { events, connect, typesOf } = await open(t)
  const started = gate()
  const leaving = connect()
  await leaving.events.start(
    defineProcess('payments', { tag: 'appointment' }).effect(Booked, {
      async run({ appointment }, { signal }) {
        started.open()
        await new Promise(resolve => signal.addEventListener('abort', resolve))
        return [Captured({ appointment }), deadline(ReminderDue({ appointment }), { after: '1h' })]
      },
      failed() {}
    })
  )
  await events.append([Booked(bookingOf('a'))])
  await started.opened
  await leaving.close()
  t.same(await typesOf('a'), ['Booked', 'Captured'])
})
