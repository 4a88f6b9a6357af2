// One small application, written three times. It decides on a transfer by folding the earlier ones of an account.
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import pg from 'pg'
import { z } from 'zod'
import { type ConnectOptions, connect, defineEvent, defineState } from '../../src/client/entry.js'
import type { Run } from '../measuring/run.js'
import { EVENT_TYPE, TRANSFER } from './sample-event.js'
import { expectCount } from './system.js'

const POOL_SIZE = 32
const EMMETT = '@event-driven-io/emmett'
const require = createRequire(import.meta.url)

const schema = z.object({
  amount: z.number(),
  currency: z.string(),
  from: z.string(),
  to: z.string(),
  description: z.string(),
  bookedAt: z.string()
})
type Transfer = z.infer<typeof schema>

export interface Application {
  /** Reads an account, which must have exactly this many transfers, and stores another unless the account has changed meanwhile. */
  transfer(account: string, transfers: number): Promise<unknown>
  stop(): Promise<void>
}

function decide(account: string, total: number, transfers: number): Transfer {
  expectCount('transfers', total / TRANSFER.amount, transfers)
  return { ...TRANSFER, from: account }
}

/** Uses `decide` of `myelin-client`, which also validates each event that it reads or writes. */
export async function onMyelin(options: ConnectOptions, { hasKeys = false } = {}): Promise<Application> {
  const Transferred = defineEvent(EVENT_TYPE, { schema, tags: ({ from }) => ({ account: from }) })
  const totalOf = defineState('total', { tag: 'account', initial: 0 }).on(
    Transferred,
    (total, { amount }) => total + amount
  )
  const client = await connect(options)
  return {
    transfer: (account, transfers) =>
      client.events.decide(
        { total: totalOf(account) },
        ({ total }) => [Transferred(decide(account, total, transfers))],
        hasKeys ? { idempotencyKey: randomUUID() } : {}
      ),
    stop: () => client.close()
  }
}

/** Uses a prepared select and a prepared insert on the table of `POSTGRESQL`, whose unique index detects conflicts. */
export async function onPostgres(connectionString: string): Promise<Application> {
  const pool = createPool(connectionString)
  const select = { name: 'select', text: 'SELECT payload FROM events WHERE entity = $1 ORDER BY sequence' }
  const insert = {
    name: 'insert',
    text: 'INSERT INTO events (id, entity, sequence, type, payload) VALUES ($1, $2, $3, $4, $5)'
  }
  return {
    async transfer(account, transfers) {
      const { rows } = await pool.query<{ payload: string }>({ ...select, values: [account] })
      const total = rows.reduce((sum, { payload }) => sum + (JSON.parse(payload) as Transfer).amount, 0)
      const payload = JSON.stringify(decide(account, total, transfers))
      await pool.query({ ...insert, values: [randomUUID(), account, rows.length, EVENT_TYPE, payload] })
    },
    stop: () => pool.end()
  }
}

/** Returns whether Emmett is installed, and prints how to install it otherwise. Its packages name no licence, so it is no dependency. */
export function hasEmmett(run: Run): boolean {
  const manifest = require.resolve
    .paths(EMMETT)!
    .map(directory => join(directory, EMMETT, 'package.json'))
    .find(existsSync)
  if (manifest !== undefined) run.products.add(`Emmett ${require(manifest).version}`)
  else
    console.log(
      `Emmett is left out. Install it with: npm install --prefix ~/emmett ${EMMETT}-postgresql && export NODE_PATH=~/emmett/node_modules`
    )
  return manifest !== undefined
}

/** Uses Emmett's `CommandHandler` and its event store for PostgreSQL. */
export async function onEmmett(connectionString: string): Promise<Application> {
  const pool = createPool(connectionString)
  const store = require(`${EMMETT}-postgresql`).getPostgreSQLEventStore(connectionString, {
    connectionOptions: { pool }
  })
  await store.schema.migrate()
  const handle = require(EMMETT).CommandHandler({
    initialState: () => 0,
    evolve: (total: number, { data }: { data: Transfer }) => total + data.amount
  })
  return {
    transfer: (account, transfers) =>
      handle(store, account, (total: number) => ({
        type: EVENT_TYPE,
        data: decide(account, total, transfers)
      })),
    stop: () => pool.end()
  }
}

function createPool(connectionString: string): pg.Pool {
  return new pg.Pool({ connectionString, max: POOL_SIZE, idleTimeoutMillis: 0 })
}
