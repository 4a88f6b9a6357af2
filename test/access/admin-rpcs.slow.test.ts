import { status } from '@grpc/grpc-js'
import t from 'tap'
import {
  ApplicationId,
  ApplicationOverview,
  ApplicationRoles,
  AuthenticateUserRequest,
  ConnectedApplicationOverview,
  ContextId,
  Token,
  UserOverview,
  UserRoles
} from '../../src/wire/generated/admin.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { processorInfo } from '../messaging/processor-fixtures.js'
import { GrpcClient } from '../plugins/messaging/grpc-fixture.js'
import { call, eventually, json } from '../plugins/rest/http-client.js'
import { ServerProcess } from '../support/server-process.js'

t.test(
  'a gRPC client can verify credentials, and query the license and the connected applications',
  async t => {
    const server = await ServerProcess.start({
      properties: {
        'axoniq.axonserver.name': 'a',
        'axoniq.axonserver.accesscontrol.admin-token': 'configured'
      }
    })
    const client = new GrpcClient(server.grpcPort, 'default')
    t.teardown(async () => {
      client.close()
      await server.stop()
      await server.remove()
    })
    const ask = (method: string, request: Buffer) => client.unary(method, request).answer
    const monitor = [{ role: 'MONITOR', context: 'default' }]

    await call(
      `${server.url}/v1/users`,
      'POST',
      json({ userName: 'user', password: 'the right password', roles: ['MONITOR@default'] })
    )
    const user = (password: string) =>
      ask(
        'admin.AuthenticationService/AuthenticateUser',
        encodeMessage(AuthenticateUserRequest, { userName: 'user', password })
      )
    t.same(decodeMessage(UserRoles, await user('the right password')).userRoles, monitor)
    await t.rejects(user('wrong'), { code: status.PERMISSION_DENIED })

    const { text } = await call(
      `${server.url}/v1/applications`,
      'POST',
      json({ name: 'shop', roles: [{ context: 'default', roles: ['MONITOR'] }] })
    )
    const application = async (token: string) =>
      decodeMessage(
        ApplicationRoles,
        await ask('admin.AuthenticationService/AuthenticateToken', encodeMessage(Token, { token }))
      )
    t.same(await application(text), { applicationName: 'shop', applicationRole: monitor })
    t.same((await application('configured')).applicationRole, [{ role: 'ADMIN', context: 'default' }])
    for (const token of ['', 'unknown'])
      await t.rejects(application(token), { code: status.PERMISSION_DENIED })

    const shop = await ask(
      'admin.ApplicationAdminService/GetApplication',
      encodeMessage(ApplicationId, { applicationName: 'shop' })
    )
    t.same(decodeMessage(ApplicationOverview, shop).rolesPerContext, [
      { context: 'default', roles: ['MONITOR'] }
    ])
    const users = await ask('admin.UserAdminService/GetUsers', Buffer.alloc(0))
    t.same(decodeMessage(UserOverview, users), { userName: 'user', enabled: true, userRoles: monitor })

    t.match(String(await ask('license.LicenseService/GetLicense', Buffer.alloc(0))), /Enterprise/)

    const stream = client.platformStream()
    stream.send({
      $case: 'register',
      value: { clientId: '1@shop', componentName: 'shop', tags: {}, version: '4.6' }
    })
    stream.send({ $case: 'eventProcessorInfo', value: processorInfo() })
    await eventually(
      'the event processor is listed',
      async () => (await call(`${server.url}/internal/processors`)).text !== '[]'
    )
    const connected = (contextName: string) =>
      ask(
        'admin.ApplicationAdminService/GetConnectedApplicationsByContext',
        encodeMessage(ContextId, { contextName })
      )
    t.same(decodeMessage(ConnectedApplicationOverview, await connected('default')), {
      nodes: ['a'],
      applications: [
        {
          name: 'shop',
          clients: [{ name: '1@shop', node: 'a', processors: [processorInfo()] }],
          commands: [],
          queries: []
        }
      ]
    })
    await t.rejects(connected('nowhere'), { code: status.NOT_FOUND })
  }
)
