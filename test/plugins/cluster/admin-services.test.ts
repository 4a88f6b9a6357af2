import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { contextAdminService } from '../../../plugins/cluster/context-admin-service.js'
import { groupAdminService } from '../../../plugins/cluster/group-admin-service.js'
import {
  ContextOverview,
  ContextUpdate,
  ContextUpdateType,
  CreateContextRequest,
  CreateReplicationGroupRequest,
  DeleteContextRequest,
  GetContextRequest,
  GetReplicationGroupRequest,
  JoinReplicationGroup,
  LeaveReplicationGroup,
  NodeOverview,
  ReplicationGroupOverview,
  Role,
  UpdateContextPropertiesRequest
} from '../../../src/wire/generated/admin.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import { ALL_RIGHTS, type Codec, decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { createNodes } from '../../cluster/memory/memory-nodes.js'
import { startServer } from '../messaging/grpc-fixture.js'

const NOTHING = Buffer.alloc(0)

/** A client of a cluster of two nodes. */
async function start(t: Test) {
  const nodes = createNodes(t)
  nodes.balancesLeaders = false
  await nodes.form('node-1', 'node-2')
  const { administration } = nodes.node('node-1')
  const services = [contextAdminService(administration), groupAdminService(administration)]
  const { connect } = await startServer(t, {}, services)
  // No context has this name: calls about the cluster do not need one.
  const client = connect('nowhere')
  return {
    administration,
    /** Sends a change, and waits until it has taken effect. Its stream ends without a message. */
    change: async <T>(method: string, codec: Codec<T>, request: T) => {
      t.same(await client.list(`admin.${method}`, encodeMessage(codec, request)), [])
      await nodes.settled()
    },
    refuses: async <T>(method: string, codec: Codec<T>, request: T, code: string, grpcStatus: status) => {
      const path = `admin.${method}`
      const isUnary = /\/Get/.test(method)
      const answer = isUnary
        ? client.unary(path, encodeMessage(codec, request)).answer
        : client.list(path, encodeMessage(codec, request))
      const error = await answer.then(
        () => undefined,
        (error: { code: number; metadata: { get(name: string): unknown[] } }) => error
      )
      t.match(
        [error?.code, error?.metadata.get('AxonIQ-ErrorCode')],
        [grpcStatus, [code]],
        `${method}: ${code}`
      )
    },
    list: async <T>(method: string, codec: Codec<T>) =>
      (await client.list(`admin.${method}`, NOTHING)).map(message => decodeMessage(codec, message)),
    get: async <T, R>(method: string, codec: Codec<T>, request: T, answer: Codec<R>) =>
      decodeMessage(answer, await client.unary(`admin.${method}`, encodeMessage(codec, request)).answer)
  }
}

t.test('contexts are created, changed, read and deleted', async t => {
  const { administration, change, refuses, list, get } = await start(t)
  const service = 'ContextAdminService'
  const orders = { name: 'orders', replicationGroupName: '', metaData: { a: '1' }, dcbContext: false }
  await change(`${service}/CreateContext`, CreateContextRequest, orders)
  await change(`${service}/UpdateContextProperties`, UpdateContextPropertiesRequest, {
    name: 'orders',
    metaData: { b: '2' }
  })
  t.match(await get(`${service}/GetContext`, GetContextRequest, { name: 'orders' }, ContextOverview), {
    name: 'orders',
    metaData: { a: '1', b: '2' },
    changePending: false,
    replicationGroup: {
      name: 'orders',
      contexts: ['orders'],
      members: [
        { nodeName: 'node-1', host: 'node-1', port: 8224, role: Role.ROLE_PRIMARY },
        { nodeName: 'node-2' }
      ]
    }
  })
  t.match(await list(`${service}/GetContexts`, ContextOverview), [
    { name: '_admin' },
    { name: 'default' },
    {}
  ])
  const removal = { name: 'orders', preserveEventStore: false }
  const kept = { ...removal, preserveEventStore: true }
  const deletions = t.capture(administration, 'deleteContext', administration.deleteContext)
  await change(`${service}/DeleteContext`, DeleteContextRequest, kept)
  t.match(deletions.args(), [['orders', { preserveEventStore: true }]])
  for (const [request, code, grpcStatus] of [
    [{ ...orders, name: 'default' }, 'AXONIQ-1304', status.ALREADY_EXISTS],
    [{ ...orders, name: '5' }, 'AXONIQ-2308', status.INVALID_ARGUMENT]
  ] as const)
    await refuses(`${service}/CreateContext`, CreateContextRequest, request, code, grpcStatus)
  await change(`${service}/CreateContext`, CreateContextRequest, {
    ...orders,
    name: 'seats',
    dcbContext: true
  })
  t.match(administration.contexts().at(-1), { context: 'seats', dcbContext: true })
  await refuses(`${service}/GetContext`, GetContextRequest, { name: 'no' }, 'AXONIQ-1302', status.NOT_FOUND)
})

t.test('replication groups and their members are changed and read', async t => {
  const { administration, change, refuses, list, get } = await start(t)
  const removals = t.capture(administration, 'removeMember', administration.removeMember)
  const deletions = t.capture(administration, 'deleteGroup', administration.deleteGroup)
  const service = 'ReplicationGroupAdminService'
  const member = (nodeName: string, role: Role) => ({
    nodeName,
    role,
    host: '',
    port: 0,
    pendingDelete: false
  })
  await change(`${service}/CreateReplicationGroup`, CreateReplicationGroupRequest, {
    name: 'sales',
    members: [member('node-1', Role.ROLE_PRIMARY)],
    pendingSince: 0,
    changePending: false
  })
  const joining = { replicationGroupName: 'sales', nodeName: 'node-2', role: Role.ROLE_PASSIVE_BACKUP }
  const join = `${service}/AddNodeToReplicationGroup`
  await change(join, JoinReplicationGroup, joining)
  const analytics = { ...joining, role: Role.ROLE_ANALYTICS }
  await refuses(join, JoinReplicationGroup, analytics, 'AXONIQ-2510', status.INVALID_ARGUMENT)
  const groups = administration.groups()
  const pending = { changePending: true, pendingSince: 1700000000000 }
  const listing = t.capture(administration, 'groups', () => groups.map(group => ({ ...group, ...pending })))
  const find = { name: 'sales' }
  const read = `${service}/GetReplicationGroup`
  t.match(await get(read, GetReplicationGroupRequest, find, ReplicationGroupOverview), {
    ...pending,
    members: [{ role: Role.ROLE_PRIMARY }, { nodeName: 'node-2', role: Role.ROLE_PASSIVE_BACKUP }]
  })
  listing.restore()
  await refuses(read, GetReplicationGroupRequest, { name: 'no' }, 'AXONIQ-2108', status.NOT_FOUND)
  t.match(await list(`${service}/GetNodes`, NodeOverview), [
    { nodeName: 'node-1', hostName: 'localhost', replicationGroups: ['_admin', 'default', 'sales'] },
    { nodeName: 'node-2', grpcPort: 8124, httpPort: 8024 }
  ])
  const leave = `${service}/RemoveNodeFromReplicationGroup`
  const leaving = { replicationGroupName: 'sales', nodeName: 'node-2', preserveEventStore: false }
  await change(leave, LeaveReplicationGroup, { ...leaving, preserveEventStore: true })
  const last = { ...leaving, nodeName: 'node-1' }
  await refuses(leave, LeaveReplicationGroup, last, 'AXONIQ-2310', status.FAILED_PRECONDITION)
  await change(`${service}/DeleteReplicationGroup`, DeleteContextRequest, {
    ...find,
    preserveEventStore: true
  })
  t.match(removals.args(), [
    ['sales', 'node-2', { preserveEventStore: true }],
    ['sales', 'node-1', { preserveEventStore: false }]
  ])
  t.match(deletions.args(), [['sales', { preserveEventStore: true }]])
  t.equal((await list(`${service}/GetReplicationGroups`, ReplicationGroupOverview)).length, 2)
})

t.test('clients are told of new, changed and deleted contexts, slow ones only of the result', async t => {
  const nodes = createNodes(t)
  await nodes.form('node-1', 'node-2')
  const { administration } = nodes.node('node-1')
  const service = contextAdminService(administration)
  const method = service.methods.find(({ path }) => path.endsWith('/SubscribeContextUpdates'))!
  if (method.kind === 'unary') throw new Error('it is a stream')
  const told: string[] = []
  let isReading = true
  let failure: unknown
  const listener = method.open({
    write: (message: Buffer) => {
      const { context, type } = decodeMessage(ContextUpdate, message)
      told.push(`${context} ${ContextUpdateType[type]}`)
      return isReading
    },
    fail: (error: unknown) => {
      failure = error
    },
    rights: ALL_RIGHTS
  } as unknown as StreamCall)
  const heard = () => told.splice(0)

  await administration.createContext({ context: 'orders' })
  await administration.updateContext('orders', { a: '1' })
  await nodes.settled()
  for (const node of ['node-1', 'node-2']) await administration.transferLeadership('orders', node)
  t.same(heard(), ['orders CREATED', 'orders UPDATED'], 'a change of the leader is not reported')
  isReading = false
  await administration.deleteContext('orders')
  await administration.createContext({ context: 'short' })
  await administration.deleteContext('short')
  await administration.createContext({ context: 'new' })
  t.same(heard(), ['orders DELETED'])
  isReading = true
  listener.onDrain?.()
  t.same(heard(), ['new CREATED'])
  service.drain?.()
  t.match(failure, { code: 'AXONIQ-1400' })
  await administration.deleteContext('new')
  t.same(heard(), [])
})
