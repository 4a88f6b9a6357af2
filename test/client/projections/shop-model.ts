import type pg from 'pg'
import { z } from 'zod'
import { defineEvent, defineProjection, defineState, postgres } from '../../../src/client/entry.js'

export const Order = z.object({
  order: z.string(),
  sku: z.string(),
  customer: z.string(),
  quantity: z.number()
})
export type Order = z.infer<typeof Order>
export const OrderPlaced = defineEvent('OrderPlaced', {
  schema: Order,
  tags: ({ sku, customer }) => ({ sku, customer })
})

/** The rules: how much there is of each article, and how much each customer may buy. */
export const LIMITS = { sku: 24, customer: 16 }

const total = (tag: keyof typeof LIMITS) =>
  defineState(tag, { tag, initial: 0, snapshot: { version: 1, every: 3 } }).on(
    OrderPlaced,
    (sum, { quantity }) => sum + quantity
  )
export const sold = total('sku')
export const bought = total('customer')

/** Lists the orders of each article, so a lost, repeated or reordered event shows. So does a parked one, since any failure would park. */
export function defineSales(pool: pg.Pool, beforeEvent = () => {}) {
  return defineProjection('sales', {
    store: postgres(pool),
    segments: 4,
    policy: { tag: 'sku' },
    parkWhen: () => true,
    setup: client => client.query('CREATE TABLE sales (sku text PRIMARY KEY, orders text[])')
  }).on(OrderPlaced, ({ sku, order }, { transaction }) => {
    beforeEvent()
    return transaction.query(
      'INSERT INTO sales VALUES ($1, $2) ON CONFLICT (sku) DO UPDATE SET orders = sales.orders || $2',
      [sku, [order]]
    )
  })
}
