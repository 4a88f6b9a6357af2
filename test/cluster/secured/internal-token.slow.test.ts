import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses, hasPrimaries } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { until } from '../../support/until.js'

const PREFIX = 'axoniq.axonserver.accesscontrol'
const names = ['node-1', 'node-2', 'node-3'] as const

t.test(
  'the internal token can be rotated with rolling restarts while clients keep working',
  { timeout: 240_000 },
  async t => {
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    const { internal } = await nodes.ports('node-1')
    const start = (name: string, token: string, previous?: string) =>
      nodes.start(name, {
        properties: {
          [`${PREFIX}.enabled`]: 'true',
          [`${PREFIX}.internal-token`]: token,
          ...(previous !== undefined && { 'myelin.accesscontrol.previous-internal-token': previous }),
          'axoniq.axonserver.autocluster.first': `localhost:${internal}`,
          'axoniq.axonserver.autocluster.contexts': '_admin,default'
        }
      })
    await Promise.all(names.map(name => start(name, 'the first common token')))
    const token = readFileSync(join(nodes.server('node-1').directory, 'security', '.token'), 'utf8').trim()
    const contexts = (name: string) => nodes.run(name, 'contexts', '-t', tokenOf(name))
    const tokenOf = (name: string) =>
      readFileSync(join(nodes.server(name).directory, 'security', '.token'), 'utf8').trim()
    const isWhole = async (name: string) => hasPrimaries((await contexts(name)).output, 'default', 3)
    await until('all nodes are members', () => isWhole('node-1'))

    const client = new EventClient(nodes.server('node-1').address, 'default', token)
    t.teardown(() => client.close())
    let confirmed = 0
    const append = async () => {
      const before = confirmed
      await until('an append is acknowledged', async () => {
        await client.append(`event-${confirmed}`, 0, 1).then(
          () => confirmed++,
          () => {}
        )
        return confirmed > before
      })
    }
    const restart = async (current: string, previous?: string) => {
      for (const name of ['node-2', 'node-3']) {
        t.equal(await nodes.server(name).stop(), 0)
        await append()
        await start(name, current, previous)
        await until(`${name} is back`, () => isWhole(name))
        await append()
      }
    }
    await restart('the second common token', 'the first common token')
    t.ok(confirmed >= 4, `${confirmed} events were acknowledged`)
    t.equal(await client.lastToken(), confirmed - 1)

    t.equal(await nodes.server('node-3').stop(), 0)
    const unauthenticated = await start('node-3', 'a token of its own')
    await until('a node with a different token is rejected, and the log says why', () =>
      /does not have this node's internal token/.test(nodes.server('node-1').output)
    )
    t.match(unauthenticated.output, /Started/)
  }
)
