import t from 'tap'
import { EventCalls } from '../cluster/processes/event-calls.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { until } from '../support/until.js'
import { autocluster, LAST_RELEASE, NODES, releaseServer, waitUntilFormed } from './last-release.js'

/** The election timeout is longer than the test may take, so only the report of the exit can start an election. */
const NO_TIMEOUTS = {
  'axoniq.axonserver.replication.min-election-timeout': '600000',
  'axoniq.axonserver.replication.max-election-timeout': '600000'
}
const DEADLINE_MS = 30_000

for (const released of [0, 2]) {
  const name = `a killed leader is replaced without an election timeout, with ${released} nodes of ${LAST_RELEASE}`
  t.test(name, { timeout: 300_000 }, async t => {
    const nodes = new ClusterProcesses(NO_TIMEOUTS)
    t.teardown(() => nodes.remove())
    const properties = autocluster((await nodes.ports(NODES[0])).internal)
    const checkout = releaseServer(LAST_RELEASE)
    await Promise.all(
      NODES.map((node, i) => nodes.start(node, { properties, ...(i < released && { checkout }) }))
    )
    await waitUntilFormed(nodes)
    const [leader, ...survivors] = NODES
    const pin = () => nodes.run(NODES[2], 'transfer-leadership', '-g', 'default', '-n', leader)
    await until(`${leader} is leader`, async () => (await pin()).exitCode === 0)
    const clients = survivors.map(node => new EventCalls(nodes.server(node).address))
    t.teardown(() => {
      for (const client of clients) client.close()
    })
    // Linearizable reads prove that neither survivor is behind.
    for (const client of clients) t.equal(await client.lastToken(DEADLINE_MS), -1)

    await nodes.kill(leader)
    for (const [i, client] of clients.entries()) {
      await t.resolves(client.lastToken(DEADLINE_MS), `${survivors[i]} finds the new leader`)
      const outcome = await client.perform(
        { kind: 'append', values: [i], aggregate: i, expected: 0 },
        DEADLINE_MS
      )
      t.same(outcome, { kind: 'ok' }, 'and accepts an append')
    }
    const { output } = await nodes.run(NODES[2], 'contexts')
    t.match(output, `(leader pinned to ${leader})`)
  })
}
