import t from 'tap'
import { ManualClock } from '../../src/kernel/index.js'
import { CallForwarder, callNode } from '../../src/peers/index.js'
import { forwardedRights } from '../../src/wire/access/forwarded-caller.js'
import type { GrpcMethod, ServerCall } from '../../src/wire/grpc/index.js'
import { ALL_RIGHTS, CallRights, encodeCaller, NO_RIGHTS } from '../../src/wire/index.js'
import { eventually } from '../plugins/grpc/fixture.js'
import { accessControl } from '../support/access-control.js'
import { linkNodes } from '../support/linked-nodes.js'
import { Caller } from './caller.js'
import { FakeRoutes } from './forwarding-nodes.js'

const PATH = '/test.Store/Copy'
const CONTEXTS = ['default', 'orders', 'secret']
const ROLES = ['PUBLISH_EVENTS@default', 'PUBLISH_EVENTS@orders', 'READ_EVENTS@secret']

/** Returns a leader-routed method that responds with the contexts in which its caller may append. */
function methodOf(kind: GrpcMethod['kind']): GrpcMethod {
  const common = { path: PATH, route: 'leader', operation: 'APPEND_EVENT' } as const
  const allowed = ({ rights }: ServerCall) =>
    Buffer.from(CONTEXTS.filter(context => rights.may(context)).join())
  if (kind === 'unary') return { ...common, kind, handle: (_request, call) => call.reply(allowed(call)) }
  return {
    ...common,
    kind,
    routeOf: () => 'leader',
    open: call => ({
      onMessage: () => {},
      onCancel: () => {},
      onHalfClose() {
        call.write(allowed(call))
        call.end()
      }
    })
  }
}

function twoNodes(method: GrpcMethod, isClosed = true) {
  const links = linkNodes(['leader', 'follower'])
  const { gate, deleteAll } = accessControl({ shop: ROLES }, { isClosed })
  links.methodsOf('leader').serve([method], undefined, gate)
  const ask = async (node: string, rights: CallRights) => {
    const clock = new ManualClock()
    const routes = new FakeRoutes(node, clock)
    routes.learn({ leader: 'leader' })
    const forwarding = new CallForwarder({
      routes: routes,
      clock,
      calls: links.callsOf(node),
      waitForLeaderMs: 1000
    })
    const placed = forwarding.route(method)
    const caller = new Caller(PATH, placed.kind === 'unary' ? undefined : call => placed.open(call), rights)
    if (placed.kind === 'unary') placed.handle(Buffer.from('?'), caller)
    caller.send('?')
    caller.halfClose()
    await eventually(() => caller.isOver, 'a response arrives')
    return caller.received[0]
  }
  return { links, ask, deleteAll }
}

/** The token `shop` belongs to an application. All other tokens are known only to an authenticator on the caller's node. */
async function rightsOf(token: string, roles = ROLES): Promise<CallRights> {
  const { gate } = accessControl(
    { shop: ROLES },
    { authenticators: [{ name: 'any', authenticate: () => ({ name: 'guest', roles }) }] }
  )
  return new CallRights(gate, await gate.identify({ token, from: 'here' }), 'APPEND_EVENT')
}

for (const kind of ['unary', 'clientStream', 'serverStream', 'bidiStream'] as const) {
  t.test(`a forwarded call has no more rights than its caller: ${kind}`, async t => {
    const { ask } = twoNodes(methodOf(kind))
    for (const node of ['leader', 'follower']) {
      t.equal(await ask(node, await rightsOf('shop')), 'default,orders')
      t.equal(await ask(node, await rightsOf('other')), 'default,orders')
      t.equal(await ask(node, NO_RIGHTS), '')
    }
  })
}

t.test("the serving node uses an application's current roles and receives no secret", async t => {
  const { ask, deleteAll } = twoNodes(methodOf('unary'))
  const rights = await rightsOf('shop')
  t.match(
    encodeCaller({ rights, context: 'default' }),
    /^{"id":"application\/shop","name":"shop","credential":".{22}"}$/
  )
  deleteAll()
  t.equal(await ask('follower', rights), '')
})

t.test("a serving node without access control still enforces the caller's rights", async t => {
  const { ask } = twoNodes(methodOf('unary'), false)
  t.equal(await ask('follower', await rightsOf('shop')), 'default,orders')
  t.equal(await ask('follower', ALL_RIGHTS), CONTEXTS.join())
})

t.test('a caller whose roles do not fit in a frame keeps those for the context of its call', async t => {
  const many = Array.from({ length: 1000 }, (_, index) => `WRITE@tenant-${index}`)
  t.equal(
    await twoNodes(methodOf('unary')).ask('follower', await rightsOf('other', [...many, ...ROLES])),
    'default'
  )
})

t.test('a call from a node without access control is limited to what its node authorized', async t => {
  for (const [anyContext, allowed] of [
    [false, 'orders'],
    [true, '']
  ] as const) {
    const calls = twoNodes({ ...methodOf('unary'), anyContext }).links.callsOf('follower')
    const response = await callNode(calls, 'leader', { path: PATH, context: 'orders' }, Buffer.from('?'), {
      timeoutMs: 5000
    })
    t.equal(response.toString(), allowed)
  }
})

t.test('checking a right that a forwarded or unauthenticated caller lacks throws', async t => {
  const rights = forwardedRights(
    '{"id":"user/jane","name":"jane"}',
    { operation: 'APPEND_EVENT', context: 'orders' },
    undefined
  )
  t.doesNotThrow(() => rights.check('orders'))
  t.throws(() => rights.check('secret'), { code: 'AXONIQ-1001', message: /permissions for context secret/ })
  t.doesNotThrow(rights.hold('orders', () => t.fail('nothing can revoke these rights')))
  t.throws(() => NO_RIGHTS.check('orders'), { code: 'AXONIQ-1001' })
})
