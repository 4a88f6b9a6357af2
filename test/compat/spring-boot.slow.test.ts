// Rules and erasures with a Spring Boot application that was not written for them.

import t from 'tap'
import type { ProcessorJson } from '../../src/api/index.js'
import { connect } from '../../src/client/entry.js'
import { MARK_BAGGAGE_KEY, markInBaggage } from '../../src/wire/index.js'
import { needsPostgres, startDatabase } from '../client/projections/postgres-server.js'
import { range } from '../client/support/helpers.js'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { until } from '../support/until.js'

const PACKAGE = 'myelin.compat.rentals'
const DEADLINE_MS = 120_000
const TABLES = `
  CREATE TABLE rentals (id varchar(10));
  CREATE TABLE TokenEntry (
    processorName text, segment integer, token bytea, tokenType text, timestamp text, owner text, PRIMARY KEY (processorName, segment)
  )`
const skip = missingProgram('java', 'mvn') ?? needsPostgres.skip

t.test('a Spring Boot application', { skip, timeout: 540_000 }, async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const [classPath, database] = await Promise.all([
    javaProject('spring'),
    startDatabase(t),
    nodes.form(['one'])
  ])
  await database.pool.query(TABLES)
  const { address, url } = nodes.server('one')
  const client = await connect({ servers: [address] })
  t.teardown(() => client.close())

  const setProperties = (...properties: string[]) =>
    nodes.succeed('one', 'update-context', '-c', 'default', '-prop', ...properties)
  const send = (type: string, id: string, messageId?: string) =>
    client.commands.dispatch({
      type: `${PACKAGE}.Rental$${type}`,
      version: '',
      data: { id },
      ...(messageId && { id: messageId })
    })
  const stored = async (type: string) => {
    const head = await client.events.head()
    const events = []
    for await (const event of client.events.stream()) if (events.push(event) === head) break
    return events.filter(event => event.type.endsWith(`$${type}`))
  }
  const count = () =>
    client.queries.first(
      { type: `${PACKAGE}.View$Count`, version: '', data: { of: '' } },
      { resultType: 'java.lang.Integer' }
    )
  const view = async () =>
    ((await (await fetch(`${url}/internal/processors`)).json()) as ProcessorJson[]).find(
      ({ name }) => name === 'view'
    )
  const segmentsOf = async (id: string) =>
    (await view())?.trackers?.filter(({ clientId }) => clientId === id).length
  async function start(id: string, ...options: string[]) {
    const program = new ClientProgram([
      ...['java', ...JAVA_OPTIONS, '-cp', classPath, `${PACKAGE}.Rentals`, ...options],
      `--axon.axonserver.servers=${address}`,
      `--axon.axonserver.client-id=${id}`,
      `--spring.datasource.url=jdbc:postgresql://127.0.0.1:${database.server.port}/postgres?user=bench`
    ])
    t.teardown(() => program.kill())
    await program.printed('ready', 1, DEADLINE_MS)
    return program
  }
  async function rent(id: string) {
    await send('Rent', id)
    await until(`${id} is billed`, async () =>
      (await stored('Billed')).some(({ data }) => Object(data).reference === id)
    )
  }
  const first = await start('first')

  await t.test(
    'a field of the payload identifies the retries of a command, under the tracing starter',
    async t => {
      await rent('control')
      t.equal((await stored('Charged')).length, 2)
      await setProperties(
        `idempotency.charges.commands=${PACKAGE}.Billing$Charge`,
        'idempotency.charges.key=$.reference'
      )
      for (const id of ['a', 'b', 'c']) await rent(id)
      const charges = await stored('Charged')
      t.same(
        charges.map(({ data }) => Object(data).reference),
        ['control', 'control', 'a', 'b', 'c']
      )
      t.notOk(
        charges.at(-1)!.metadata.correlationId,
        'the starter has replaced the usual reference to the command'
      )
    }
  )

  await t.test('so does the id of a command that arrives without a trace', async t => {
    await setProperties(`idempotency.rentals.commands=${PACKAGE}.Rental$*`)
    for (const messageId of ['once', 'once', 'twice']) await send('Extend', 'a', messageId)
    t.equal((await stored('Extended')).length, 2)
  })

  await t.test(
    'the events of later handlers inherit the baggage of a command, but are not taken for its own',
    async t => {
      await setProperties('idempotency.charges.commands=')
      await rent('d')
      const events = await Promise.all(
        ['Rented', 'Charged', 'Billed'].map(async type => (await stored(type)).at(-1)!)
      )
      const metaData = events.map(({ metadata }) => new Map(Object.entries(metadata)))
      t.same(
        metaData.map(entries => Boolean(entries.get(MARK_BAGGAGE_KEY))),
        [true, false, true]
      )
      t.same(
        metaData.map(entries => markInBaggage(entries) !== undefined),
        [true, false, false]
      )
    }
  )

  await setProperties(
    `consistency.view.queries=${PACKAGE}.View$*`,
    'consistency.view.processor=view',
    'consistency.view.timeout=60s'
  )
  const rentals = (await stored('Rented')).length
  t.equal((await count()).data, rentals)
  const second = await start('second', '--rentals.origin=true')

  await t.test('queries are answered while the claims of a killed instance expire', async t => {
    await until('the second instance stands by', async () => {
      const { freeThreadInstances, canPlay } = (await view())!
      return freeThreadInstances!.includes('second') && !canPlay
    })
    // Only a report that follows the arrival of the second instance is certain to have outlasted it.
    await count()
    first.kill()
    await until('the first instance is gone', async () => (await segmentsOf('first')) === 0)
    t.equal((await count()).data, rentals)
    t.equal(await segmentsOf('second'), 0, 'the query has not waited for the next owner')
    await until(
      'it has taken over',
      async () => (await count()).data === rentals && (await segmentsOf('second')) === 4,
      DEADLINE_MS
    )
  })

  await t.test('an aggregate still handles commands after its typed fields are erased', async t => {
    const fields = ['guest', 'born', 'phones'].flatMap(name => ['--field', `$.${name}`])
    await nodes.succeed('one', 'erase', '--aggregate', 'c', ...fields, '--yes')
    await send('Extend', 'c')
    t.match((await stored('Rented'))[3]!.data, {
      guest: /^0{8}-/,
      born: '1970-01-01',
      phones: ['java.util.ArrayList', { length: 0 }]
    })
  })

  await t.test('no query that follows a reset is answered from the emptied table', async t => {
    for (const round of range(5)) {
      second.send('reset')
      await second.printed('reset', round + 1, DEADLINE_MS)
      t.equal((await count()).data, rentals)
    }
  })

  await t.test(
    'with MessageOriginProvider beside the starter, the events refer to their command again',
    async t => {
      for (const _ of range(2)) await send('Extend', 'b', 'with origin')
      t.match((await stored('Extended')).slice(3), {
        length: 1,
        0: { metadata: { correlationId: /^with origin/ } }
      })
    }
  )

  await t.test(
    'the error names an event that cannot be handled, and a rule may answer stale instead',
    async t => {
      t.equal((await count()).data, rentals)
      const token = await client.events.head()
      await send('Rent', 'too long for its column')
      await setProperties('consistency.view.timeout=1s')
      await t.rejects(count(), { code: 'AXONIQ-5006', message: new RegExp(`has not passed event ${token},`) })
      await setProperties('consistency.view.on-timeout=stale')
      t.match(await count(), {
        data: rentals,
        metadata: { 'myelin-stale': `has not passed event ${token},` }
      })
    }
  )

  await t.test('its processors stay listed when its last instance dies', async () => {
    second.kill()
    await until(
      'the view is absent',
      async () => (await view())?.isAbsent === true && (await view())!.lag! > 0
    )
  })
})
