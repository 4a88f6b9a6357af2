import t from 'tap'
import { TransformationState } from '../../src/wire/generated/event.js'
import { event } from '../eventstore/store-fixture.js'
import { allSettled } from '../support/cluster-processes.js'
import { appendRequest } from '../support/dcb-messages.js'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { TransformationClient } from '../support/transformation-client.js'
import { until } from '../support/until.js'

const APPEND = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Append'
const UNLESS_ANY = appendRequest([{ id: '1', name: 'Taken', tags: ['seat=1'] }], {
  from: 0,
  criteria: [{ tags: ['seat=1'] }]
})

t.test(
  "a client's test suite can recreate an empty classic or DCB context while its clients stay connected",
  async t => {
    const server = await ServerProcess.start({
      standalone: false,
      properties: { 'axoniq.axonserver.name': 'axonserver', 'axoniq.axonserver.devmode.enabled': 'true' }
    })
    const [transformations, events] = [
      new TransformationClient(server.address),
      new EventClient(server.address)
    ]
    t.teardown(() => server.remove())
    t.teardown(() => server.stop('SIGKILL').then(() => [transformations.close(), events.close()]))
    const send = async (method: string, path: string, body = {}) => {
      const response = await fetch(server.url + path, {
        method,
        headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify(body)
      })
      t.equal(response.status, 202, await response.text())
    }
    const isListed = async () =>
      (await (await fetch(`${server.url}/internal/raft/contexts`)).text()).includes('"context":"default"')
    const checkDcb = async () => {
      await events.unary(APPEND, UNLESS_ANY)
      await t.rejects(events.unary(APPEND, UNLESS_ANY), /Consistency condition is not met/)
    }
    const checkClassic = async () => {
      t.equal(await transformations.newest(), undefined)
      await events.appendEncoded([event('a', 0)])
      const id = await transformations.start('')
      await transformations.replace(id, [{ sequence: 0, token: 0, event: event('a', 0, 0, 'new') }])
      await transformations.apply(id, 0)
      await until(
        'the transformation is applied',
        async () => (await transformations.newest())!.state === TransformationState.APPLIED
      )
      await transformations.call('Compact')
    }

    await send('POST', '/v2/cluster/init?dcb=true')
    await until('the context exists', isListed)
    await allSettled(server.url)
    await checkDcb()
    for (const dcbContext of [true, false, false, true]) {
      await send('DELETE', '/v1/context/default')
      await until('the context is deleted', async () => !(await isListed()))
      const roles = [{ node: 'axonserver', role: 'PRIMARY' }]
      await send('POST', '/v1/context', {
        context: 'default',
        dcbContext,
        replicationGroup: 'default',
        roles
      })
      await until('the context is recreated', isListed)
      await allSettled(server.url)
      await (dcbContext ? checkDcb() : checkClassic())
    }
  }
)
