import pg from 'pg'
import type { Test } from 'tap'
import type { rpcs } from '../../../../../src/client/entry.js'
import type { Event } from '../../../../../src/wire/generated/event.js'
import { startDatabase } from '../../../../client/projections/postgres-server.js'
import { type Outcome, runMyelin } from '../../../../support/command-line.js'
import type { ServerProcess, ServerProcessOptions } from '../../../../support/server-process.js'
import { Context, RunningCommand, startServer } from '../fixture.js'

const PACKAGE = 'org.axonframework.eventhandling'
export const GAP_AWARE = `${PACKAGE}.GapAwareTrackingToken`
export const GLOBAL = `${PACKAGE}.GlobalSequenceTrackingToken`
export const TIME = '2026-03-01T12:00:00.123Z'

/** As Hibernate 6 creates them for Spring Boot. The tests in `applications` use the framework itself. */
export const EVENT_TABLE = `
  CREATE SEQUENCE domain_event_entry_seq INCREMENT BY 50;
  CREATE TABLE domain_event_entry (
    global_index bigint PRIMARY KEY, event_identifier varchar(255) NOT NULL UNIQUE, meta_data oid, payload oid NOT NULL,
    payload_revision varchar(255), payload_type varchar(255) NOT NULL, time_stamp varchar(255) NOT NULL,
    aggregate_identifier varchar(255) NOT NULL, sequence_number bigint NOT NULL, type varchar(255),
    UNIQUE (aggregate_identifier, sequence_number));`
export const TOKEN_TABLES = `
  CREATE TABLE token_entry (
    processor_name varchar(255), segment integer, owner varchar(255), timestamp varchar(255) NOT NULL, token oid, token_type varchar(255),
    PRIMARY KEY (processor_name, segment));
  CREATE TABLE dead_letter_entry (
    dead_letter_id varchar(255) PRIMARY KEY, processing_group varchar(255) NOT NULL, token oid, token_type varchar(255));`

/** A row's index, its aggregate or '' for none, and its sequence number. Its event has the id `AGGREGATE-SEQUENCE`, or `e-INDEX`. */
export type Row = readonly [
  index: number,
  aggregate: string,
  sequence: number,
  more?: { readonly metadata?: string; readonly payload?: string; readonly time?: string }
]

/** One PostgreSQL server and one node, which the tests of a file share. */
export class Servers {
  #count = 0

  private constructor(
    readonly postgres: Awaited<ReturnType<typeof startDatabase>>,
    readonly node: ServerProcess
  ) {}

  static async start(t: Test, options?: ServerProcessOptions): Promise<Servers> {
    return new Servers(...(await Promise.all([startDatabase(t), startServer(t, options)])))
  }

  /** Creates a database, whose name is also that of its context. */
  async create(t: Test, tables = EVENT_TABLE + TOKEN_TABLES): Promise<Shop> {
    const name = `shop${++this.#count}`
    await this.postgres.pool.query(`CREATE DATABASE ${name}`)
    const shop = new Shop(t, this.node, name, this.postgres.url.replace(/postgres$/, name))
    await shop.pool.query(tables)
    return shop
  }
}

/** An application's database, and the context that it moves to. */
export class Shop {
  readonly pool: pg.Pool
  #context: Promise<Context> | undefined

  constructor(
    private readonly t: Test,
    readonly node: ServerProcess,
    readonly name: string,
    readonly url: string
  ) {
    this.pool = new pg.Pool({ connectionString: url }).on('error', () => {})
    t.teardown(() => this.pool.end())
  }

  async query(text: string, ...values: unknown[]): Promise<unknown[][]> {
    return (await this.pool.query({ text, values, rowMode: 'array' })).rows
  }

  /** Inserts rows in one transaction. */
  async insert(...rows: Row[]): Promise<void> {
    await (await this.begin(...rows))('COMMIT')
  }

  /** Inserts rows, and returns the function that ends their transaction. */
  async begin(...rows: Row[]): Promise<(end: 'COMMIT' | 'ROLLBACK') => Promise<void>> {
    const client = await this.pool.connect()
    await client.query('BEGIN')
    for (const [
      index,
      aggregate,
      sequence,
      { metadata = '{}', payload = `{"n":${index}}`, time = TIME } = {}
    ] of rows) {
      const id = aggregate === '' ? `e-${index}` : `${aggregate}-${sequence}`
      await client.query(
        `INSERT INTO domain_event_entry VALUES ($1, $2, lo_from_bytea(0, $3), lo_from_bytea(0, $4), NULL, 'Happened', $5, $6, $7, $8)`,
        [
          index,
          id,
          Buffer.from(metadata),
          Buffer.from(payload),
          time,
          aggregate || id,
          sequence,
          aggregate ? 'Order' : null
        ]
      )
      await client.query(
        `SELECT setval('domain_event_entry_seq', greatest($1, last_value)) FROM domain_event_entry_seq`,
        [index]
      )
    }
    return end => client.query(end).then(() => client.release())
  }

  /** Gives a processor's segment 0 a token, whose class follows from its members unless it is given. */
  async setToken(
    processor: string,
    token: object | null,
    { owner = null as string | null, ageMs = 0, type = '' } = {}
  ) {
    await this.query('DELETE FROM token_entry WHERE processor_name = $1', processor)
    await this.query(
      'INSERT INTO token_entry VALUES ($1, 0, $2, $3, lo_from_bytea(0, $4), $5)',
      processor,
      owner,
      new Date(Date.now() - ageMs).toISOString(),
      token && Buffer.from(JSON.stringify(token)),
      token && (type || ('gaps' in token ? GAP_AWARE : GLOBAL))
    )
  }

  /** Returns the tokens by their processors. */
  async tokens(): Promise<Record<string, unknown>> {
    const rows = await this.query(
      `SELECT processor_name, convert_from(lo_get(token), 'UTF8')::json FROM token_entry`
    )
    return Object.fromEntries(rows)
  }

  import(...args: string[]): Promise<Outcome> {
    return runMyelin(['import', '--from', this.url, '-c', this.name, ...args], this.node.directory)
  }

  export(...args: string[]): Promise<Outcome> {
    return runMyelin(['export', '--to', this.url, '-c', this.name, ...args], this.node.directory)
  }

  /** Starts an import with `--follow`, which ends with the test. */
  follow(...args: string[]): RunningCommand {
    const command = new RunningCommand(
      this.node.directory,
      'import',
      '--from',
      this.url,
      '-c',
      this.name,
      '--follow',
      ...args
    )
    this.t.teardown(() => command.signal('SIGKILL'))
    return command
  }

  /** The context must exist. */
  context(): Promise<Context> {
    this.#context ??= Context.open(this.t, this.node, this.name)
    return this.#context
  }

  async head(): Promise<number> {
    return (await this.context()).head()
  }

  async events(): Promise<Event[]> {
    const { classic } = await (await this.context()).views({ isExact: false })
    return (classic as ReturnType<typeof rpcs.EventStore.ListEvents.response.decode>[]).map(
      ({ event }) => event!
    )
  }

  async ids(): Promise<string[]> {
    return (await this.events()).map(({ messageIdentifier }) => messageIdentifier)
  }

  async hasContext(): Promise<boolean> {
    const contexts = (await (await fetch(`${this.node.url}/v1/public/context`)).json()) as {
      context: string
    }[]
    return contexts.some(({ context }) => context === this.name)
  }
}
