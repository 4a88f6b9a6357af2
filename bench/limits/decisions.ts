import { randomUUID } from 'node:crypto'
import { z } from 'zod'
import { type Client, connect, defineEvent, defineState, type State } from '../../src/client/entry.js'
import { ServerProcess } from '../../test/support/server-process.js'
import { closedLoop, type Load } from '../measuring/load.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'

const RATE_RATIO_MIN = 0.85
const COST_RATIO_MAX = 2
const SHORT_EVENTS = 10
const LONG_EVENTS = 50_000
const BATCH_EVENTS = 1000

const schema = z.object({ sku: z.string(), customer: z.string(), quantity: z.number() })
type Order = z.infer<typeof schema>
const Ordered = defineEvent('Ordered', { schema, tags: ({ sku, customer }) => ({ sku, customer }) })
const total = (tag: 'sku' | 'customer', snapshot?: { version: number }) =>
  defineState(tag, { tag, initial: 0, snapshot }).on(Ordered, (sum, { quantity }) => sum + quantity)
const sold = total('sku')
const soldWithSnapshot = total('sku', { version: 1 })
const bought = total('customer')

/** Compares `decide` with a hand-written `source` and `append`, and a long entity with short ones. */
export async function decisions(run: Run): Promise<void> {
  const server = await ServerProcess.start({ properties: { 'axoniq.axonserver.standalone-dcb': 'true' } })
  const client = await connect({ servers: [server.address] })
  const { events } = client
  /** Returns the rate of the second operation relative to the first. */
  const compare = async (title: string, inFlight: number, operations: Record<string, Load['operation']>) => {
    const subjects = Object.entries(operations).map(([name, operation]) => ({
      name,
      measure: (seconds: number) => closedLoop({ inFlight, operation, pids: [server.pid] }, seconds)
    }))
    const [first, second] = await run.compare(`${title}, ${inFlight} in flight`, subjects, { rounds: 9 })
    return ratioOf(second!, first!, 'perSecond')
  }
  const decide = (states: Record<string, State<number>>, order: Order) =>
    events.decide(states, () => [Ordered(order)])
  try {
    for (const inFlight of [1, 64]) {
      const one = await compare('one state', inFlight, {
        'by hand': onShortEntities(order => byHand(client, ['sku'], order)),
        decide: onShortEntities(order => decide({ sold: sold(order.sku) }, order))
      })
      run.atLeast('rate relative to the low-level calls', one, RATE_RATIO_MIN)
      const two = await compare('two states, one with snapshots', inFlight, {
        'by hand': onShortEntities(order => byHand(client, ['sku', 'customer'], order)),
        decide: onShortEntities(order =>
          decide({ sold: soldWithSnapshot(order.sku), bought: bought(order.customer) }, order)
        )
      })
      run.atLeast('rate relative to the low-level calls', two, RATE_RATIO_MIN)
    }

    const long = { sku: 'long', customer: 'long', quantity: 1 }
    for (let count = 0; count < LONG_EVENTS; count += BATCH_EVENTS)
      await events.append(Array.from({ length: BATCH_EVENTS }, () => Ordered(long)))
    const withSnapshot = (order: Order) => decide({ sold: soldWithSnapshot(order.sku) }, order)
    await withSnapshot(long)
    const cost = await compare('length of the history', 1, {
      '50,000 events': () => withSnapshot(long),
      'ten events': onShortEntities(withSnapshot)
    })
    run.atMost('cost of the long entity relative to a short one', cost, COST_RATIO_MAX)
  } finally {
    await client.close()
    await server.remove()
  }
}

/**
 * Gives each loop its own products and customers, and replaces them so that they have `SHORT_EVENTS` on average. Each customer orders each
 * product once, so the two states of a decision have different events.
 */
function onShortEntities(place: (order: Order) => Promise<unknown>): Load['operation'] {
  const prefix = randomUUID()
  const side = 2 * SHORT_EVENTS + 1
  const counts: number[] = []
  return loop => {
    const count = counts[loop] ?? 0
    counts[loop] = count + 1
    const sku = `${prefix}/${loop}/${Math.floor(count / side)}`
    const customer = `${prefix}/${loop}/${Math.floor(count / side ** 2)}/${count % side}`
    return place({ sku, customer, quantity: 1 })
  }
}

async function byHand({ events }: Client, keys: readonly ('sku' | 'customer')[], order: Order) {
  const criteria = keys.map(key => ({ types: ['Ordered'], tags: { [key]: order[key] } }))
  const sums = { sku: 0, customer: 0 }
  const history = events.source(criteria)
  for await (const event of history) {
    const data = event.data as Order
    for (const key of keys) if (data[key] === order[key]) sums[key] += data.quantity
  }
  const tags = { sku: order.sku, customer: order.customer }
  await events.append([{ type: 'Ordered', data: order, tags }], {
    condition: { criteria, marker: history.marker }
  })
  return sums
}
