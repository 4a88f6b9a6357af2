import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import { connect } from '../../../src/client/entry.js'
import { DCB_CONTEXT } from '../../cluster/processes/raft-processes.js'
import { until } from '../../support/until.js'
import { BOOKED_TYPES } from '../box-office.js'
import type { Attempt, Outcome } from './callers.js'
import type { Deployment } from './deployment.js'

interface Booked {
  readonly show: string
  readonly guest: string
  readonly attempt: string
  readonly seat: number
  readonly handlerPid: number
}

/** As in Shows.java. */
const SEATS = 5
const SETTLE_MS = 30_000

/** Compares what the callers were told with the events, and the events with the deadlines and the read model. */
export async function checkHistory(
  t: Test,
  deployment: Deployment,
  attempts: readonly Attempt[]
): Promise<void> {
  const { bookings } = await readEvents(deployment)
  const shows = Map.groupBy(bookings, ({ show }) => show)
  const guests = Map.groupBy(bookings, ({ guest }) => guest)
  const stored = new Set(bookings.map(({ attempt }) => attempt))
  const told = (outcome: Outcome) => attempts.filter(attempt => attempt.outcome === outcome)
  const none = (violations: readonly object[], claim: string) =>
    t.same(violations.slice(0, 5).map(describe), [], claim)

  none(
    [...shows.values()].filter(seats => seats.length > SEATS || seats.some(({ seat }, i) => seat !== i + 1)),
    'no show is overbooked, and each booking has seen all earlier ones'
  )
  none(
    told('sold-out').filter(({ show, guest }) => shows.get(show)?.length !== SEATS || guests.has(guest)),
    'only guests without a seat are turned away, and only from full shows'
  )
  none(
    [...guests.values()].filter(({ length }) => length > 1),
    'no request takes effect twice'
  )
  none(
    [
      ...told('booked').filter(({ id }) => !stored.has(id)),
      ...told('duplicate').filter(({ guest }) => !guests.has(guest))
    ],
    'no acknowledged request is lost'
  )
  none(
    told('conflict').filter(({ id }) => stored.has(id)),
    'an attempt that is reported as a conflict has no events'
  )
  none(
    told('unknown').filter(({ response }) => response === 'failed to respond'),
    'every attempt ends'
  )

  const due = attempts.filter(({ id, wantsReminder }) => wantsReminder && stored.has(id))
  await eventuallyNone(t, 'no deadline is lost', async () => {
    const { reminded } = await readEvents(deployment)
    return due.map(({ guest }) => guest).filter(guest => !reminded.has(guest))
  })
  await eventuallyNone(t, 'the read model equals a fold of the events', () => wrongGuestLists(deployment))

  // Without these, the checks above would prove little.
  const outcomes = Map.groupBy(attempts, ({ outcome }) => outcome!)
  t.equal(outcomes.size, 5, 'the callers have seen every outcome')
  t.ok(
    [...shows.values()].some(seats => new Set(seats.map(({ handlerPid }) => handlerPid)).size > 1),
    'both instances have booked seats of the same show'
  )
  const counts = [...outcomes].map(([outcome, { length }]) => `${length} ${outcome}`).join(', ')
  t.comment(
    `${counts}; ${told('unknown').filter(({ id }) => stored.has(id)).length} of the unknown were stored`
  )
}

async function wrongGuestLists(deployment: Deployment): Promise<object[]> {
  const shows = Map.groupBy((await readEvents(deployment)).bookings, ({ show }) => show)
  const { rows } = await deployment.database.query<{ show: string; guests: string[] }>('TABLE guest_lists')
  const lists = new Map(rows.map(({ show, guests }) => [show, guests]))
  return [...new Set([...shows.keys(), ...lists.keys()])]
    .map(show => ({ show, listed: lists.get(show), booked: shows.get(show)?.map(({ guest }) => guest) }))
    .filter(({ listed, booked }) => !isDeepStrictEqual(listed, booked))
}

async function readEvents({ cluster }: Deployment) {
  const servers = cluster.nodes.map(node => node.grpcAddress)
  const client = await connect({ servers, context: DCB_CONTEXT })
  try {
    const bookings: Booked[] = []
    const reminded = new Set<string>()
    const head = await client.events.head()
    for await (const { type, data, position } of client.events.stream()) {
      if (BOOKED_TYPES.includes(type)) bookings.push(data as Booked)
      else reminded.add((data as { guest: string }).guest)
      if (position === head - 1) break
    }
    return { bookings, reminded }
  } finally {
    await client.close()
  }
}

/** Waits until `find` returns no violations, and otherwise fails with the first of them. */
async function eventuallyNone(t: Test, claim: string, find: () => Promise<unknown[]>): Promise<void> {
  await until(claim, async () => (await find()).length === 0, SETTLE_MS).catch(() => {})
  t.same((await find()).slice(0, 5), [], claim)
}

function describe(violation: object): string {
  return JSON.stringify(violation, (key, value) => (key === 'instance' ? value.name : value))
}
