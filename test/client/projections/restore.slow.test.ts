import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { connect } from '../../../src/client/entry.js'
import { runMyelin } from '../../support/command-line.js'
import { ServerProcess } from '../../support/server-process.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'
import { needsPostgres, startDatabase } from './postgres-server.js'
import { defineSales, OrderPlaced } from './shop-model.js'

const ROLES = ['READ_EVENTS', 'PUBLISH_EVENTS']
const properties = { 'axoniq.axonserver.accesscontrol.enabled': 'true', 'myelin.backup.time-percent': '100' }
const tokenOf = (role: string) => `a-token-for-${role}`

t.test('a reader continues after a restore, unless it has applied lost events', needsPostgres, async t => {
  const root = testDirectory(t, { node: {}, first: {}, second: {} })
  const { pool } = await startDatabase(t)
  const sales = defineSales(pool)
  let server = await ServerProcess.start({ directory: join(root, 'node'), properties })
  t.teardown(() => server.stop('SIGKILL'))
  const headers = {
    'AxonIQ-Access-Token': readFileSync(join(server.directory, 'security/.token'), 'utf8').trim(),
    'Content-Type': 'application/json'
  }
  const send = (path: string, body?: object) =>
    fetch(server.url + path, { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) })
  await send('/v1/context', { context: 'shop', replicationGroup: 'default', dcbContext: true })
  for (const name of ROLES)
    await send('/v1/applications', {
      name,
      token: tokenOf(name),
      roles: [{ context: 'shop', roles: [name] }]
    })

  const sell = async (order: string) => {
    const [reader, writer] = await Promise.all(
      ROLES.map(role =>
        connect({ servers: [server.address], context: 'shop', token: tokenOf(role), onError() {} })
      )
    )
    try {
      const event = OrderPlaced({ order, sku: 'tea', customer: 'ada', quantity: 1 })
      await writer!.events.append([{ type: OrderPlaced.type, data: 'This one is parked' }, event])
      await (await reader!.events.start(sales)).reached()
    } finally {
      await Promise.all([reader!.close(), writer!.close()])
    }
  }
  const restore = async (name: string) => {
    await server.stop('SIGKILL')
    const directory = join(root, name)
    await runMyelin(['backup', 'restore', join(root, 'node/b/1')], directory)
    server = await ServerProcess.start({ directory, properties })
  }

  await sell('backed up')
  await send('/internal/backups', { folder: 'b/1' })
  await until('the backup ends', async () => !Object(await (await send('/v1/backups')).json()).running)
  await restore('first')
  await sell('lost')
  await restore('second')
  await t.rejects(sell('in its place'), { code: 'AXONIQ-2020' })
  t.strictSame((await pool.query('SELECT orders FROM sales')).rows, [{ orders: ['backed up', 'lost'] }])
})
