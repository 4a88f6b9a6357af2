import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { connect, type EventReader } from '../../../src/client/entry.js'
import { ClientProgram } from '../../support/client-program.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { until } from '../../support/until.js'
import { needsPostgres, startDatabase } from '../projections/postgres-server.js'
import { collect, range } from '../support/helpers.js'
import * as clinic from './clinic-model.js'

const NODES = ['node-1', 'node-2', 'node-3']
const CLINIC = fileURLToPath(new URL('clinic.js', import.meta.url))
const ROUNDS = process.env.CI_FULL === '1' ? 10 : 3
const BOOKINGS_PER_STEP = 10
const DEADLINE_MS = 120_000
const BAD_MAILBOX = 'a0'
/** Each attempt to reach it takes the whole timeout, and all reminders share one segment. */
const HANGING_MAILBOX = 'a2'
/** It is more than an attempt may take before it goes on in the background. */
const SLOW_RESPONSE_MS = 1500

/** Starts a provider that honours idempotency keys. It fails one call in four, half of them after it has done the work, and is slow in some. */
async function startProviders(t: Test) {
  const done = new Map<string, string>()
  let onCharge: ((pid: number) => void) | undefined
  const server = createServer(({ url = '' }, response) => {
    const [, action, appointment, key, pid] = url.split('/')
    if (action === 'mail' && appointment === HANGING_MAILBOX) return
    const luck = action === 'mail' && appointment === BAD_MAILBOX ? 0 : randomInt(8)
    if (luck > 0) done.set(key!, `${action} ${appointment}`)
    if (luck > 0 && action === 'charge') onCharge?.(Number(pid))
    setTimeout(
      () => response.writeHead(luck > 1 ? 200 : 503).end(),
      randomInt(10) === 0 ? SLOW_RESPONSE_MS : 0
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** Returns the appointments for which an action was carried out, once for each time. */
    carriedOut: (action: string) =>
      [...done.values()].flatMap(each => (each.startsWith(action) ? each.split(' ')[1]! : [])).sort(),
    /** Kills the next instance whose charge is carried out, before it gets the response. Resolves with its process id. */
    killOnCharge: () =>
      new Promise<number>(resolve => {
        onCharge = pid => {
          onCharge = undefined
          process.kill(pid, 'SIGKILL')
          resolve(pid)
        }
      })
  }
}

t.test(
  'a clinic loses and repeats nothing while nodes, instances and its database are killed',
  needsPostgres,
  async t => {
    const cluster = new ClusterProcesses()
    t.teardown(() => cluster.remove())
    const [database, providers] = await Promise.all([
      startDatabase(t),
      startProviders(t),
      ...NODES.map(name => cluster.start(name))
    ])
    await cluster.succeed('node-1', 'init-cluster', '--dcb')
    const { internal } = await cluster.ports('node-1')
    for (const name of NODES.slice(1))
      await cluster.succeed(name, 'register-node', '-h', 'localhost', '-p', `${internal}`)
    await cluster.formed(NODES)
    const servers = NODES.map(name => cluster.server(name).address)
    const client = await connect({ servers, context: 'default', retryTimeoutMs: DEADLINE_MS, onError() {} })
    t.teardown(() => client.close())
    const { events } = client

    const instances: ClientProgram[] = []
    t.teardown(() => instances.forEach(instance => void instance.kill()))
    const startInstance = () => {
      instances.push(new ClientProgram([process.execPath, CLINIC, providers.url, database.url, ...servers]))
      return instances.at(-1)!.printed('ready', 1, DEADLINE_MS)
    }
    await Promise.all([startInstance(), startInstance()])

    const booked: string[] = []
    const cancelled: string[] = []
    const bookingOf = (appointment: string) => ({ appointment, slot: `slot-${appointment}` })
    /** Books some appointments, each with two patients on its waiting list, and cancels every third of those from the step before. */
    async function step() {
      for (const [i, appointment] of booked.slice(-BOOKINGS_PER_STEP).entries())
        if (i % 3 === 1) {
          await events.append([clinic.Cancelled(bookingOf(appointment))])
          cancelled.push(appointment)
        }
      for (const _ of range(BOOKINGS_PER_STEP)) {
        const booking = bookingOf(`a${booked.length}`)
        const waiting = ['x', 'y'].map(patient => clinic.Waitlisted({ slot: booking.slot, patient }))
        await events.append([clinic.Booked(booking), ...waiting])
        booked.push(booking.appointment)
      }
    }

    for (const _ of range(ROUNDS)) {
      await Promise.all([providers.killOnCharge(), step()])
      await Promise.all([startInstance(), step()])
      const { leader } = (await cluster.contexts('node-1')).find(({ context }) => context === 'default')!
      await Promise.all([cluster.kill(leader!), step()])
      await Promise.all([cluster.start(leader!), database.server.kill(), step()])
      await Promise.all([cluster.formed(NODES), database.restart()])
    }

    const stored = async (type: EventReader<{ appointment?: string; slot?: string }>) =>
      (await collect(events.source([{ types: [type] }])))
        .map(({ data }) => data.appointment ?? data.slot!)
        .sort()
    const kept = booked.filter(appointment => !cancelled.includes(appointment)).sort()
    const reachable = kept.filter(appointment => ![BAD_MAILBOX, HANGING_MAILBOX].includes(appointment))
    const isSettled = async () => {
      const reminded = await stored(clinic.Reminded)
      return (
        [...reachable, ...providers.carriedOut('mail')].every(each => reminded.includes(each)) &&
        (await stored(clinic.OfferExpired)).length >= 2 * cancelled.length
      )
    }
    await until('every offer has expired, and everybody else has been reminded', isSettled, DEADLINE_MS)
    const { payments } = clinic.defineClinic({ call() {} }, { waitMs: 0 })
    for (let head = -1; head !== (await events.head());) {
      head = await events.head()
      for (const definition of [payments, clinic.defineBalances(database.pool)])
        await events.reached(definition, undefined, { timeout: DEADLINE_MS })
    }

    const captured = await stored(clinic.Captured)
    const refunded = await stored(clinic.Refunded)
    t.same(providers.carriedOut('charge'), captured, `each of ${captured.length} charges is stored once`)
    t.same(providers.carriedOut('refund'), refunded, `each of ${refunded.length} refunds is stored once`)
    t.same(
      captured,
      [...kept, ...refunded].sort(),
      'each appointment is paid once, or refunded if it was cancelled'
    )
    t.ok(refunded.length > 0 && refunded.every(appointment => cancelled.includes(appointment)))
    t.same(await stored(clinic.OfferExpired), await stored(clinic.Offered), 'each offer expires once')
    t.same(providers.carriedOut('mail'), await stored(clinic.Reminded), 'each reminder is sent once')
    const { rows } = await database.pool.query('SELECT appointment, paid FROM balances WHERE paid <> 0')
    t.same(
      rows.map(({ appointment, paid }) => `${appointment} ${paid}`).sort(),
      kept.map(each => `${each} 1`).sort()
    )
  }
)
