import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { z } from 'zod'
import {
  type ClientOptions,
  connect,
  defineEvent,
  defineProjection,
  type ProjectionOptions,
  type ProjectionStore,
  rpcs
} from '../../../src/client/entry.js'
import { runInProcess } from '../../support/command-line.js'
import type { ServerProcess } from '../../support/server-process.js'
import { collect, range, unique } from '../support/helpers.js'
import { CONTEXTS } from '../support/servers.js'

export const KEYS = 7
export const SEGMENTED = { segments: 4, policy: { tag: 'key' } }

/** An empty database. */
export interface Database<Transaction = unknown> {
  readonly store: ProjectionStore<Transaction>
  /** The type of a column that numbers the rows. */
  readonly serial: string
  query(transaction: Transaction, sql: string): Promise<Record<string, unknown>[]>
}

/** Returns a client, and a type of event and a name that no other test uses. The events are numbered from 0. */
export async function openFixture(t: Test, server: ServerProcess, context = CONTEXTS.dcb) {
  const name = unique('counts')
  const Counted = defineEvent(unique('Counted "x"'), {
    schema: z.object({ n: z.number() }),
    tags: context === CONTEXTS.classic ? undefined : ({ n }) => ({ key: `${n % KEYS}` })
  })
  const errors: string[] = []
  const open = async (options: ClientOptions = {}) => {
    const client = await connect({
      servers: [server.address],
      context,
      onError: error => errors.push(`${error}`),
      ...options
    })
    t.teardown(() => client.close())
    return client
  }
  const client = await open()
  const { events } = client
  let next = 0
  return {
    name,
    Counted,
    errors,
    open,
    events,
    append: async (count: number) =>
      (await events.append(range(count).map(() => Counted({ n: next++ })))).marker!,
    progress: async (streamId = `${name}-v1`) =>
      (await collect(client.call(rpcs.StreamControl.GetProgress, [{ streamId }])))[0]!,
    /** Runs `myelin streams` on the projection. */
    async operate(command: string, ...args: string[]) {
      const { exitCode, errors } = await runInProcess([
        'streams',
        command,
        `${name}-v1`,
        ...args,
        '--yes',
        '-c',
        context,
        '-S',
        server.url
      ])
      assert.equal(exitCode, 0, errors)
    },
    /** Defines a projection that inserts a row for each event, and then calls `after`. No constraint would hide a duplicate. */
    define: <Transaction>(
      { store, serial, query }: Database<Transaction>,
      options: Partial<ProjectionOptions<Transaction>> = {},
      after?: (n: number, transaction: Transaction) => unknown
    ) => {
      const table = `applied_v${options.version ?? 1}`
      const setup = (transaction: Transaction) =>
        query(transaction, `CREATE TABLE ${table} (id ${serial} PRIMARY KEY, n integer)`)
      return defineProjection(name, { store, setup, ...options }).on(
        Counted,
        async ({ n }, { transaction }) => {
          await query(transaction, `INSERT INTO ${table} (n) VALUES (${n})`)
          await after?.(n, transaction)
        }
      )
    }
  }
}

export function execute({ store, query }: Database, ...statements: string[]): Promise<void> {
  return store.transaction(async transaction => {
    for (const sql of statements) await query(transaction, sql)
  })
}

/** Returns the numbers of the events in the order in which they took effect. */
export async function applied({ store, query }: Database, version = 1): Promise<number[]> {
  const rows = await store.transaction(transaction =>
    query(transaction, `SELECT n FROM applied_v${version} ORDER BY id`)
  )
  return rows.map(({ n }) => n as number)
}

/** Sorts by key, and keeps the order within each. */
export function byKey(numbers: number[]): number[] {
  return numbers.toSorted((a, b) => (a % KEYS) - (b % KEYS))
}
