import { chownSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Catalog } from '../../../../../plugins/add-ons/import-export/postgres/catalog.js'
import {
  Database,
  type DatabaseOptions
} from '../../../../../plugins/add-ons/import-export/postgres/database.js'
import { EventTable } from '../../../../../plugins/add-ons/import-export/postgres/event-table.js'
import { findTokenStores } from '../../../../../plugins/add-ons/import-export/postgres/find-token-stores.js'
import { TokenStore } from '../../../../../plugins/add-ons/import-export/postgres/token-store.js'
import { needsPostgres, startDatabase } from '../../../../client/projections/postgres-server.js'
import { TestAuthority } from '../../../../support/certificates.js'
import { testDirectory } from '../../../../support/test-directory.js'
import { EVENT_TABLE, GAP_AWARE, GLOBAL, TOKEN_TABLES } from './fixture.js'

t.test('the bounds and the guards of the statements', needsPostgres, async t => {
  const { url, pool, server, restart } = await startDatabase(t)
  const open = (options: Partial<DatabaseOptions> = {}, query = '') => {
    const database = new Database(url + query, {
      signal: new AbortController().signal,
      onRetry() {},
      ...options
    })
    t.teardown(() => database.close())
    return database
  }
  await pool.query(`${EVENT_TABLE} ${TOKEN_TABLES}
    CREATE SCHEMA reports; SET search_path = reports; ${TOKEN_TABLES}
    CREATE SCHEMA other; SET search_path = other; ${EVENT_TABLE} ${TOKEN_TABLES} RESET search_path;
    INSERT INTO token_entry VALUES ('p', 0, NULL, '', lo_from_bytea(0, '{}'), '${GAP_AWARE}')`)
  const database = open()
  const catalog = await Catalog.read(database, {})
  const table = await EventTable.find(database, catalog, 'public.domain_event_entry')
  const { stores, notes } = await findTokenStores([{ database, catalog }], table, { names: [], except: [] })
  const store = stores[0]!

  t.strictSame([...new Set(store.tables.map(({ schema }) => schema))], ['public', 'reports'])
  t.match(
    notes,
    [/other.token_entry .* is left alone/, /other.dead_letter_entry/],
    'they belong to another event table'
  )
  const inSchema = open({}, '?currentSchema=other')
  t.match((await EventTable.find(inSchema, await Catalog.read(inSchema, {}), undefined)).name, 'other.')

  await t.rejects(new TokenStore(database, store.tables, [], 100).read(), /too many rows to convert/)
  const [entry] = await store.read()
  await pool.query(`UPDATE token_entry SET owner = 'started'`)
  await t.rejects(
    store.apply([{ entry: entry!, token: { type: GLOBAL, text: '{}' } }], {
      destination: 'myelin',
      context: 'c',
      events: 0,
      orderDigest: ''
    }),
    /has just been claimed/
  )

  const row = {
    eventId: 'e',
    aggregateType: null,
    aggregateId: 'e',
    sequenceNumber: 0,
    payloadType: 'T',
    revision: null,
    payload: Buffer.alloc(10),
    metadata: null,
    timestamp: ''
  }
  const at = (firstIndex: number, ...sequences: string[]) => ({ firstIndex, sequences, verify() {} })
  t.equal(await table.append([row, { ...row, eventId: 'f', aggregateId: 'f' }], at(1)), true)
  t.equal(await table.append([row], at(2)), false, 'an append is conditional on the highest index')
  await pool.query('CREATE SEQUENCE shared; ALTER SEQUENCE shared RESTART WITH 1000')
  await table.append([{ ...row, eventId: 'g', aggregateId: 'g' }], at(9, 'shared'))
  t.equal(
    (await pool.query(`SELECT nextval('shared')::int`)).rows[0].nextval,
    1000,
    'a sequence is never lowered'
  )
  t.strictSame(await table.summarize([2, 9]), [2, 7])
  t.equal((await table.rows([1, 2], 10)).length, 1)
  await t.rejects(table.rows([1, 3], 100), /Row 3 has disappeared/)

  await t.rejects(database.read('DELETE FROM token_entry'), /read-only transaction/)
  await t.rejects(database.read('SELECT 9007199254740993::bigint'), /at most 2\^53 - 1/)
  await t.rejects(
    open({ statementMsMax: 500, retryMsMax: 0 }).read('SELECT pg_sleep(30)'),
    /no response within 0.5 s/
  )
  const usesTls = async (query: string) =>
    (await open({}, query).read('SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()'))[0]![0]
  await t.rejects(usesTls('?sslmode=require'), /does not support SSL/)
  const data = join(server.directory, 'data')
  const { certificate, key } = new TestAuthority(testDirectory(t), 'postgres').write('server', {
    hosts: ['localhost']
  })
  const { uid, gid } = statSync(data)
  for (const [source, name] of [
    [certificate, 'server.crt'],
    [key, 'server.key']
  ] as const) {
    writeFileSync(join(data, name), readFileSync(source), { mode: 0o600 })
    chownSync(join(data, name), uid, gid)
  }
  await pool.query('ALTER SYSTEM SET ssl = on')
  await server.kill()
  await restart()
  t.strictSame([await usesTls(''), await usesTls('?sslmode=disable')], [true, false], 'TLS is preferred')
  await t.rejects(usesTls('?sslmode=verify-full'), /certificate/)

  let retries = 0
  const impatient = open({ retryMsMax: 100, onRetry: () => retries++ })
  await impatient.read('SELECT')
  await server.kill()
  await t.rejects(impatient.read('SELECT'), /database postgres at 127.0.0.1/)
  t.ok(retries > 0)
})
