import t from 'tap'
import { z } from 'zod'
import {
  command,
  deadline,
  defineEvent,
  defineProcess,
  defineState,
  given,
  Rejection
} from '../../../src/client/entry.js'
import * as clinic from './clinic-model.js'

const { Booked, Cancelled, Captured, ChargeFailed, ChargeRequested, Refunded, RefundRequested } = clinic
const { OfferDue, OfferExpired, Offered, Reminded, ReminderDue, Waitlisted } = clinic
const a = { appointment: 'a' }
const booking = { ...a, slot: 's' }

function open(call: clinic.Providers['call'] = () => {}) {
  return clinic.defineClinic({ call }, { waitMs: 900_000 })
}

t.test(
  'the result of an effect comes back as an event, and a compensation is an ordinary handler',
  async () => {
    const { payments } = open()
    await given().when(payments, Booked(booking)).thenAppends(ChargeRequested(a), Captured(a))
    await given(Booked(booking))
      .when(payments, Cancelled(booking))
      .thenAppends(RefundRequested(a), Refunded(a))
    await given()
      .when(payments, [Booked(booking), Cancelled(booking)])
      .thenAppends()
  }
)

t.test('an effect is retried with the same key, until it succeeds or has failed for good', async t => {
  const keys: string[] = []
  const { payments } = open((_action, _appointment, key) =>
    Promise.reject(new Error(`Down ${keys.push(key)}`))
  )
  await given().when(payments, Booked(booking), '5m').thenAppends(ChargeRequested(a))
  t.same([keys.length, new Set(keys).size], [9, 1])
  t.match(keys[0], /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/)
  await given(Booked(booking), '5m').when(payments, '5m').thenAppends(ChargeFailed(a))
  const declined = open(() => Promise.reject(new Rejection('DECLINED'))).payments
  await given().when(declined, Booked(booking)).thenAppends(ChargeRequested(a), ChargeFailed(a))
})

t.test('an effect that hangs fails at its timeout, and its signal is aborted', async t => {
  const process = defineProcess('slow', { tag: 'appointment' }).effect(ChargeRequested, {
    run: (_, { signal }) => new Promise(() => signal.addEventListener('abort', () => t.pass('aborted'))),
    failed: (data, { error }) =>
      t.match(`${error}`, /did not finish within 1 ms/) ? ChargeFailed(data) : [],
    retry: { attempts: 1 },
    timeout: 1
  })
  await given().when(process, ChargeRequested(a)).thenAppends(ChargeFailed(a))
  t.equal(t.count, 2)
})

t.test('advancing the clock fires chained deadlines', async () => {
  const offers = ['x', 'y', 'z', 'late'].map(patient => ({ slot: 's', patient }))
  const expiries = offers
    .slice(0, 3)
    .flatMap((offer, i) => [OfferDue(offer), OfferExpired(offer), Offered(offers[i + 1]!)])
  await given(...offers.map(Waitlisted), Cancelled(booking))
    .when(open().offers, '45m')
    .thenAppends(...expiries)
})

t.test('a deadline can be replaced and cancelled', async () => {
  const { reminders } = open()
  await given(Booked(booking), '10m', Booked(booking)).when(reminders, '14m').thenAppends()
  await given(Booked(booking), '10m', Booked(booking))
    .when(reminders, '15m')
    .thenAppends(ReminderDue(a), Reminded(a))
  await given(Booked(booking)).when(reminders, Cancelled(booking), '1d').thenAppends()
})

t.test('a handler can read further states, issue commands, and serve each entity of an event', async () => {
  const Moved = defineEvent('Moved', { schema: z.array(z.string()), tags: slot => ({ slot }) })
  const waiting = defineState('waiting', { tag: [], initial: 0 }).on(Waitlisted, count => count + 1)
  const process = defineProcess('notices', { tag: 'slot' }).on(
    Moved,
    () => ({ count: waiting({}) }),
    (_, { id, states }) => command({ type: 'Notify', data: `${id} ${states.count}` })
  )
  await given(Waitlisted({ slot: 's', patient: 'x' }))
    .when(process, Moved(['s', 't']))
    .thenDispatches({ type: 'Notify', data: 's 1' }, { type: 'Notify', data: 't 1' })
})

t.test('an event that copies the metadata of a deadline is not taken for it', async () => {
  const process = defineProcess('monthly', { tag: 'appointment' })
    .on(ReminderDue, (data, { event }) => [
      { ...ChargeRequested(data), metadata: event.metadata },
      deadline(ReminderDue(data), { after: '30d' })
    ])
    .effect(ChargeRequested, { run: data => Captured(data), failed() {} })
  await given(ReminderDue(a))
    .when(process, '30d')
    .thenAppends(ReminderDue(a), ChargeRequested(a), Captured(a))
})

t.test('an effect can read another entity, which the state of the process cannot be', async t => {
  const waiting = defineState('waiting', { tag: 'slot', initial: 0 }).on(Waitlisted, count => count + 1)
  t.throws(() => defineProcess('p', { tag: 'appointment', state: waiting }), /its state has slot/)
  const process = defineProcess('p', { tag: 'appointment' }).effect(Booked, {
    states: ({ slot }) => ({ count: waiting(slot) }),
    run: (_, { states }) => command({ type: 'Notify', data: states.count + 1 }),
    failed() {}
  })
  await given(Waitlisted({ slot: 's', patient: 'x' }))
    .when(process, Booked(booking))
    .thenDispatches({ type: 'Notify', data: 2 })
})

t.test('mistakes are explained', async t => {
  const empty = () => defineProcess('p', { tag: 'appointment' })
  const run = (handle: () => unknown) =>
    given()
      .when(empty().on(Booked, handle as never), Booked(booking))
      .thenAppends()
  await t.rejects(
    run(() => ({ type: 'Plain' })),
    /an event that a definition has created/
  )
  await t.rejects(
    run(() => deadline(ReminderDue({ appointment: 'b' }), { after: 1 })),
    /tag appointment of the deadline/
  )
  await t.rejects(
    run(() => deadline(ReminderDue(a), { at: 1_800_000_000 })),
    /multiply seconds/
  )
  await t.rejects(
    run(() => command({ type: 'Upload', data: Buffer.of(1) })),
    /CommandIssued/
  )
  await t.rejects(
    run(() => ChargeRequested(a)),
    { name: 'AssertionError' }
  )
  const Mailed = defineEvent('Mailed', {
    schema: z.object({ appointment: z.string(), email: z.string() }),
    tags: ({ appointment }) => ({ appointment }),
    personal: { appointment: ['email'] }
  })
  t.throws(() => deadline(Mailed({ ...a, email: 'a@example.com' }), { after: 1 }), /has personal fields/)
  const buggy = empty().effect(Booked, { run: () => Object(undefined).missing(), failed() {} })
  await t.rejects(given().when(buggy, Booked(booking)).thenAppends(), /is not a function/)
  await t.rejects(given().when(empty()).thenAppends(), /has no handler/)
  t.throws(() => defineProcess('p', { tag: 'appointment', retry: { maxDelay: '8d' } }), /retry.maxDelay/)
  t.throws(() => empty().effect(Booked, { run() {} } as never), /failed must be a function/)
})

t.test('an outage of fetch is a failed attempt, although it is a TypeError', async t => {
  const process = defineProcess('p', { tag: 'appointment' }).effect(Booked, {
    // Port 1 is among those that fetch refuses to connect to.
    run: async () => void (await fetch('http://127.0.0.1:1')),
    failed: () => ChargeFailed(a)
  })
  await t.resolves(given().when(process, Booked(booking), '1h').thenAppends(ChargeFailed(a)))
})

t.test('a process that never comes to rest fails the test', async t => {
  const endless = defineProcess('p', { tag: 'appointment' }).on(Captured, data => Captured(data))
  await t.rejects(given().when(endless, Captured(a)).thenAppends(), /still busy/)
})
