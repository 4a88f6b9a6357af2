import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { connect } from '../../../../src/client/entry.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { KEY, type SentEvent, TestReceiver } from './receiver-fixture.js'

const NODES = ['node-1', 'node-2', 'node-3']
const KILLS = process.env.CI_FULL === '1' ? 3 : 2

t.test('every event arrives in order while the leader is killed repeatedly', async t => {
  const receiver = await TestReceiver.start(t)
  const secrets = testDirectory(t)
  writeFileSync(join(secrets, 'shop'), KEY)
  const cluster = new ClusterProcesses({ 'myelin.plugins': '+webhook', 'myelin.secrets.directory': secrets })
  t.teardown(() => cluster.remove())
  await Promise.all(NODES.map(name => cluster.start(name)))
  await cluster.run('node-1', 'init-cluster')
  const { internal } = await cluster.ports('node-1')
  for (const name of NODES.slice(1))
    await cluster.run(name, 'register-node', '-h', 'localhost', '-p', `${internal}`)
  await cluster.settled('node-1')
  const properties = [`url=${receiver.url}`, 'signing-key=secret:shop', 'batch-size=7']
  const clean = { exitCode: 0, errors: '' }
  t.has(await cluster.run('node-2', 'configure-plugin', '-p', 'webhook', '-prop', ...properties), clean)
  t.has(await cluster.run('node-2', 'activate-plugin', '-p', 'webhook'), clean)

  const servers = NODES.map(name => cluster.server(name).address)
  const client = await connect({ servers, retryTimeoutMs: 60_000, onError() {} })
  t.teardown(() => client.close())
  const appended: string[] = []
  let isAppending = true
  const appending = (async () => {
    while (isAppending && appended.length < 100_000) {
      const aggregate = { type: 'Counter', id: 'only', sequence: appended.length }
      appended.push(...(await client.events.append([{ type: 'Counted', aggregate }])).ids)
    }
  })()
  const progresses = async () => {
    const goal = appended.length + 30
    await until('new events arrive', () => (receiver.events.at(-1)?.position ?? 0) >= goal)
  }

  const accept = receiver.respond
  for (let round = 0; round < KILLS; round++) {
    await progresses()
    // Alternately, the leader dies with an unanswered request, and with acknowledgements that it has not stored.
    if (round % 2 === 0) {
      await new Promise(resolve => (receiver.respond = resolve))
      receiver.respond = accept
    }
    const leader = (await cluster.contexts('node-1')).find(({ context }) => context === 'default')!.leader!
    await cluster.kill(leader)
    await progresses()
    if (round === KILLS - 1) break
    await cluster.start(leader)
    for (const name of NODES) await cluster.settled(name)
  }
  isAppending = false
  await appending
  await until('the last event arrives', () => receiver.events.some(({ id }) => id === appended.at(-1)))

  const sent = receiver.requests.flatMap(({ events }) => events)
  t.same(deduplicate(receiver.events), appended, 'the accepted requests have every event')
  t.same(deduplicate(sent), appended, 'no request is ahead of an event that was not sent')
  t.ok(sent.length > appended.length, `${sent.length - appended.length} events were sent again`)
  t.ok(sent.filter(({ position }) => position === 0).length <= KILLS, 'a new leader does not start over')
})

/** Deduplicates as the manual recommends, and returns the ids. */
function deduplicate(events: readonly SentEvent[]): string[] {
  const ids: string[] = []
  let highest = -1
  for (const { position, id } of events) {
    if (position <= highest) continue
    highest = position
    ids.push(id)
  }
  return ids
}
