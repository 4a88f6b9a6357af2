/** A clinic that charges for appointments, reminds of them, and offers cancelled slots to its waiting list. */
import type pg from 'pg'
import { z } from 'zod'
import {
  cancelDeadline,
  deadline,
  defineEvent,
  defineProcess,
  defineProjection,
  defineState,
  postgres,
  type RetryOptions
} from '../../../src/client/entry.js'

const ofAppointment = <Type extends string>(type: Type) =>
  defineEvent(type, {
    schema: z.object({ appointment: z.string() }),
    tags: ({ appointment }) => ({ appointment })
  })
const ofOffer = <Type extends string>(type: Type) =>
  defineEvent(type, {
    schema: z.object({ slot: z.string(), patient: z.string() }),
    tags: ({ slot }) => ({ slot })
  })
const booking = {
  schema: z.object({ appointment: z.string(), slot: z.string() }),
  tags: (tags: { appointment: string; slot: string }) => tags
}

export const Booked = defineEvent('Booked', booking)
export const Cancelled = defineEvent('Cancelled', booking)
export const ChargeRequested = ofAppointment('ChargeRequested')
export const Captured = ofAppointment('Captured')
export const ChargeFailed = ofAppointment('ChargeFailed')
export const RefundRequested = ofAppointment('RefundRequested')
export const Refunded = ofAppointment('Refunded')
export const RefundFailed = ofAppointment('RefundFailed')
export const ReminderDue = ofAppointment('ReminderDue')
export const Reminded = ofAppointment('Reminded')
export const Waitlisted = ofOffer('Waitlisted')
export const Offered = ofOffer('Offered')
export const OfferDue = ofOffer('OfferDue')
export const OfferExpired = ofOffer('OfferExpired')

const appointment = defineState('appointment', {
  tag: 'appointment',
  initial: { isCancelled: false, isPaid: false }
})
  .on(Cancelled, state => ({ ...state, isCancelled: true }))
  .on(Captured, state => ({ ...state, isPaid: true }))
  .on(RefundRequested, state => ({ ...state, isPaid: false }))

const waitlist = defineState('waitlist', { tag: 'slot', initial: [] as string[] })
  .on(Waitlisted, (patients, { patient }) => [...patients, patient])
  .on(Offered, (patients, { patient }) => patients.filter(each => each !== patient))

export interface Providers {
  call(action: 'charge' | 'refund' | 'mail', appointment: string, idempotencyKey: string): unknown
}

export function defineClinic(providers: Providers, times: { waitMs: number; retry?: RetryOptions }) {
  const { waitMs: after, retry } = times
  const payments = defineProcess('payments', { tag: 'appointment', state: appointment, retry })
    .on(Booked, (_, { id, state }) => (state.isCancelled ? [] : ChargeRequested({ appointment: id })))
    .effect(ChargeRequested, {
      async run(data, { id, idempotencyKey }) {
        await providers.call('charge', id, idempotencyKey)
        return Captured(data)
      },
      failed: data => ChargeFailed(data)
    })
    .on([Cancelled, Captured], (_, { id, state }) =>
      state.isCancelled && state.isPaid ? RefundRequested({ appointment: id }) : []
    )
    .effect(RefundRequested, {
      async run(data, { id, idempotencyKey }) {
        await providers.call('refund', id, idempotencyKey)
        return Refunded(data)
      },
      failed: data => RefundFailed(data),
      retry: { attempts: Number.POSITIVE_INFINITY }
    })

  const reminders = defineProcess('reminders', { tag: 'appointment', segments: 1, retry })
    .on(Booked, (_, { id }) => deadline(ReminderDue({ appointment: id }), { after }))
    .on(Cancelled, () => cancelDeadline(ReminderDue))
    .effect(ReminderDue, {
      async run(data, { id, idempotencyKey }) {
        await providers.call('mail', id, idempotencyKey)
        return Reminded(data)
      },
      failed() {},
      retry: { attempts: 1000 },
      timeout: '1h'
    })

  const offerTo = (slot: string, [patient]: string[]) =>
    patient === undefined
      ? []
      : [Offered({ slot, patient }), deadline(OfferDue({ slot, patient }), { after })]
  const offers = defineProcess('offers', { tag: 'slot', state: waitlist, retry })
    .on(Cancelled, (_, { id, state }) => offerTo(id, state))
    .on(OfferDue, (data, { id, state }) => [OfferExpired(data), ...offerTo(id, state)])

  return { payments, reminders, offers }
}

/** Counts the payments that the clinic holds for each appointment. */
export function defineBalances(pool: pg.Pool) {
  return defineProjection('balances', {
    store: postgres(pool),
    segments: 2,
    policy: { tag: 'appointment' },
    setup: db => db.query('CREATE TABLE balances (appointment text PRIMARY KEY, paid integer)')
  }).on([Captured, Refunded], ({ appointment }, { event, transaction }) =>
    transaction.query(
      'INSERT INTO balances VALUES ($1, $2) ON CONFLICT (appointment) DO UPDATE SET paid = balances.paid + $2',
      [appointment, event.type === Captured.type ? 1 : -1]
    )
  )
}
