import t from 'tap'
import { ManualClock, systemClock } from '../../src/kernel/index.js'
import { defineRpc, type NodeCalls, RAW_BYTES, RpcClient, rpcHandler } from '../../src/peers/index.js'
import { unaryMethod } from '../../src/wire/grpc/index.js'
import { ServerError } from '../../src/wire/index.js'
import { linkNodes } from '../support/linked-nodes.js'

const GREET = defineRpc<{ name: string } | undefined, string | null | undefined>('/test.Service/Greet')

t.test('passes the request and the calling node to the handler, and returns its response', async t => {
  const nodes = linkNodes(['a', 'b'], {
    b: [rpcHandler(GREET, (request, node) => `${request?.name} on ${node}`)]
  })
  t.equal(await new RpcClient(nodes.callsOf('a'), systemClock).call('b', GREET, { name: 'Zoë' }), 'Zoë on a')
})

t.test('encodes messages as JSON, undefined as an empty message, and raw bytes as they are', async t => {
  const received: string[] = []
  const responses = ['null', '', 'not JSON']
  const recorder = unaryMethod(
    GREET.path,
    request => Buffer.from(responses[received.push(String(request)) - 1]!),
    { anyContext: true }
  )
  const rpc = new RpcClient(linkNodes(['a', 'b'], { b: [recorder] }).callsOf('a'), systemClock)
  t.equal(await rpc.call('b', GREET, { name: 'x' }), null)
  t.equal(await rpc.call('b', GREET, undefined), undefined)
  t.equal(
    String(await rpc.call('b', defineRpc<object, Buffer>(GREET.path, { response: RAW_BYTES }), {})),
    'not JSON'
  )
  t.strictSame(received, ['{"name":"x"}', '', '{}'])
})

t.test('uses the lane, scope and timeout of the method, unless the caller overrides the timeout', async t => {
  const opened: unknown[] = []
  const nothing = () => {}
  const calls: NodeCalls = {
    open(target, request) {
      opened.push([target, request])
      return { write: () => true, end: nothing, cancel: nothing, pause: nothing, resume: nothing }
    }
  }
  const clock = new ManualClock()
  const rpc = new RpcClient(calls, clock)
  const method = defineRpc<object, void>(GREET.path, { lane: 'data', timeoutMs: 700, inAnyCluster: true })
  const results = [
    t.rejects(rpc.call({ host: 'h', port: 1 }, method, {}), { code: 'AXONIQ-1500', message: / 700 ms/ }),
    t.rejects(rpc.call('b', method, {}, 300), { code: 'AXONIQ-1500', message: / 300 ms/ })
  ]
  clock.advance(700)
  await Promise.all(results)
  const request = { path: GREET.path, lane: 'data' }
  t.strictSame(opened, [
    [{ host: 'h', port: 1, inAnyCluster: true }, request],
    ['b', request]
  ])
})

t.test('a broadcast reports which nodes failed, and which of those lack the method', async t => {
  const nodes = linkNodes(['a', 'good', 'broken', 'old'], {
    good: [rpcHandler(GREET, () => 'hello')],
    broken: [rpcHandler(GREET, () => Promise.reject(new ServerError('AXONIQ-7000', 'disk failed')))]
  })
  nodes.methodsOf('old').serve([])
  const rpc = new RpcClient(nodes.callsOf('a'), systemClock)
  const { responses, failed, unsupported } = await rpc.broadcast(['good', 'broken', 'old'], GREET, undefined)
  t.strictSame(
    [[...responses], failed.toSorted(), unsupported],
    [[['good', 'hello']], ['broken', 'old'], ['old']]
  )
})
