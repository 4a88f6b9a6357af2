import t from 'tap'
import { connectedApplicationsService } from '../../../plugins/messaging/connected-applications.js'
import { ConnectedApplicationOverview } from '../../../src/wire/generated/admin.js'
import { decodeMessage } from '../../../src/wire/index.js'
import { handler } from '../../messaging/command-fixtures.js'
import { TestCluster } from '../../messaging/peers/cluster.js'
import { connect } from '../../messaging/platform-fixtures.js'
import { Handler } from '../../messaging/query/fixtures.js'
import { startServer } from './grpc-fixture.js'

t.test('the overview of a context merges the commands and queries of all instances', async t => {
  const messaging = new TestCluster(['a']).get('a')
  for (const [clientId, resultName] of Object.entries({ one: 'Order', two: 'Invoice' })) {
    connect(messaging, { clientId, component: 'orders' })
    handler(messaging.commands, { clientId, names: ['place', `only ${clientId}`] })
    new Handler(messaging.queries, { clientId, component: 'orders' }).subscribe('find', resultName)
  }
  const server = await startServer(t, {}, [connectedApplicationsService(messaging)])
  const method = 'admin.ApplicationAdminService/GetConnectedApplicationsByContext'
  const response = await server.connect().unary(method, Buffer.alloc(0)).answer
  t.same(decodeMessage(ConnectedApplicationOverview, response), {
    nodes: ['a'],
    applications: [
      {
        name: 'orders',
        clients: ['one', 'two'].map(name => ({ name, node: 'a', processors: [] })),
        commands: ['only one', 'only two', 'place'],
        queries: [{ request: 'find', responseTypes: ['Invoice', 'Item', 'Order'] }]
      }
    ]
  })
})
