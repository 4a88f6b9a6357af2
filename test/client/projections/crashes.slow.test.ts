import { randomInt } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { connect } from '../../../src/client/entry.js'
import { ClientProgram } from '../../support/client-program.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { freePorts } from '../../support/free-ports.js'
import { until } from '../../support/until.js'
import { collect, range } from '../support/helpers.js'
import { needsPostgres, startDatabase } from './postgres-server.js'
import { defineSales, LIMITS, type Order } from './shop-model.js'

const NODES = ['node-1', 'node-2', 'node-3']
const SHOP = fileURLToPath(new URL('shop.js', import.meta.url))
const ROUNDS = process.env.CI_FULL === '1' ? 10 : 2
const DEADLINE_MS = 60_000

t.test('a shop stays exact while nodes, instances and its database are killed', needsPostgres, async t => {
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  const [database] = await Promise.all([startDatabase(t), ...NODES.map(name => cluster.start(name))])
  await cluster.succeed('node-1', 'init-cluster', '--dcb')
  const { internal } = await cluster.ports('node-1')
  for (const name of NODES.slice(1))
    await cluster.succeed(name, 'register-node', '-h', 'localhost', '-p', `${internal}`)
  await cluster.formed(NODES)
  const servers = NODES.map(name => cluster.server(name).address)
  const client = await connect<{ events: { OrderPlaced: Order } }>({
    servers,
    context: 'default',
    onError() {}
  })
  t.teardown(() => client.close())
  const caughtUp = () =>
    client.events.reached(defineSales(database.pool), undefined, { timeout: DEADLINE_MS })

  const ports = await freePorts(2)
  const shops: ClientProgram[] = []
  let isStopped = false
  t.teardown(() => {
    isStopped = true
    for (const shop of shops) shop.kill()
  })
  const startShop = (i: number) => {
    shops[i] = new ClientProgram([process.execPath, SHOP, `${ports[i]}`, database.url, ...servers])
    return shops[i].printed('ready', 1, DEADLINE_MS)
  }
  const failAt = (i: number, place: string) => {
    shops[i]!.send(place)
    return shops[i]!.printed(place, 1, DEADLINE_MS)
  }
  await Promise.all([0, 1].map(startShop))

  const outcomes = new Map<string, string>()
  let orders = 0
  const buy = async () => {
    for (; !isStopped; await setTimeout(randomInt(50))) {
      // Articles and customers change over time, each after enough orders to reach its limit.
      const generation = Math.floor(orders / 60)
      const order = `order-${orders++}`
      const body = JSON.stringify({
        order,
        sku: `${generation}-${randomInt(4)}`,
        customer: `${generation}-${randomInt(6)}`,
        quantity: randomInt(1, 4)
      })
      await until(`${order} has an outcome`, async () => {
        const request = { method: 'POST', body, signal: AbortSignal.timeout(2000) }
        const outcome = await fetch(`http://127.0.0.1:${ports[randomInt(2)]}`, request)
          .then(response => response.text())
          .catch(() => '')
        outcomes.set(order, outcome)
        return outcome !== ''
      })
    }
  }
  const buying = Promise.all(range(6).map(buy))
  const moreOrders = (target = orders + 50) => until('orders are being taken', () => orders >= target)

  for (const round of range(ROUNDS)) {
    const victim = round % 2
    await moreOrders()
    // An instance freezes within a transaction, and continues it after the other has taken over.
    const { leader } = (await cluster.contexts('node-1')).find(({ context }) => context === 'default')!
    await failAt(victim, 'projecting')
    await cluster.kill(leader!)
    await caughtUp()
    shops[victim]!.kill('SIGCONT')
    await Promise.all([cluster.start(leader!), moreOrders()])
    await cluster.formed(NODES)
    // An order is stored, and its customer gets no response.
    await failAt(victim, 'responding')
    await database.server.kill()
    await moreOrders()
    await database.restart()
    await startShop(victim)
  }
  isStopped = true
  await buying
  await caughtUp()

  const stored = (await collect(client.events.source('all'))).map(({ data }) => data)
  const placed = [...outcomes.keys()].filter(order => outcomes.get(order) === 'placed')
  t.strictSame(
    stored.map(({ order }) => order).sort(),
    placed.sort(),
    `each of ${placed.length} accepted orders is stored once, and no other`
  )
  for (const rule of ['sku', 'customer'] as const) {
    const totals = new Map<string, number>()
    for (const order of stored) totals.set(order[rule], (totals.get(order[rule]) ?? 0) + order.quantity)
    t.ok(Math.max(...totals.values()) <= LIMITS[rule], `no ${rule} exceeds its limit`)
    t.ok([...outcomes.values()].includes(rule), 'although some orders would have')
  }
  const folded: Record<string, string[]> = {}
  for (const { sku, order } of stored) folded[sku] = [...(folded[sku] ?? []), order]
  const { rows } = await database.pool.query('SELECT * FROM sales')
  t.strictSame(
    Object.fromEntries(rows.map(({ sku, orders }) => [sku, orders])),
    folded,
    'the read model equals a fold of the events'
  )
  for (const shop of shops)
    t.match(await shop.end(DEADLINE_MS), { code: 0 }, 'no instance has crashed by itself')
})
