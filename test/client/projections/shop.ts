/** Takes orders over HTTP until standard input ends. Arguments: its port, the URL of the database, and the servers. */
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { json } from 'node:stream/consumers'
import pg from 'pg'
import { connect, Rejection } from '../../../src/client/entry.js'
import { bought, defineSales, LIMITS, Order, OrderPlaced, sold } from './shop-model.js'

const [port, connectionString, ...servers] = process.argv.slice(2)
let fault = ''
createInterface(process.stdin)
  .on('line', line => (fault = line))
  .on('close', () => process.exit())

/** Sends a signal to this process, if a line on standard input has named this place. */
function failAt(place: string, signal: NodeJS.Signals): void {
  if (fault !== place) return
  fault = ''
  console.log(place)
  process.kill(process.pid, signal)
}

const { events } = await connect({ servers, context: 'default' })
await events.start(defineSales(new pg.Pool({ connectionString }), () => failAt('projecting', 'SIGSTOP')))

async function place(order: Order): Promise<void> {
  await events.decide(
    { sku: sold(order.sku), customer: bought(order.customer) },
    totals => {
      for (const rule of ['sku', 'customer'] as const)
        if (totals[rule] + order.quantity > LIMITS[rule]) throw new Rejection(rule)
      return [OrderPlaced(order)]
    },
    { idempotencyKey: order.order }
  )
  failAt('responding', 'SIGKILL')
}

createServer((request, response) =>
  json(request)
    .then(body => place(Order.parse(body)))
    .then(
      () => 'placed',
      error => (error instanceof Rejection ? error.code : '')
    )
    .then(outcome => response.end(outcome))
).listen(Number(port), '127.0.0.1', () => console.log('ready'))
