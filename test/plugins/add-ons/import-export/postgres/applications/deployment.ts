import pg from 'pg'
import type { Test } from 'tap'
import { startDatabase } from '../../../../../client/projections/postgres-server.js'
import type { ServerProcess } from '../../../../../support/server-process.js'
import { until } from '../../../../../support/until.js'
import { Context, startServer } from '../../fixture.js'
import { compile, jdbcUrl, Program } from './programs.js'
import { QUERIES, type Variant } from './variants.js'

/** It has no unique constraint, so that an event that is handled twice has two rows. */
const HANDLED_TABLE =
  'CREATE TABLE handled (processor text, key text, id text, metadata text, replay boolean)'

/** The switch-over ignores a claim that is this old. */
const CLAIM_TIMEOUT_MS = 30_000

interface TokenRow {
  readonly processor: string
  readonly token: Buffer | null
  readonly owner: string | null
  readonly timestamp: string
}

export type Side = 'PostgreSQL' | 'Myelin'

export interface HandledEvent {
  readonly processor: string
  readonly key: string
  readonly id: string
  readonly metadata: string
  readonly replay: boolean
}

/** The application's two instances, its databases, and a Myelin node. */
export class Deployment {
  instances: Program[] = []
  /** Where the instances keep their events. */
  side: Side = 'PostgreSQL'
  readonly queries

  private constructor(
    private readonly t: Test,
    readonly variant: Variant,
    private readonly java: readonly string[],
    readonly server: ServerProcess,
    readonly myelin: Context,
    /** The first has the events. */
    readonly urls: readonly string[]
  ) {
    this.queries = QUERIES[variant.store]
  }

  /** Starts everything, with the instances on an empty PostgreSQL. */
  static async start(t: Test, variant: Variant): Promise<Deployment> {
    const [java, server, { url, pool }] = await Promise.all([
      compile(variant.build),
      startServer(t),
      startDatabase(t)
    ])
    const urls = [url]
    if (variant.hasSecondDatabase) {
      await pool.query('CREATE DATABASE reports')
      urls.push(new URL('reports', url).href)
    }
    for (const url of urls) await query(url, HANDLED_TABLE)
    const deployment = new Deployment(
      t,
      variant,
      java,
      server,
      await Context.open(t, server, 'default'),
      urls
    )
    deployment.instances = [await deployment.#startInstance(true), await deployment.#startInstance(false)]
    return deployment
  }

  async startOn(side: Side): Promise<void> {
    this.side = side
    const first = this.#startInstance(false)
    // With a connector, the framework adds the row `__config` to the token store. If two instances try that at once, one fails to start.
    if (side === 'Myelin') await first
    this.instances = await Promise.all([first, this.#startInstance(false)])
  }

  /** Also waits for the claims to end. A tracking processor keeps one that it takes over from the other instance while it shuts down. */
  async stop(): Promise<void> {
    await Promise.all(this.instances.map(instance => instance.terminate()))
    const isClaimed = ({ owner, timestamp }: TokenRow) =>
      owner !== null && Date.now() - Date.parse(timestamp) <= CLAIM_TIMEOUT_MS
    await until('no token is claimed', async () => !(await this.#tokens()).some(isClaimed))
  }

  async stopProcessor(name: string): Promise<void> {
    await Promise.all(this.instances.map(instance => instance.ask('stop', name)))
  }

  /** Queries the database that has the events. */
  rows<Row>(sql: string): Promise<Row[]> {
    return query(this.urls[0]!, sql)
  }

  async handled(): Promise<HandledEvent[]> {
    return (await Promise.all(this.urls.map(url => query<HandledEvent>(url, 'SELECT * FROM handled')))).flat()
  }

  /** Returns the processors that have a stored token which has not passed every event. */
  async processorsBehind(): Promise<string[]> {
    const positions =
      this.side === 'Myelin'
        ? [(await this.myelin.head()) - 1]
        : (await this.rows<{ index: number }>(this.queries.events)).map(({ index }) => index)
    const hasPassed = ({ token }: TokenRow) => {
      // With every serializer, the numbers in a plain token are its position and then its gaps.
      const [last = -1, ...gaps] = String(token).match(/-?\d+/g)?.map(Number) ?? []
      return (
        !String(token).includes('tokenAtReset') &&
        positions.every(position => position <= last && !gaps.includes(position))
      )
    }
    return (await this.#tokens()).filter(row => !hasPassed(row)).map(({ processor }) => processor)
  }

  async #tokens(): Promise<TokenRow[]> {
    const tokens = await this.rows<TokenRow>(this.queries.tokens)
    for (const url of this.urls.slice(1)) tokens.push(...(await query<TokenRow>(url, QUERIES.jdbc.tokens)))
    return tokens.filter(({ processor }) => processor !== '__config')
  }

  #startInstance(createsTables: boolean): Promise<Program> {
    const [first, second = ''] = this.urls.map(jdbcUrl)
    const properties = {
      'shop.database': first,
      'shop.second-database': second,
      'shop.create-tables': createsTables,
      'shop.serializer': this.variant.serializer,
      'spring.profiles.active': this.variant.store,
      'axon.axonserver.enabled': this.side === 'Myelin',
      'axon.axonserver.servers': this.server.address,
      'axon.myelin.event-storage': 'aggregates'
    }
    const options = Object.entries(properties).map(([name, value]) => `-D${name}=${value}`)
    return Program.start(this.t, [...this.java, ...options, 'myelin.shop.Application'])
  }
}

async function query<Row>(url: string, sql: string): Promise<Row[]> {
  const client = new pg.Client(url)
  await client.connect()
  return (await client.query(sql).finally(() => client.end())).rows
}
